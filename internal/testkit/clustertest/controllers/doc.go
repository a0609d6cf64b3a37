// Package controllers has the cluster tests of the quorum of controllers, the identity of nodes, and recoveries.
package controllers
