// Package archive reads and writes the format of gregor backup, which docs/internals/backup-format.md describes. It
// never contacts a cluster.
//
// # Layout
//
//	backups/ID.pending                       the progress of a backup that is running or was interrupted
//	data/TOPIC.topic/N/OFFSET-ID-N.log       Kafka segments, which later backups share
//	backups/ID.summary                       the totals of a backup, never encrypted
//	backups/ID.manifest                      everything else; written last
//	backups/ID.deleting                      a prune has begun to delete the backup
//	locks/ID                                 a prune is running
//
// # Rules
//
//   - A backup exists if and only if its manifest does. A summary without a manifest, and without a pending or deleting
//     object that explains it, shows that the manifest was lost.
//   - A data object is never replaced. Its size and checksum are in each manifest that uses it.
//   - No byte of an object is returned before the whole object has been verified.
//   - Nothing in a manifest is trusted: Load rejects names and keys that could leave a directory.
//   - A backup records its objects in its pending object, and then waits until no prune is running. A prune takes its
//     lock, and then reads the pending objects. One of the two therefore sees the other.
//
// To read, call [Open], [Repository.Choose] and [Repository.Batches]. To write, call [Repository.Begin].
package archive
