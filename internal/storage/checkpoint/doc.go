// Package checkpoint reads and writes the small text files in a log directory and in its partition directories. The
// corresponding Kafka classes are CheckpointFile, MetaProperties, CleanShutdownFileHandler and PartitionMetadataFile.
//
// ownfiles.md lists the files that gregor adds to Kafka's.
//
// # Offset checkpoints and leader epochs
//
//	0\n                            version, always 0
//	2\n                            count of entries
//	orders 0 4711\n                topic, partition, offset     in *-offset-checkpoint
//	orders 1 4709\n
//
//	0\n2\n0 0\n4 120\n             epoch, its first offset      in leader-epoch-checkpoint
//
// # meta.properties
//
//	#
//	#Mon Nov 30 03:27:10 UTC 2026
//	cluster.id=q3sw4nb3QVqLDG27ahoLZA
//	version=1
//	directory.id=s_IJ2VxI1SGkVC9hXDOgkg
//	node.id=1
//
// Version 0 (before KRaft) has broker.id instead of node.id, and everything is optional.
// The syntax is that of java.util.Properties.
//
// # partition.metadata and .kafka_cleanshutdown
//
//	version: 0\ntopic_id: AAAAAAAAAAEAAAAAAAAAAg         no newline at the end
//	{"version":0,"brokerEpoch":77}                       or empty, up to Kafka 2.8
//
// # Rules
//
//   - A file is written under a temporary name, synced and renamed, and then its directory is synced. A crash leaves
//     either the old file or the new one.
//   - Files are not updated atomically with each other, so a reader of several files must clamp their values.
//   - A missing checkpoint counts as empty, because Kafka creates an empty one when it opens it.
//   - Writes to the same path must not run concurrently. The package has no other state.
//   - A corrupt line of a checkpoint affects only its own entry. If a partition is listed twice, the lower offset
//     applies.
package checkpoint
