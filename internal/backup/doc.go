// Package backup is the folder of gregor backup. Package offline/restore builds a cluster from a backup.
//
//	create   reads a running cluster as a consumer, and chooses a cut that keeps transactions whole
//	archive  reads, writes, verifies and prunes a repository, and chooses what a restore writes
package backup
