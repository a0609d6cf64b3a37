package coordinator

import "slices"

// This file runs heartbeats and reads while their shard waits for a commit, which includes a sync on each in-sync
// replica. Such an early step requests no write, so it changes neither the order of the log nor the state that the
// pending writes and the queued events rely on.

// Postpone reports whether the step is early (see Event.Early) and mustWait is true. The caller must then return
// without a reply or a change, and the runtime runs the step again in its turn.
func (step *Step) Postpone(mustWait bool) bool {
	step.Postponed = step.Postponed || step.Early && mustWait
	return step.Postponed
}

// whileAway calls wait, which must not use the state machine, and lets early events run until it returns. later has the
// events that the shard has taken from its queue, but not run yet. Those that run early are set to the zero value.
func (s *shard[M]) whileAway(later []Event[M], wait func()) {
	s.away.Lock()
	// After an append with an unknown outcome, the state may differ from the log.
	s.away.active = s.uncertain == nil
	s.offerAll(later)
	s.offerQueue()
	s.away.Unlock()

	wait()

	s.away.Lock()
	s.away.active = false
	s.away.Unlock()
}

// offerQueue is offerAll for the events that were queued while the shard ran steps. The caller must hold away.
func (s *shard[M]) offerQueue() {
	s.mu.Lock()
	queued := s.mu.queue
	s.mu.queue = nil
	s.mu.Unlock()
	if len(queued) == 0 {
		return
	}
	s.offerAll(queued)
	queued = slices.DeleteFunc(queued, func(e Event[M]) bool { return e.Run == nil })
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.queue = append(queued, s.mu.queue...)
}

// offerAll sets the events that run early to the zero value. The caller must hold away.
func (s *shard[M]) offerAll(events []Event[M]) {
	for i := range events {
		if s.offer(&events[i]) {
			events[i] = Event[M]{}
		}
	}
}

// offer runs an event early if that is possible, and reports whether the event is complete. One that postpones itself
// is not offered again, because its step may be expensive. The caller must hold away.
func (s *shard[M]) offer(e *Event[M]) bool {
	if !e.Early || !s.away.active || !s.mayOvertake() {
		return false
	}
	step := &Step{Now: s.rt.o.Now(), Shared: true, Early: true}
	e.Run(s.machine, step)
	if len(step.Writes) > 0 {
		panic("BUG: coordinator: an early step requested a write")
	}
	s.startTasks(step.Tasks)
	e.Early = false
	return !step.Postponed && !step.RetryExclusive
}

func (s *shard[M]) mayOvertake() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.mu.phase == phaseActive && s.mu.barriers == 0
}

// endBarrier records that an Event.Barrier and its writes are complete.
func (s *shard[M]) endBarrier() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.barriers--
}
