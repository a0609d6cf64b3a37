// Package replication has the cluster tests of replication, elections, fencing, reassignments and self-repair.
package replication
