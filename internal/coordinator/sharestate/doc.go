// Package sharestate is the share coordinator (KIP-932). It is a coordinator.StateMachine on __share_group_state, and
// stores the delivery state of share partitions in Kafka's records. (Kafka classes ShareCoordinatorService and
// ShareCoordinatorShard.)
//
// The group coordinator initializes and deletes the state of a share partition. The partition's leader reads it once per
// leader epoch, and writes every acknowledgement. Both call through rpc.ShareStates.
//
// # Records
//
// A ShareSnapshot has the whole state of a share partition, and each ShareUpdate after it has one change. The topic is not
// compacted. Instead, a shard deletes the records before the oldest snapshot that it needs, and writes new snapshots of
// inactive share partitions so that this offset advances.
//
// # Rules
//
//   - A step changes the state at once and provides an Undo, so that concurrent writes to one share partition share a batch.
//   - Every reply, including that of a read or a rejection, waits until the writes before it are committed. A summary
//     instead describes the state without the writes that are in flight.
//   - Writes with the same epochs commute and are idempotent, so callers may retry and merge them.
//   - A shard has a timer only while it has records to prune or share partitions to snapshot or delete.
package sharestate
