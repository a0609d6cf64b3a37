// Package clients has the cluster tests of the packages that the commands are built on: admin, records and loadgen.
package clients
