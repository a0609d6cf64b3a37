// Package catalog knows which segments are in the remote tier (Kafka classes TopicBasedRemoteLogMetadataManager and
// RemoteLogMetadataCache).
//
// The source of truth is the topic __remote_log_metadata, in Kafka's format. Every broker replays all of its partitions.
// A change takes effect when its record is read back, so all brokers apply the same changes in the same order. Readers
// get an immutable View of one user partition.
//
// A local snapshot shortens the replay at startup. It is used only if the topic still contains the batch at which the
// snapshot ends.
//
// The Keeper on a partition's leader limits its size. It appends a checkpoint, which restates the existing segments in
// ordinary records, and later deletes the records before it. A log that starts after offset 0 without such a checkpoint
// has lost records.
package catalog
