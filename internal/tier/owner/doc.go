// Package owner gives a tier an identity and one owner (docs/decisions/0042). A broker's [Gate] decides whether the
// broker may change the tier, and [TakeOver] passes the tier to a restored cluster.
//
// # Objects
//
// All are under gregor-state/owners/, so one listing shows them. They hold no secret and are never encrypted.
//
//	tier.GENERATION.HISTORY                    this place is the tier of that cluster
//	key.GENERATION.FINGERPRINT.ID              the cluster has encrypted with that key pair
//	replaced.GENERATION.SUCCESSOR              the fence: another cluster has taken the tier over
//	broker.GENERATION.NODE.EPOCH.INCARNATION   the presence of one broker process
//
// GENERATION is the topic ID of __remote_log_metadata. HISTORY and ID are in hexadecimal. Generations with the same
// history ID belong to one cluster. Clusters can share a prefix if they have no topic ID in common.
//
// # Rules
//
//   - Only the names of the first three kinds count, and a presence has one writer. No write needs a condition.
//   - A broker writes its presence before the listing on which it acts, so at least one of two rivals sees the other.
//   - A presence names a point of the metadata log. A broker whose log lacks that point changes nothing.
//   - No decision that keeps two clusters apart compares the clocks of two machines.
//
// # Ownership checks
//
// An idle broker sends at most four requests a minute to verify that its cluster owns the tier (docs/decisions/0042).
// It rewrites deleted or corrupt objects of gregor-state/owners/ if the tier has the cluster's segments. A bucket
// without such objects, such as Kafka's, is adopted in the same way.
//
// After the crash of a single node, a whole cluster or a broker that was the active controller, remote deletions and
// backups wait at least 45 seconds. A failed request to the store or a delayed write of the crashed process starts that
// wait again. Uploads do not wait.
//
// One goroutine of the Gate verifies the tier and publishes an immutable status, so the Gate has no lock. Another one
// looks for the uploads of other histories.
package owner
