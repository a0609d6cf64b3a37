// Package check finds corruption in log directories without a broker; it implements `gregor check`. It opens files
// read-only, takes no lock and changes nothing, so it can run while a broker uses the directories. Kafka has no
// equivalent tool.
//
// A finding has the severity Damage (corruption) or Note (a state that a crash leaves and the next startup repairs,
// or that may be harmless). The .log files are the reference against which the other files are compared. The
// checks are:
//
//   - The journal: it is intact, and its records fit their logs. The other checks see the segments with these records.
//   - Batches: framing, checksums and records. After a corrupt batch the check resumes at the next valid one, so
//     one fault does not hide later ones.
//   - Offsets: they increase and fit their segment. Segments do not overlap.
//   - Missing offsets: the broker's own recovery finds them, on an overlay that keeps its changes away from the disk
//     (missing.go). Losses that gregor has already recorded are reported once, as known data loss.
//   - Indexes: each entry points at the right batch, and each aborted transaction is indexed.
//   - Leader epochs: each batch has the epoch that leader-epoch-checkpoint assigns to its offset.
//   - Producer snapshots: they match a replay of the preceding batches, allowing for producers that have expired
//     and for batches that compaction or retention has removed.
//   - KRaft snapshots, checkpoints, meta.properties and partition.metadata: each is well-formed and agrees with the
//     log's offsets and with the topics in the metadata log.
//   - The log directories of one broker agree with each other.
//   - Tiered partitions: __remote_log_metadata lists remote segments for the offsets below the first local segment.
//
// Bucket runs the checks of a segment on the objects in tiered storage; it implements `gregor tier check`.
//
// # Checking a running broker
//
// A running broker appends to, rolls and deletes files during a check. The size of each file is read once. If the
// file has grown since, invalid bytes at its end are read again, and index entries past the old size are ignored.
// A partition with corruption is checked again while its files keep changing, and only corruption that every attempt
// finds is reported (recheck.go).
package check
