// Package mirrors has the cluster tests of mirrors.
package mirrors
