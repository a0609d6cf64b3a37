// Package producer keeps the state of the idempotent and transactional producers of one log (Kafka classes
// ProducerStateManager and ProducerAppendInfo; KIP-98, KIP-360 and KIP-890).
//
// A State validates batches on the leader, detects retries and tracks open transactions. Snapshots stores it in
// OFFSET.snapshot files, Replay restores it from a snapshot and the later batches, and a Verifier detects snapshots
// that do not belong to the log.
//
// When a replay meets a corrupt range that may hold a marker, the transactions that were open become unresolved. The
// State collects what later batches show about them (UnresolvedTxn), and package txnindex decides their outcome.
//
// A State takes no lock and reads no clock. The log calls it under its append lock and passes in the time.
//
// # State
//
// For each producer ID, the log stores the epoch, the last five batches (first and last sequence, and last offset), the
// first offset of the open transaction, and the coordinator epoch.
//
//   - A batch that equals one of the five is a duplicate, and is acknowledged with its original offsets and, with
//     LogAppendTime, its original time.
//   - Sequences increase by one, and wrap from 2147483647 to 0. A new epoch starts at sequence 0 and discards the five
//     batches.
//   - The first transactional batch opens a transaction, and a marker ends it. A marker without an open transaction is
//     written and has no effect.
//   - A producer without an open transaction expires producer.id.expiration.ms after the timestamp of its last batch,
//     or after the broker got that batch if that is later. DeleteRecords does not change the state.
//   - A producer that is unknown, or known only from a marker, may continue with any sequence.
//
// # Memory
//
// A Pool counts the states of all logs of a broker, evicts idle producers and rejects new ones (docs/decisions/0069). A
// Budget applies the expiry and the Pool's limit to a state while it is built. A producer takes 80 bytes in each
// partition after one batch, 144 with a transaction, and up to 240 after more batches.
//
// # Snapshots
//
// A snapshot has an int16 version (1), a uint32 CRC-32C of the remaining bytes, and an int32 count. Each entry then
// has: int64 producer ID, int16 epoch, int32 last sequence, int64 last offset, int32 offset delta, int64 timestamp,
// int32 coordinator epoch, and int64 first offset of the open transaction or -1.
//
// The file name is the first offset that the snapshot does not cover. Snapshots are written at each roll and at
// shutdown. Startup loads the newest valid one and replays the later batches, including those below the log start
// offset. It deletes snapshots that match no segment, except for the newest. If no snapshot is left, startup replays
// the whole log once, unless the log ends in message format v0 or v1. Kafka skips that replay after a clean shutdown,
// and then forgets the open transactions.
//
// A snapshot has only the last of a producer's five batches. The first time that an earlier batch is retried, the
// leader looks for the other four of all producers in the 16 MiB of the log before the snapshot. It then searches the
// 16 MiB before the producer's known batches, and those after the first record with the retry's timestamp. It does the
// latter also for an unknown producer's batch from before the startup, because a snapshot lacks evicted producers.
//
// Snapshots and indexes are synced when the recovery point passes them. After a crash, those from the segment with the
// recovery point on may be incomplete. Recovery derives them from the batches, and `gregor check` reports them only as
// notes.
package producer
