package coordinator

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

type phase int8

const (
	phaseLoading phase = iota
	phaseActive
	phaseStopped // resigned, replaced, closed, or failed to load
)

// A shard runs the state machine of one partition during one leader epoch.
type shard[M StateMachine] struct {
	rt        *Runtime[M]
	partition topic.Partition
	epoch     int32
	loaded    chan struct{}   // closed when the shard is no longer in phaseLoading
	ctx       context.Context // for background tasks; canceled when the shard stops
	cancel    context.CancelFunc

	// machine is accessed only by the goroutine that set mu.running, or under away while that is active.
	machine M
	// away is active while the goroutine that runs the shard appends or waits for a commit. Its mutex is held during
	// an early step, and is taken before mu.
	away struct {
		sync.Mutex
		active bool
	}
	// uncertain is the error of an append whose outcome is unknown. Once it is set, the shard appends nothing more. It
	// is accessed by the same goroutine as machine.
	uncertain error
	// repaired is set once the log has records that were unreadable when the shard loaded. It is accessed like uncertain.
	repaired bool
	// repairDeadline ends the wait for a repair of the log, and is zero if there was none. A reload inherits it, so that
	// clients wait only once per leader epoch. Only the load writes it.
	repairDeadline time.Time
	// incomplete is set if the load has skipped corrupt offsets.
	incomplete atomic.Bool

	// mu guards the queue, the phase and the timer. It is never held during a step or an append.
	//
	// Invariant: phase never returns to an earlier one, and running is false in phaseLoading. In phaseActive, running
	// is true whenever the queue is not empty, so no event is left without a goroutine.
	mu struct {
		sync.Mutex
		phase    phase
		stopErr  error // why the shard stopped; set in phaseStopped
		running  bool  // a goroutine is running the shard; stays set once the shard has stopped
		queue    []Event[M]
		barriers int         // the submitted events with Barrier that are not complete
		timer    *time.Timer // fires at the state machine's deadline
		timerAt  time.Time   // when timer fires; may be earlier than the current deadline
	}
}

func (s *shard[M]) currentPhase() phase {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.phase
}

func (s *shard[M]) submit(e Event[M]) error {
	if e.Early {
		// The lock is held until the event is queued, so that a wait that begins meanwhile finds it there.
		s.away.Lock()
		defer s.away.Unlock()
		if s.offer(&e) {
			return nil
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.mu.phase == phaseStopped:
		return s.mu.stopErr
	case s.mu.phase == phaseLoading && !e.QueueWhileLoading:
		return ErrLoading
	}
	s.mu.queue = append(s.mu.queue, e)
	if e.Barrier {
		s.mu.barriers++
	}
	if s.mu.phase == phaseActive {
		s.startLocked()
	}
	return nil
}

// tryRunInline runs an event on the calling goroutine if the shard is idle, and reports whether it did. This saves two
// goroutine switches, which cost more than most steps.
func (s *shard[M]) tryRunInline(e Event[M]) bool {
	s.mu.Lock()
	idle := s.mu.phase == phaseActive && !s.mu.running && !s.isDue()
	if idle {
		s.mu.running = true
		s.rt.wg.Add(1)
	}
	s.mu.Unlock()
	if !idle {
		return false
	}
	defer s.rt.wg.Done()
	s.processOrReload(e)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.maybeIdleLocked() {
		s.rt.wg.Go(s.run)
	}
	return true
}

// startLocked starts a goroutine to process the queue, unless one is already running.
func (s *shard[M]) startLocked() {
	if !s.mu.running {
		s.mu.running = true
		s.rt.wg.Go(s.run)
	}
}

func (s *shard[M]) disarmLocked() {
	if s.mu.timer != nil {
		s.mu.timer.Stop()
	}
	s.mu.timer, s.mu.timerAt = nil, time.Time{}
}

// stop stops the shard. The shard's goroutine then fails all queued and waiting requests with err.
func (s *shard[M]) stop(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cancel()
	s.disarmLocked()
	was := s.mu.phase
	if was == phaseStopped {
		return
	}
	s.mu.phase, s.mu.stopErr = phaseStopped, err
	switch was {
	case phaseLoading:
		close(s.loaded) // the loading goroutine notices the new phase and fails the queued events
	case phaseActive:
		s.startLocked()
	}
}

// wake is the timer's callback. It starts the shard's goroutine, which calls Tick.
func (s *shard[M]) wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disarmLocked()
	if s.mu.phase == phaseActive {
		s.startLocked()
	}
}

// run processes events and timers until the shard is idle or stopped.
func (s *shard[M]) run() {
	for {
		events, ok := s.next()
		if !ok {
			return
		}
		if s.isDue() {
			events = slices.Insert(events, 0, Event[M]{Run: func(m M, step *Step) { m.Tick(step) }, Exclusive: true})
		}
		s.processOrReload(events...)
	}
}

func (s *shard[M]) isDue() bool {
	at, ok := s.machine.Deadline()
	return ok && !at.After(s.rt.o.Now())
}

func (s *shard[M]) processOrReload(events ...Event[M]) {
	s.process(events...)
	if s.uncertain != nil || s.repaired {
		s.rt.reload(s)
	}
}

// next takes the queued events. It returns false if the goroutine must exit because the shard is idle or stopped.
func (s *shard[M]) next() (events []Event[M], ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	events, s.mu.queue = s.mu.queue, nil
	if s.mu.phase == phaseStopped {
		failAll(events, s.mu.stopErr)
		s.machine.Stop(s.mu.stopErr)
		return nil, false
	}
	return events, len(events) > 0 || !s.maybeIdleLocked()
}

// maybeIdleLocked marks the shard as idle and arms its timer if there is no work left. It reports whether it did; the
// calling goroutine must then stop running the shard.
func (s *shard[M]) maybeIdleLocked() bool {
	if s.mu.phase == phaseStopped || len(s.mu.queue) > 0 || s.isDue() {
		return false
	}
	s.mu.running = false
	if at, ok := s.machine.Deadline(); ok && (s.mu.timer == nil || at.Before(s.mu.timerAt)) {
		s.disarmLocked()
		s.mu.timer, s.mu.timerAt = time.AfterFunc(at.Sub(s.rt.o.Now()), s.wake), at
	}
	return true
}

func failAll[M StateMachine](events []Event[M], err error) {
	for _, e := range events {
		e.Fail(err)
	}
}

// process runs events and commits their writes. Consecutive shared events are written together.
func (s *shard[M]) process(events ...Event[M]) {
	var writes []Write
	for i := range events {
		if events[i].Exclusive {
			s.commit(writes, events[i:])
			writes = nil
		}
		e, later := events[i], events[i+1:]
		if e.Run == nil { // it has run early
			continue
		}
		if !e.Exclusive {
			if step := s.runStep(e, true); !step.RetryExclusive {
				if writes == nil {
					writes = step.Writes // usually the only ones, so they are not copied
				} else {
					writes = append(writes, step.Writes...)
				}
				continue
			}
			s.commit(writes, later)
			writes = nil
		}
		s.commit(s.runStep(e, false).Writes, later)
		if e.Barrier {
			s.endBarrier()
		}
	}
	s.commit(writes, nil)
}

func (s *shard[M]) runStep(e Event[M], shared bool) *Step {
	step := &Step{Now: s.rt.o.Now(), Shared: shared}
	e.Run(s.machine, step)
	s.startTasks(step.Tasks)
	return step
}

func (s *shard[M]) startTasks(tasks []BackgroundTask) {
	for _, e := range tasks {
		s.rt.startTask(func() {
			e.Work(s.ctx, s.epoch)
			// If Work was canceled, the shard rejects this event: stop cancels the context and changes the phase under
			// the same lock.
			if then := (Event[M]{Run: func(_ M, step *Step) { e.Then(step) }, Fail: func(error) {}}); !s.tryRunInline(then) {
				_ = s.submit(then)
			}
		})
	}
}

// A pendingBatch is the result of appending the batch of one or more writes, which may not be committed yet.
type pendingBatch struct {
	Appended
	writes int
	at     time.Time
	err    error
}

// await waits until the batch is committed, and sets err if that fails.
func (b *pendingBatch) await() {
	if b.err != nil || b.Wait == nil {
		return
	}
	if err := b.Wait(); err != nil {
		b.err = errors.Join(ErrUncertain, err)
	}
}

// commit appends writes in as few batches as possible, and calls the Done function of each. It appends all batches before
// it waits for the first, because each transactional write and each marker needs a batch of its own. later has the
// events that follow, which may run early meanwhile.
func (s *shard[M]) commit(writes []Write, later []Event[M]) {
	pending := make([]pendingBatch, 0, 1) // for the leading writes
	for len(writes) > 0 {
		s.whileAway(later, func() {
			if len(pending) == 0 { // an append can wait for the disk too, for example if it rolls the log
				pending = s.appendAll(pending, writes)
			}
			pending[0].await()
		})
		b := pending[0]
		pending = pending[1:]
		if errors.Is(b.err, ErrUncertain) {
			s.uncertain = b.err
		}
		n, first, step := b.writes, b.First, &Step{Now: b.at}
		if b.err != nil {
			n, first, pending = RollBack(writes, n), -1, nil // batches follow only an uncertain one, and fail with its error
		}
		for _, w := range writes[:n] {
			w.Done(step, first, b.err)
			first += int64(len(w.Records))
		}
		s.startTasks(step.Tasks)
		writes = append(writes[n:], step.Writes...)
	}
}

// appendAll appends the batches of writes to the log, and their results to pending. It stops after the first error, because
// later writes may have to be undone.
func (s *shard[M]) appendAll(pending []pendingBatch, writes []Write) []pendingBatch {
	maxBatch, now := s.rt.o.MaxBatch(), s.rt.o.Now()
	for len(writes) > 0 {
		b := pendingBatch{writes: countThatFits(writes, maxBatch), at: now}
		b.Appended, b.err = s.append(writes[:b.writes], maxBatch, now.UnixMilli())
		pending, writes = append(pending, b), writes[b.writes:]
		if b.err != nil {
			break
		}
	}
	return pending
}

func (s *shard[M]) append(writes []Write, maxBatch int, nowMs int64) (Appended, error) {
	if s.uncertain != nil {
		return Appended{}, s.uncertain
	}
	buffer := batchBuffers.Get(maxEncodedSize(writes))
	defer batchBuffers.Put(buffer)
	batch, o, err := encode(buffer, writes, s.rt.o.Codec, nowMs)
	if err != nil || batch == nil {
		return Appended{First: -1}, err
	}
	if len(batch) > maxBatch {
		return Appended{}, TooLargeError(s.partition.Topic, maxBatch)
	}
	return s.rt.o.Log.Append(s.rt.ctx, s.partition, s.epoch, batch, o)
}
