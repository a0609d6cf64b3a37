// Package catalog knows which segments are in the remote tier (Kafka classes TopicBasedRemoteLogMetadataManager and
// RemoteLogMetadataCache).
//
// The source of truth is the topic __remote_log_metadata, in Kafka's format. Every broker replays all of its
// partitions. A change takes effect when its record is read back, so all brokers apply the same changes in the same
// order. Readers get an immutable View of one user partition.
//
// A local snapshot shortens the replay at startup. It is used only if the topic still contains the batch at which the
// snapshot ends.
//
// The Keeper on a partition's leader limits its size. It appends a checkpoint, which restates the existing segments in
// ordinary records, and later deletes the records before it. A log that starts after offset 0 without such a checkpoint
// has lost records.
//
// # Trimming
//
// When a partition of __remote_log_metadata has more than about four records per segment plus 1,000, its leader appends
// the records of the existing segments again. It deletes the earlier records after ten times
// remote.log.manager.task.interval.ms. Kafka can read such a partition, but does not trim those that it leads. A
// partition with lost or malformed records is not trimmed until `gregor tier rebuild` has run.
//
// A header of a checkpoint's final record names its first offset, so an interrupted checkpoint permits no deletion.
// Each batch is appended only at the offset whose state it describes, so it cannot bring back a deleted segment.
//
// # Goroutines
//
// The replay has one goroutine that follows the topic's leaders, one per leader, and one that saves snapshots. The
// Keeper has one that writes checkpoints and trims.
package catalog
