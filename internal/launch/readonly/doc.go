// Package readonly prepares the log directories of stopped brokers for gregor serve --read-only. It turns them into the
// directories of one standalone broker, in an overlay that keeps every change away from the disks
// (docs/decisions/0061).
//
//	list       find the partition directories and their topic IDs, and check that the cluster is the same
//	metadata   read the newest metadata log, if there is one
//	topics     choose one topic ID for each name
//	load       recover the logs as a broker would, and shut them down cleanly
//	choose     keep the best replica of each partition, and hide the others
//	image      write a metadata snapshot in which the broker has these replicas
//
// A partition without a replica stays in the metadata and has no leader. Everything that is not served, or that is not
// known, becomes a problem of the View.
package readonly
