// Package share is the partition leader's side of share groups (KIP-932): it hands a partition's records to the members
// of a group, and tracks each record until it is acknowledged or archived.
package share
