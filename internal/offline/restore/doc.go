// Package restore builds the log directories of a new cluster from a bucket of tiered storage, or from the archive of
// gregor backup. Both sources fill the same plan, and share its nodes, metadata, groups and writer. An archive's
// records are appended to the logs; see archive.go, share.go and resume.go. The rest of this comment is about a tier.
//
// # Steps
//
//	survey   read the backup (package backup) and the manifests of all segments
//	plan     choose the topics and, for each partition, one lineage of segments; this writes nothing
//	copy     copy those segments to the new cluster's tier, unless it takes over the source
//	write    store the new cluster's first backup, and write one log directory for each node
//
// The records stay in the tier. A log directory gets a snapshot of the metadata, the records of __remote_log_metadata,
// __consumer_offsets and __share_group_state, and for each tiered partition a log that starts after its last segment.
// All replicas of a partition get the same log, so all of them are in sync.
//
// # Rules
//
//   - The source is only read, unless the new cluster takes it over. A node refuses to use a source that it has not
//     taken over as its tier; see checkpoint.CheckRestored.
//   - A transaction that is open at the end of the last segment gets a marker. It is committed only if the bucket shows
//     that it was committed and has all of its records in that partition.
//   - Leader epochs and producer IDs continue far above the highest ones in the bucket, because the lost cluster may
//     have used more after its last backup.
//   - A group's offset is moved into the restored log, so the group reads every record that is produced later.
//   - No topic gets more readers than it had, unless the options allow that; see readers.go.
//   - Only settings that the lost cluster is known to have had delete records; see planRetention.
//   - Segments of two histories are not mixed, and those that are left out are not deleted; see package divergence.
//   - A failure of the store fails the restore. Only a segment that is corrupt twice, or that has expired, is skipped.
//   - An interrupted restore can be repeated. A directory is marked as incomplete until all nodes are written.
//   - A restore locks its directory, and removes only the files that an interrupted one has listed; see outputDir.
//
// # Retention defaults
//
// The backup has each broker's effective retention and compaction defaults. A restore stores those that delete the
// least in gregor.restored.defaults, which replaces a static or built-in value wherever that would delete more. If a
// broker's values are missing, those defaults expire nothing. If the backup may be stale, topics with restored records
// also get unlimited retention.
package restore
