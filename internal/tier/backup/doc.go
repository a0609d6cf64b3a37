// Package backup keeps a copy of a cluster's state in its tier, so that package restore can rebuild the cluster from
// the bucket alone.
//
// # Objects
//
//	gregor-state/CLUSTER/GENERATION/SERIES/EPOCH-SEQUENCE-DIGEST
//
// GENERATION is the topic ID of __remote_log_metadata. It separates clusters that have the same cluster ID, so a node
// that starts with an empty disk cannot replace the copies of the cluster that was lost. The series are:
//
//	metadata   the Metadata; the broker with the lowest ID writes it, and the others write it if that broker does not
//	groups-N   the Groups of partition N of __consumer_offsets, written by their coordinator
//	logs-N     the Positions of all replicas on broker N
//	settings-N the Settings of broker N
//	schemas    the Schemas of the built-in registry, written by the leader of _schemas
//
// An object is gzip-compressed JSON, and is encrypted if the tier is. DIGEST is the start of the SHA-256 of its
// content.
//
// # Rules
//
//   - No content is overwritten. The newest copy of a series is the one whose name sorts last, so a late write of a
//     former leader, which has a lower epoch, does no harm.
//   - A copy is written only if its digest differs from that of the newest one, or if that one is unreadable.
//   - A write that is skipped because of a later copy does not count as a backup. If that copy stays ahead of a broker
//     whose metadata is current, then the epochs have gone back. The next copy gets a name that sorts after it, and has
//     its true position in the envelope.
//   - After a change of the active key, all copies are encrypted again under their names.
//   - The newest three copies of a series are kept. A reader that cannot decode or decrypt a copy uses the previous
//     one, and reports that. A failure of the store never has that effect.
//   - The backup runs in the background. Offsets are written every gregor.tier.backup.interval.ms and at a clean
//     shutdown.
//   - Nothing is written while the metadata has gone back or the tier is frozen. A claim after a rollback copies the
//     newer backup to gregor-state/set-aside/.
package backup
