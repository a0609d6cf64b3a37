// Package metadata defines the records of Kafka's metadata log and the Image that results from applying them. It is
// pure: it uses no file, clock or goroutine.
//
// # Records
//
// The cluster's metadata is a log of records (KIP-500, KIP-631), stored in the directory __cluster_metadata-0. The
// record types and their codecs are generated from Kafka's field tables (see records.txt and gen). The value of a
// record in a batch is
//
//	+-----------+---------+---------+--------+
//	| frame = 1 | API key | version | fields |
//	+-----------+---------+---------+--------+
//	  unsigned varints                flexible encoding
//
// Control batches hold ControlRecords instead: leader changes (LeaderChangeMessage), the voters (VotersRecord,
// KRaftVersionRecord), and the first and last record of a snapshot (SnapshotHeaderRecord, SnapshotFooterRecord).
//
// Append chooses the version of a record by the cluster's metadata.version, so that an older Kafka release can still
// read a directory that it has written.
//
// # Image
//
// An Image is the result of all records up to Offset. It is immutable: Apply returns a new Image that shares everything
// unchanged with the old one, and a Delta that lists the changes. The cost of Apply depends on the records, not on the
// size of the cluster. The types correspond to Kafka's MetadataImage and MetadataDelta.
//
// # Rules
//
//   - Topic names and topic ids are both unique. Partitions are numbered from 0 without gaps.
//   - Everything that is reachable from an Image is read only, including slices and maps.
//   - A record that cannot be applied, such as a partition of an unknown topic, is an error and changes nothing. A log
//     with such a record is corrupt.
//
// # Performance
//
//   - An image keeps the sorted topic names and the replica counts of each broker up to date, so a small change neither
//     sorts all topics nor visits all partitions.
//   - Each topic has a bit mask of the brokers of each partition, and counts the partitions that need an election. The
//     controller therefore visits all topics, but reads few unaffected partitions.
//   - An image finds an ACL by its contents, and keeps its Footprint up to date, so a change visits no other ACL.
//   - An image counts the partitions of each leader and follower, so the failure detector scans no partitions.
//   - The larger operations of the maps are generic functions instead of methods, which compiles faster
//     (docs/internals/request-paths.md#performance).
//
// # Subpackages
//
//	backupstate                                the time of the last complete backup
//	mirrorstate, registrystate, undeletestate  what the metadata stores for these features
//	accessstate                                how each broker protects its records
//	applied                                    the users and ACLs that startups have given to the cluster
//	gen, fieldtable                            the generator of the records, and the parser of their definitions
package metadata
