// Package tier copies sealed segments to the object store and deletes them there (Kafka class RemoteLogManager).
//
// The leader of a partition copies and deletes. A follower only tracks the tiered end, so that it can apply local
// retention. Every decision is derived again from the log and from the catalog, so a crash loses no work:
//
//   - An upload has a COPY_SEGMENT_STARTED record before its first object. If it never finishes, the leader deletes its
//     objects after a grace period, which is ten minutes by default.
//   - A segment is deleted only after the log start offset has passed it on all in-sync and eligible replicas. It has a
//     DELETE_SEGMENT_STARTED record before its first object is removed, and any later leader completes the deletion.
//     Any broker finishes the deletion of a topic.
//   - Only segments in this cluster's catalog are ever deleted, and only under its own prefix, so clusters can share a
//     bucket.
//   - Before a follower deletes its local copy of an uploaded segment, it confirms the upload with three small reads.
//
// # New leaders
//
// After a crash of all replicas, an unclean election or a rollback to a disk snapshot, a leader that still has its log
// compares it with the tier. It gives up on a failing store after 3 seconds, and on an unreadable __remote_log_metadata
// after 15 seconds. It keeps waiting in two cases:
//
//   - It has found a started or finished upload with records that its log lacks.
//   - The partition has other replicas, and the leader can read neither __remote_log_metadata nor a tier that it has
//     verified.
//
// docs/decisions/0043 gives the reasons.
//
// # Concurrency
//
// A Manager has goroutines for its rounds and for probes of the store, workers while there is work, and one watchdog
// per upload. The lock order is Manager.updating, Manager.mu, lane.mu, and commitlog.Log.mu is taken before lane.mu.
//
// # Subpackages
//
//	catalog, rebuild  replays and trims __remote_log_metadata; derives it again from the bucket
//	reader, filler    reads remote records; covers lost offsets with empty segments
//	owner             the record of a tier's owner, which is checked before every change
//	divergence        finds segments of two histories
//	discarded         lists those of the losing one
//	backup            stores the metadata and the group offsets in the bucket
package tier
