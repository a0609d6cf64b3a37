// Package hold has the rule for a cluster that may have lost something: it keeps what is left, and stops only the work that could
// destroy more of it.
//
// A [Hold] is one open loss. The component that has found it also stores it, because the metadata may be what has gone back. It ends
// when the data is back, when the topic's retention would have deleted the data, or when an operator accepts it.
//
// The [Gate] decides which holds stop which work. Retention, compaction, remote deletion and the purging of deleted topics each take
// a [Permit], which only the Gate grants.
package hold
