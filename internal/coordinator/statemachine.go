package coordinator

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A Record is a key and a value to append to the log. A nil value is a tombstone.
type Record struct {
	Key, Value []byte
}

// Replayed is a record that was read from the log. Key and Value are valid only during the call that receives them.
type Replayed struct {
	Record
	Offset        int64
	ProducerID    int64 // producer of the record's transaction, or -1 if it is not transactional
	ProducerEpoch int16
}

// A StateMachine holds the state of one shard. The runtime calls it from one goroutine at a time.
type StateMachine interface {
	// Replay applies one record of the log. It returns an error if it cannot decode the record; the runtime logs the
	// error and skips the record.
	Replay(r Replayed) error
	// EndTransaction applies the marker that ends a producer's transaction.
	EndTransaction(producerID int64, commit bool)
	// Loaded runs once, after the whole log has been replayed and before the first event.
	Loaded(step *Step)
	// Deadline returns when Tick must be called next, or false if no timer is set.
	Deadline() (time.Time, bool)
	// Tick handles the timers that are due at step.Now.
	Tick(step *Step)
	// Stop fails all requests that are waiting in the state machine with err. The state machine is not used afterwards.
	// Stop is called once for every state machine, also for one whose load was abandoned before Loaded.
	Stop(err error)
}

// A Step is the context of one call into a state machine. It provides the current time, and collects the writes and
// background tasks that the call requests.
type Step struct {
	Now    time.Time
	Writes []Write
	Tasks  []BackgroundTask

	Shared         bool // the step shares a batch with other steps
	RetryExclusive bool // set by RequireExclusive: the runtime must run the step again, exclusively

	Early     bool // the step runs before its turn, while the shard waits for a commit; see Event.Early
	Postponed bool // set by Postpone: the runtime must run the step again, in its turn
}

// RequireExclusive reports whether the step is running exclusively (see Event.Exclusive). If it is not, the caller must
// return without changing anything, and the runtime runs the step again exclusively.
func (step *Step) RequireExclusive() bool {
	step.RetryExclusive = step.Shared
	return !step.Shared
}

// A Write is a list of records to append in one batch, with a completion callback. Done receives the offset of the
// first record, or the error that failed the append. It also receives a new Step, in which it may request more writes.
// Done may reuse the memory of the records.
type Write struct {
	Records []Record
	Done    func(step *Step, first int64, err error)

	// Undo is set if the state machine has already applied the change that the records describe, and reverts that
	// change. If such a write fails, all writes queued after it fail too. They are undone in reverse order before any
	// Done is called.
	Undo func()

	// A write that sets Transaction or Marker gets its own batch.
	Transaction *InTransaction // the transaction that the records belong to
	Marker      *Marker        // written instead of Records
}

// InTransaction identifies the transaction in which records are written.
type InTransaction struct {
	Producer record.Producer
	Guard    *commitlog.VerificationGuard
}

// A Marker ends a transaction in a partition.
type Marker struct {
	ProducerID         int64
	ProducerEpoch      int16
	Commit             bool
	CoordinatorEpoch   int32
	TransactionVersion int16
	IfUnconfirmed      bool // the leader's own marker, which is rejected unless the transaction is still unconfirmed
}

// NeedsSync reports whether the outcome must be on disk, at the coordinator and in the partitions, before the producer
// continues. Before transaction version 2, consecutive transactions have the same epoch, so the next COMMIT would include the
// records whose ABORT a power loss has taken. With version 2, the higher epoch reveals that loss.
func (m *Marker) NeedsSync() bool { return !m.Commit && m.TransactionVersion < 2 }

// Batch encodes the marker as a control batch.
func (m *Marker) Batch(nowMs int64) []byte {
	end := record.EndTxn{Type: record.ControlAbort, ProducerID: m.ProducerID, ProducerEpoch: m.ProducerEpoch, CoordinatorEpoch: m.CoordinatorEpoch, Timestamp: nowMs}
	if m.Commit {
		end.Type = record.ControlCommit
	}
	return record.EndTxnMarker(end)
}

// A BackgroundTask is work that does not go through the shard's log. Work runs concurrently with the shard and must not
// access the state machine. It receives the shard's leader epoch and a context that is canceled when the shard stops.
// Then runs afterwards as a new step, unless the shard has stopped.
type BackgroundTask struct {
	Work func(ctx context.Context, epoch int32)
	Then func(step *Step)
}

// Go requests a background task. The task starts when the step returns, without waiting for the step's writes.
func (step *Step) Go(work func(ctx context.Context, epoch int32), then func(step *Step)) {
	step.Tasks = append(step.Tasks, BackgroundTask{work, then})
}

// Write requests that records be appended. If records is empty, done is still called, once all earlier writes are
// committed.
func (step *Step) Write(records []Record, done func(step *Step, first int64, err error)) {
	step.Writes = append(step.Writes, Write{Records: records, Done: done})
}

// NowMs returns the step's time in milliseconds since the Unix epoch, as stored in Kafka's records.
func (step *Step) NowMs() int64 { return step.Now.UnixMilli() }
