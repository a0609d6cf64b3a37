// Package create backs up a running cluster, gregor or Kafka, with a consumer's requests. Package archive has the
// format.
//
// # Steps
//
//	discover   list the topics and their configs, and take over the objects of the previous backup
//	catch up   copy all partitions up to their current ends, and merge and renew earlier objects
//	cut        choose the start and end of every partition, and the group offsets that belong to them
//	copy       the short tails up to the cut
//	commit     add ACLs and quotas, and write the manifest
//
// # Rules
//
//   - Earlier objects are kept only if the cluster returns their last batch unchanged, and if compaction has removed
//     nothing from the records after them. It could have removed a tombstone or a marker that the earlier objects need.
//   - Compaction and DeleteRecords remove records because of later work, which may be past the cut. The cut is
//     therefore chosen after most records were copied, and again if any of the others were removed before they were
//     read.
//   - The cut splits no transaction; see cut.go.
//   - Whatever cannot be read becomes a gap in the manifest. Only a failure of the repository or of the whole cluster
//     fails the backup, which the next one then resumes.
//
// docs/backup.md#partial-backups lists the kinds of gaps.
//
// # Detecting a loss
//
// Each backup compares the cluster with the previous finished backup, also with --full and after an interruption. A
// narrower backup or one of a drill does not take that one's place; see archive.Writer.Baselines.
//
//   - Records. It compares the last batches of that backup with the log. If compaction has changed them all, only a
//     later leader epoch or another history ID shows a replacement. Missing oldest segments
//     (docs/internals/storage.md#missing-oldest-segments) count too, unless the new backup still has their records.
//   - Topics. A topic that is no longer listed is requested by name, which tells a deleted one from a hidden one. A
//     deleted topic is a loss only if the cluster was restored since. The metadata is the newest of several brokers,
//     because one may be cut off.
//   - Group offsets that are gone or lower count as reset on purpose, unless the cluster was restored,
//     __consumer_offsets was truncated, or a broker reports corrupt, lost or set-aside records of a coordinator. These
//     checks need Describe on that topic and on the cluster. If a running broker does not respond to them, the backup
//     is partial.
//
// # Transactions
//
// A backup polls the ends of the logs for at least 100 ms, and chooses end offsets that split no transaction. The
// protocol sets these limits:
//
//   - Producers before Kafka 4.0's transaction protocol use one epoch for many transactions. If they leave no visible
//     pause between transactions in ten attempts, the backup prints a warning, and one transaction may be split.
//   - With --time, the transactions of such producers are matched by timestamps, which depends on synchronized clocks.
//     The restore prints a warning.
//   - A transaction that stays open for 1.6 seconds at the cut is taken to be undecided, and is named in a warning. It
//     is split if its marker had reached another partition before the backup, and this one's was delayed for that long.
//   - A transaction is incomplete if one of its partitions is excluded, unreadable or shortened by retention.
package create
