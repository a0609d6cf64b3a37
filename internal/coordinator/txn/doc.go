// Package txn is the transaction coordinator. It is a coordinator.StateMachine on __transaction_state, and supports
// transaction versions 0 to 2 (KIP-98, KIP-360, KIP-890). It corresponds to Kafka's TransactionCoordinator and
// TransactionMetadata.
//
//	Init ──> Empty ──Add──> Ongoing ──End──> PrepareCommit ──markers──> CompleteCommit
//	                           └──End, Init, timeout──> PrepareAbort ──markers──> CompleteAbort
//
// The next transaction begins from CompleteCommit or CompleteAbort in the same way as from Empty. If its first request is
// already waiting when the markers are written, the two records share one batch.
//
// Each transactional ID has at most one write in flight, so every reply rests on committed state. A request that
// arrives while a write or markers are in flight waits for them for up to Options.ConcurrentWait, and then fails with
// ErrConcurrent (docs/decisions/0024).
package txn
