// Package tier copies sealed segments to the object store and deletes them there (Kafka class RemoteLogManager).
//
// The leader of a partition copies and deletes. A follower only tracks the tiered end, so that it can apply local
// retention. Every decision is derived again from the log and from the catalog, so a crash loses no work:
//
//   - An upload has a COPY_SEGMENT_STARTED record before its first object. If it never finishes, the leader deletes its
//     objects after a grace period.
//   - A segment is deleted only after the log start offset has passed it on all in-sync and eligible replicas. It has a
//     DELETE_SEGMENT_STARTED record before its first object is removed, and any later leader completes the deletion.
//   - Only segments in this cluster's catalog are ever deleted, so clusters can share a bucket.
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
