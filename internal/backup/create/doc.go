// Package create backs up a running cluster, gregor or Kafka, with a consumer's requests. Package archive has the format.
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
//   - Earlier objects are kept only if the cluster returns their last batch unchanged, and if compaction has removed nothing
//     from the records after them. It could have removed a tombstone or a marker that the earlier objects need.
//   - Compaction and DeleteRecords remove records because of later work, which may be past the cut. The cut is therefore chosen
//     after most records were copied, and again if any of the others were removed before they were read.
//   - The cut splits no transaction; see cut.go.
//   - Whatever cannot be read becomes a gap in the manifest. Only a failure of the repository or of the whole cluster fails
//     the backup, which the next one then resumes.
package create
