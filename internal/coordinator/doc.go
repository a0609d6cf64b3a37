// Package coordinator runs state machines whose durable state is the log of a partition: groups on __consumer_offsets,
// transactions on __transaction_state, and share partitions on __share_group_state. It corresponds to Kafka's
// CoordinatorRuntime.
//
// # Shards
//
// A shard is one partition of the topic. The broker that leads the partition runs the shard, and builds its state by
// replaying the partition's records.
//
//	Lead ──> loading ──> active ──> stopped
//	            │                      ^
//	            └──────────────────────┘
//
// A shard stops on Resign, on Lead with a later epoch, on Close, and if it fails to load. It also stops after an append
// whose outcome is unknown; a new shard then reloads the partition.
//
// # Steps
//
//	 Submit            step                      append             Done
//	event ──> queue ──> (state, event, now) ──> one batch, acks=all ──> state, replies
//	                         │ nothing to write
//	                         └──> replies
//
// A step reads the StateMachine, and directly changes only state that is not stored in the log, such as waiting
// requests and timers. To change stored state, it calls Step.Write. The Done function of the write runs once the
// records are committed, applies the change and replies. The state is therefore normally not ahead of the log, a failed
// append needs no rollback, and no reply is sent before its records are committed.
//
// Steps that are queued while an append is in flight share the next batch. The records of one write are never split
// across batches. Writes that need several batches are appended together, and committed with one round trip.
//
// # Early steps
//
// A commit takes a sync on each in-sync replica. Heartbeats and reads do not wait for that: they run as early steps
// (Event.Early) on the caller's goroutine, while the shard's goroutine waits. An early step requests no write, and
// replies only from committed state. Otherwise it postpones itself, and runs again in its turn.
//
//	request                                      waits only
//	-------                                      ----------
//	Heartbeat of a classic group                 if it is rejected while a change of the group is in flight
//	other heartbeats                             if it changes its group, or a change of the group is in flight
//	OffsetFetch                                  if it is rejected, or a marker for the group's offsets is being written
//	descriptions and lists of groups             if a change of such a group is in flight; offsets do not count
//	DescribeTransactions, ListTransactions       never
//	verification of a transaction's partitions   if it is rejected, or a write of the transactional ID is in flight
//	ReadShareGroupStateSummary                   if a deletion is in flight
//
// The group coordinator also runs no early step while it deletes or moves the offsets of a deleted topic.
//
// # Rules
//
//   - A state machine is used by one goroutine at a time, so it needs no lock.
//   - Done functions run in log order.
//   - A step does not see the writes of earlier steps in the same batch. A state machine that needs to has three
//     options. It can run the step exclusively (Event.Exclusive). It can allow only one write per key at a time, as
//     package txn does. Or it can apply the change immediately and provide Write.Undo, as consumer groups do
//     (docs/decisions/0024).
//   - A shard has a goroutine only while it has work. Deadlines use timers, so an idle shard costs only its memory.
//   - The queue holds one event per waiting request, or per transaction in another broker's request. Each connection
//     has one request in progress at a time, so the connection limit and package parallel limit the queue.
//
// # Concurrency
//
// Runtime.mu and shard.away are taken before shard.mu. A Runtime has these goroutines:
//
//	goroutines                                                          lifetime
//	----------                                                          --------
//	one per shard that is loading or has queued work                    until the queue is empty
//	background tasks: one per transaction that is writing markers,      until the task ends or its shard stops
//	  plus one per leader; one per group whose patterns are being
//	  matched; one per shard of transactions that is syncing
//	one per shard that has skipped corrupt offsets                      until they are repaired or the shard stops
//	up to 4 that have finished a background task and wait for the next  until shutdown
//
// # Subpackages
//
//	group                          the group coordinator, and classic groups
//	consumer, sharegroup, streams  the states of the other types of groups
//	txn, marker                    the transaction coordinator; the appending of its markers
//	sharestate                     the share coordinator
//	share                          the partition leader's side of share groups
package coordinator
