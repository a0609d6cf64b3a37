package txn

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// A shard is the state of one partition of __transaction_state. It implements coordinator.StateMachine.
type shard struct {
	o         *Options
	times     *Times
	partition int32
	tail      Tail
	syncs     int // calls of syncSoon since the running sync started, including its own
	// Invariant: an entry in ids is Dead only while the first write of its ID is in flight. Each timer belongs to an
	// entry in ids that has no write in flight.
	ids    map[string]*entry
	timers coordinator.Timers[string]

	memory  *memory
	counted footprint  // Invariant: until Stop, it is the sum of the entries in ids.
	idsPeak int        // the most entries that the map ids has had
	names   topicNames // nil once the shard has loaded

	aborting  int       // the entries that have timedOut set
	lastAbort time.Time // when the latest of them timed out
}

// An entry holds the committed state of a transactional ID and tracks the work in progress for it.
type entry struct {
	// Invariant: after loading, Transaction changes only when a write is committed. writing is set while the ID's only
	// write is in flight, and the state that it proposes is not visible here.
	Transaction
	writing        bool
	markersWritten bool          // the transaction is prepared, and all its markers have been written
	timedOut       bool          // Tick has begun to abort the transaction, and its markers are not written yet
	mayResume      bool          // what began at began may be the rest of a transaction whose start was lost
	began          time.Time     // when this shard began the transaction (monotonic clock); zero if it may be older
	changed        chan struct{} // closed when the next write completes; nil if no request is waiting
	// loadedCommit is the producer, with its bumped epoch, of the last complete commit of transaction version 2 that
	// was replayed. Kafka can complete a commit without its markers while it shuts down.
	loadedCommit Producer
}

// A result is the reply of a step. If err is ErrConcurrent, wait is closed when a retry may succeed.
type result struct {
	Transaction
	err  error
	wait <-chan struct{}
}

// A transition computes the next state of a transaction, and reports whether that state must be written to the log.
type transition func(x Transaction, nowMs int64) (next Transaction, write bool, err error)

// writeRetryBackoff is the delay before the shard retries a failed write that no client requested.
const writeRetryBackoff = time.Second

// completionDelay is how long the completion of a transaction waits for the request that is to share its write.
const completionDelay = 5 * time.Millisecond

func (c *Coordinator) newShard(partition int32) *shard {
	return &shard{
		o:         &c.o,
		times:     &c.Times,
		partition: partition,
		tail:      c.o.Tail(partition),
		ids:       map[string]*entry{},
		memory:    &c.memory,
		names:     topicNames{},
	}
}

// Replay applies a record while the shard loads. The last record of a transactional ID is its state.
func (s *shard) Replay(r coordinator.Replayed) error {
	x, err := parse(r.Record)
	x.loss = s.tail.lossAfter(x, r.Offset)
	s.names.share(x.Partitions)
	switch e := s.ids[x.ID]; {
	case err != nil:
		return err
	case x.State == Dead && e == nil:
	case x.State == Dead:
		s.forget(e)
	case e != nil:
		s.count(e.footprint(), x.footprint())
		x.ID = e.ID // the map's key stays the only copy
		e.Transaction = x
	default:
		s.remember(&entry{Transaction: x})
	}
	// Kafka may have stored this state without writing the markers. Later records of the ID must not hide that from an
	// inquiry.
	if x.State == CompleteCommit && x.version >= 2 {
		s.ids[x.ID].loadedCommit = x.Producer
	}
	return nil
}

// EndTransaction does nothing, because __transaction_state has no transactional records.
func (s *shard) EndTransaction(int64, bool) {}

// Loaded resumes the prepared transactions, and starts the timers of all others.
func (s *shard) Loaded(step *coordinator.Step) {
	s.names = nil
	if s.o.Frozen {
		return
	}
	for _, e := range s.ids {
		s.schedule(step, e, s.o.OverdueDelay)
	}
	if len(s.ids) > 0 {
		s.syncSoon(step) // the last records may need it (see needsEarlySync), and this shard has not committed them
	}
}

// All IDs of a shard can be due at once after a downtime. Acting on them takes several times their own memory, so the
// shard does it in portions.
const (
	timersPerTick = 64
	abortingMax   = 8
	// abortInterval is the time between further aborts. The markers of the earlier ones may wait for an offline partition,
	// which must not keep the transactions of other partitions open.
	abortInterval = 100 * time.Millisecond
)

func (s *shard) Deadline() (time.Time, bool) {
	at, ok := s.timers.Next()
	if resume := s.pausedUntil(); resume.After(at) {
		return resume, ok
	}
	return at, ok
}

// pausedUntil returns the time before which no timer fires.
func (s *shard) pausedUntil() time.Time {
	if s.aborting < abortingMax {
		return time.Time{}
	}
	return s.lastAbort.Add(abortInterval)
}

// endTimeout records that the abort of a transaction that timed out no longer occupies the shard.
func (s *shard) endTimeout(e *entry) {
	if e.timedOut {
		e.timedOut = false
		s.aborting--
	}
}

// expiryRetry is how long the expiration of an ID is postponed while the node does not trust its clock.
const expiryRetry = time.Minute

// Tick acts on the timers that are due: it completes a transaction, aborts one that has timed out, or expires an ID.
func (s *shard) Tick(step *coordinator.Step) {
	for range timersPerTick {
		if s.pausedUntil().After(step.Now) {
			return
		}
		id, ok := s.timers.PopDue(step.Now)
		if !ok {
			return
		}
		e := s.ids[id]
		next := deadTransaction(id) // an ID without a transaction has expired
		switch {
		case e.isPrepared():
			// Its markers are written, but the write that should have completed it has failed or has not come.
			next = e.completed()
		case e.State == Ongoing:
			s.o.Logger.Info("aborting transaction because it timed out",
				"id", id,
				"producer", e.Producer.ID,
				"timeout_ms", e.TimeoutMs)
			next = e.fenced(s.o.Level())
			e.timedOut = true
			s.aborting++
			s.lastAbort = step.Now
		case s.o.Holds.Stops(hold.TrustClock, hold.AnyTopic):
			s.timers.Set(id, step.Now.Add(expiryRetry))
			continue
		}
		s.write(step, e, next, func(result) {})
	}
}

// Stop wakes the waiting requests, so that they learn at once that this broker no longer coordinates their IDs.
func (s *shard) Stop(error) {
	s.count(s.counted, footprint{})
	for _, e := range s.ids {
		e.wake()
	}
}

func (e *entry) wake() {
	if e.changed != nil {
		close(e.changed)
		e.changed = nil
	}
}

// busy returns the result for a request that must wait for the next change.
func (e *entry) busy() result {
	if e.changed == nil {
		e.changed = make(chan struct{})
	}
	return result{err: ErrConcurrent, wait: e.changed}
}

// settled returns the state from which the next transition starts. A transaction whose markers are written is complete,
// although the log does not say so yet.
func (e *entry) settled() Transaction {
	if e.markersWritten {
		return e.completed()
	}
	return e.Transaction
}

// find returns the entry of a transactional ID. For an unknown ID, it returns a Dead entry without adding it to the
// shard.
func (s *shard) find(id string) *entry {
	if e := s.ids[id]; e != nil {
		return e
	}
	return &entry{Transaction: deadTransaction(id)}
}

// apply runs a transition for a request and writes the result. It replies ErrConcurrent if a write for the ID is in
// flight.
func (s *shard) apply(step *coordinator.Step, id string, r transition, reply func(result)) {
	e := s.find(id)
	next, write, err := r(e.settled(), step.NowMs())
	rejected := err != nil && err != errNeedsID && !errors.Is(err, statebudget.ErrFull)
	succeedsAsIs := !write && err == nil && !e.writing && !e.markersWritten
	switch {
	case step.Postpone(!succeedsAsIs): // only such a request runs early
	case e.writing || err == ErrConcurrent:
		// With a write in flight, the transition has seen a state that is about to change, so even its error is void.
		reply(e.busy())
	case e.markersWritten && (err != nil || !write):
		// The result rests on the completion, which has to be committed first.
		s.completeFirst(step, e, reply)
	case rejected && !s.o.Frozen: // a frozen shard does not make the write that would confirm the rejection
		s.reject(step, result{Transaction: next, err: err}, reply)
	case err != nil || !write:
		reply(result{Transaction: next, err: err})
	case e.markersWritten:
		s.writeAll(step, e, []Transaction{e.completed(), next}, reply)
	default:
		s.write(step, e, next, reply)
	}
}

// completeFirst writes the completion of a transaction, and then has the request run again. If the write fails, so does
// the request, which would otherwise repeat the write without a backoff.
func (s *shard) completeFirst(step *coordinator.Step, e *entry, reply func(result)) {
	again := e.busy()
	s.write(step, e, e.completed(), func(written result) {
		if written.err != nil {
			reply(written)
			return
		}
		reply(again)
	})
}

// reject replies with a rejection once a write has confirmed that this broker still leads the partition. A rejection
// ends the producer or its transaction, and the state of a replaced coordinator may be stale (KAFKA-21181). The write
// is a tombstone of the empty transactional ID, which no producer can have, so it changes no state.
func (s *shard) reject(step *coordinator.Step, rejection result, reply func(result)) {
	tombstone := deadTransaction("").record(0, false)
	step.Write([]coordinator.Record{tombstone}, func(_ *coordinator.Step, _ int64, err error) {
		if err != nil {
			rejection.err = &AppendError{rejection.ID, err}
		}
		reply(rejection)
	})
}

// write proposes next as the state of e, and replies when the record is committed or has failed. e must have no write
// in flight.
func (s *shard) write(step *coordinator.Step, e *entry, next Transaction, reply func(result)) {
	s.writeAll(step, e, []Transaction{next}, reply)
}

// writeAll is write for consecutive states. They share one batch, so either all of them are committed or none is.
func (s *shard) writeAll(step *coordinator.Step, e *entry, states []Transaction, reply func(result)) {
	records := make([]coordinator.Record, len(states))
	previous := *e
	for i := range states {
		next := &states[i]
		if invariant.Enabled() {
			invariant.Assert(next.checkAfter(previous.Transaction))
			invariant.Assert(previous.checkOutcome(*next))
		}
		next.updatedMs = step.NowMs()
		records[i] = next.record(s.o.Level(), s.o.ReadsTags())
		previous = entry{Transaction: *next}
	}
	if e.State == Dead { // a new ID is added now, so that further requests find its write in flight
		s.remember(e)
	}
	e.writing = true
	s.timers.Cancel(e.ID) // Tick would start a second write
	step.Write(records, func(step *coordinator.Step, _ int64, err error) {
		e.writing = false
		if err == nil {
			for _, next := range states {
				s.committed(step, e, next)
			}
		} else {
			err = &AppendError{e.ID, err}
			s.endTimeout(e)
		}
		// Also after an error, because the timer of the old state was canceled above.
		s.schedule(step, e, writeRetryBackoff)
		e.wake()
		reply(result{Transaction: states[len(states)-1], err: err})
	})
}

// checkOutcome checks that every partition of a transaction gets the marker of a single outcome. An ongoing transaction
// keeps its partitions until it is prepared. A prepared one can only complete, with the same outcome and after its
// markers are written.
func (e *entry) checkOutcome(next Transaction) error {
	switch {
	case e.isPrepared() && next.State != completeState(e.State):
		return fmt.Errorf("transactional ID %q changes from %v to %v", e.ID, e.State, next.State)
	case e.isPrepared() && !e.markersWritten:
		return fmt.Errorf("transactional ID %q changes to %v before its markers are written", e.ID, next.State)
	case e.State == Ongoing:
		for _, p := range e.Partitions {
			if !next.Has(p) {
				return fmt.Errorf("transactional ID %q drops partition %v on its way to %v", e.ID, p, next.State)
			}
		}
	}
	return nil
}

// committed applies a change whose record is committed.
func (s *shard) committed(step *coordinator.Step, e *entry, next Transaction) {
	if needsEarlySync(e.Transaction, next) {
		s.syncSoon(step)
	}
	if next.State == Ongoing && e.State != Ongoing {
		e.began = step.Now
		e.mayResume = next.loss != noLoss
	}
	s.count(e.footprint(), next.footprint())
	e.Transaction = next
	e.markersWritten = false
}

// schedule starts the next action that the state of e requires: writing markers, or setting the timer for the
// transaction timeout, the expiration of the ID or the retry of a failed completion. An action that is already overdue
// runs after overdueDelay.
func (s *shard) schedule(step *coordinator.Step, e *entry, overdueDelay time.Duration) {
	var due time.Time
	switch {
	case e.State == Dead: // the ID has expired, or its first write has failed
		s.forget(e)
		return
	case e.markersWritten:
		// Only the write that completes the transaction has failed. It is overdue, and Tick repeats it.
	case e.isPrepared():
		s.writeMarkers(step, e)
		return
	case e.State == Ongoing && e.TimeoutMs == math.MaxInt32:
		// A two-phase commit (KIP-939) that began under Kafka never times out.
		return
	case e.State == Ongoing:
		// The writes of librdkafka time out with the transaction. It then aborts, but is fenced for good if this abort comes first.
		timeout := time.Duration(e.TimeoutMs) * time.Millisecond
		due = time.UnixMilli(e.StartMs).Add(timeout + min(timeout/4, s.o.AbortGrace))
	default:
		due = time.UnixMilli(e.updatedMs).Add(s.o.Expiration)
	}
	if !due.After(step.Now) {
		due = step.Now.Add(overdueDelay)
	}
	s.timers.Set(e.ID, due)
}

// writeMarkers writes the markers of a prepared transaction in the background, and then completes the transaction.
//
// If the coordinator used up the last epoch to abort, the transaction completes with a new producer ID, as in Kafka.
// The ID is allocated after the markers, so that an abort never waits for the controller. If none is available, the
// next request gets one.
func (s *shard) writeMarkers(step *coordinator.Step, e *entry) {
	m := coordinator.Marker{
		ProducerID:         e.Producer.ID,
		ProducerEpoch:      e.Producer.Epoch,
		Commit:             e.State == PrepareCommit,
		TransactionVersion: e.version,
	}
	// The background task must not read e, which belongs to the shard.
	partitions := e.Partitions
	next := e.completed()
	step.Go(func(ctx context.Context, epoch int32) {
		m.CoordinatorEpoch = epoch
		if m.NeedsSync() {
			s.sync(ctx) // otherwise a power loss could let the producer commit what some partitions have aborted
		}
		s.o.WriteMarkers(ctx, m, partitions)
		needsNewID := next.version >= 2 && next.Producer.isExhausted()
		if ctx.Err() == nil && needsNewID {
			if newID, err := s.o.NewProducerID(ctx); err == nil {
				next = next.rotated(newID)
			}
		}
	}, func(step *coordinator.Step) {
		took := step.Now.Sub(time.UnixMilli(e.StartMs))
		if m.Commit {
			s.times.Committed.Observe(took)
		} else if len(partitions) > 0 { // an abort without partitions has ended no transaction
			s.times.Aborted.Observe(took)
		}
		e.markersWritten = true
		s.endTimeout(e)
		// A request that is waiting usually begins the next transaction. If the two share a write, they share its syncs.
		if e.changed != nil && next.Producer == e.completed().Producer {
			s.timers.Set(e.ID, step.Now.Add(completionDelay)) // in case the request has given up
			e.wake()
			return
		}
		s.write(step, e, next, func(result) {})
	})
}
