package cleaner

import (
	"context"
	"fmt"
	"sync"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A task is exclusive work on one log: a cleaning, or the deletion of old segments of a compacted log.
type task struct {
	kind   taskKind
	cancel context.CancelFunc
	done   chan struct{} // closed when the task has ended

	aborted  bool      // guarded by states.mu
	cleaning *cleaning // nil for a retentionTask, and for Manager.Remove
}

type taskKind int8

const (
	cleaningTask taskKind = iota
	retentionTask
)

// states tracks the task and the pauses of each log (Kafka's LogCleaningState):
//
//	none --begin--> in progress --end--> none
//	                     | pause
//	                     v
//	                  aborted --end--> paused(n) --resume n times--> none
//
// It is safe for concurrent use. Its mutex is a leaf: nothing is called while it is held.
type states struct {
	mu    sync.Mutex
	known map[topic.Partition]*state // idle logs have no entry
}

// A state has a task, pauses, or both.
//
// Invariant: no task begins while the state exists. If it has both, the task was aborted but has not ended yet.
type state struct {
	task   *task
	pauses int
}

func newStates() *states { return &states{known: make(map[topic.Partition]*state)} }

// begin assigns a log to task t. It returns false if the log is paused or already has a task.
func (s *states) begin(p topic.Partition, t *task) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.known[p] != nil {
		return false
	}
	t.done = make(chan struct{})
	s.known[p] = &state{task: t}
	return true
}

// end releases the log of task t.
func (s *states) end(p topic.Partition, t *task) {
	if invariant.Enabled() {
		invariant.Assert(s.checkOwner(p, t))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.known[p]
	st.task = nil
	s.dropIdleLocked(p, st)
	close(t.done)
}

// checkOwner checks that t has begun on a log and has not ended. A pause waits only for that task.
func (s *states) checkOwner(p topic.Partition, t *task) error {
	if owner, _ := s.running(p); owner != t {
		return fmt.Errorf("a task works on %v without having reserved it", p)
	}
	return nil
}

// isAborted reports whether t was aborted. The log may be about to change, so the task's results must be discarded.
func (s *states) isAborted(t *task) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return t.aborted
}

// pause blocks new tasks on a log until resume, aborts the running task and waits for it to end. Pauses nest.
func (s *states) pause(p topic.Partition) {
	s.mu.Lock()
	st := s.known[p]
	if st == nil {
		st = &state{}
		s.known[p] = st
	}
	st.pauses++
	t := st.task
	if t != nil {
		t.aborted = true
	}
	s.mu.Unlock()
	// The mutex must be free by now, because the task needs it to end.
	if t != nil {
		t.cancel()
		<-t.done
	}
}

func (s *states) resume(p topic.Partition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.known[p]
	if st == nil || st.pauses == 0 {
		panic(fmt.Sprintf("BUG: cleaning of %v was resumed without being paused", p))
	}
	st.pauses--
	s.dropIdleLocked(p, st)
}

func (s *states) dropIdleLocked(p topic.Partition, st *state) {
	if st.task == nil && st.pauses == 0 {
		delete(s.known, p)
	}
}

// abort cancels the task of a log, if there is one, without waiting.
func (s *states) abort(p topic.Partition) {
	s.mu.Lock()
	st := s.known[p]
	if st == nil || st.task == nil {
		s.mu.Unlock()
		return
	}
	st.task.aborted = true
	cancel := st.task.cancel
	s.mu.Unlock()
	cancel()
}

// running returns the task of a log, or nil, and whether the log is paused.
func (s *states) running(p topic.Partition) (t *task, paused bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.known[p]
	if st == nil {
		return nil, false
	}
	return st.task, st.pauses > 0
}

// name returns the state of a log as it is shown to operators.
func (s *states) name(p topic.Partition) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.known[p]
	switch {
	case st == nil:
		return "idle"
	case st.task != nil && st.task.aborted:
		return "aborted"
	case st.task != nil && st.task.kind == retentionTask:
		return "deleting"
	case st.task != nil:
		return "cleaning"
	}
	return "paused"
}
