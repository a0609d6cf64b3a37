package sharestate

import "github.com/gregor-kafka/gregor/internal/coordinator"

// This file serves Summarize from committed state. A share partition that is being consumed nearly always has a write
// in flight, so a summary would otherwise wait for a sync.

// noSummary is the summary of a share partition without state.
var noSummary = State{StartOffset: -1, DeliveryCompleteCount: -1}

func (e *revocable) summary() State {
	s := e.State
	s.Batches, s.LogEpoch = nil, LogEpoch{}
	return s
}

// uncommitted describes the writes of an entry that are in flight.
type uncommitted struct {
	writes int
	before State // the summary without them
}

// track adds the write of a change that was just made to e to its uncommitted ones. before is the previous summary.
func (e *entry) track(before State, w coordinator.Write) coordinator.Write {
	if e.uncommitted == nil {
		e.uncommitted = &uncommitted{before: before}
	}
	u, after := e.uncommitted, e.summary()
	u.writes++
	end := func() {
		u.writes--
		if u.writes == 0 {
			e.uncommitted = nil
		}
	}
	undo, done := w.Undo, w.Done
	w.Undo = func() {
		undo()
		end()
	}
	w.Done = func(step *coordinator.Step, offset int64, err error) { // shard.write calls it only on success
		u.before = after
		end()
		if done != nil {
			done(step, offset, err)
		}
	}
	return w
}

// summarize serves a Summarize request at once. No deletion may be in flight, because that has removed its entry.
func (s *shard) summarize(r *Request) Result {
	e := s.entries[r.Key]
	switch err := s.check(r, e); {
	case err != nil:
		return Result{Err: err}
	case e == nil:
		return Result{State: noSummary}
	case e.uncommitted != nil:
		return Result{State: e.uncommitted.before}
	}
	return Result{State: e.summary()}
}

// serveOrSummarize is serve for a step with the given mode. An early step has only Summarize requests.
func (s *shard) serveOrSummarize(step *coordinator.Step, mode coordinator.Mode, r *Request, done func(Result)) {
	switch {
	case mode == coordinator.Early && s.deletions == 0:
		done(s.summarize(r))
	case !step.Postpone(true):
		s.serve(step, r, done)
	}
}

// modeOf returns the mode of a step that has only Summarize requests, or others too.
func modeOf(onlySummaries bool) coordinator.Mode {
	if onlySummaries {
		return coordinator.Early
	}
	return coordinator.Shared
}
