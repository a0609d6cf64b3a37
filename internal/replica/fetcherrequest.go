package replica

import (
	"slices"
	"time"
)

// An agenda lists the partitions that a fetcher must visit for its next request, so that a round costs only what has
// changed. Every other partition is in the session with its current position, is busy with a step, or has failed.
type agenda struct {
	touched []*followedPartition // changed since the last request
	waiting []*followedPartition // left out for a backoff, a load or the quota
	dueMs   int64                // when the first of waiting may become ready
}

func (a *agenda) touch(w *followedPartition) {
	if !w.pace.touched {
		w.pace.touched = true
		a.touched = append(a.touched, w)
	}
}

// postpone has a partition visited again, at the latest at atMs.
func (a *agenda) postpone(w *followedPartition, atMs int64) {
	if len(a.waiting) == 0 || atMs < a.dueMs {
		a.dueMs = atMs
	}
	if !w.pace.waiting {
		w.pace.waiting = true
		a.waiting = append(a.waiting, w)
	}
}

func (a *agenda) touchWaiting() {
	for _, w := range a.waiting {
		w.pace.waiting = false
		a.touch(w)
	}
	a.waiting = nil
}

func (a *agenda) clearTouched() {
	for _, w := range a.touched {
		w.pace.touched = false
	}
	clear(a.touched)
	a.touched = a.touched[:0]
}

// untilDue returns how long the fetcher may wait.
func (a *agenda) untilDue(nowMs int64) time.Duration {
	if len(a.waiting) == 0 {
		return time.Hour
	}
	return time.Duration(max(a.dueMs-nowMs, 1)) * time.Millisecond
}

func (f *fetcher) touchAll() {
	for _, w := range f.followed {
		f.agenda.touch(w)
	}
}

// queueStarts queues a step for each partition that is new, was reset, or has loaded its remote state.
func (f *fetcher) queueStarts() {
	now := f.m.nowMs()
	woken := f.woken.Swap(false)
	if woken || now >= f.agenda.dueMs {
		f.agenda.touchWaiting()
	}
	if slices.ContainsFunc(f.agenda.touched, func(w *followedPartition) bool { return f.retriesLogStart(w, now) }) {
		f.session.failed() // this session would not repeat the leader's log start offset
	}
	if f.session.epoch == InitialEpoch {
		// A full fetch must list every partition, not only those that have changed.
		f.touchAll()
	}
	for _, w := range f.agenda.touched {
		switch {
		case w.pace.busy: // a partition has at most one step
		case w.pace.dropped:
		case w.phase == phaseLoading:
			f.checkLoad(w)
		case w.phase <= phaseTruncating && now >= w.WaitUntilMs:
			f.steps.queue(step{w: w, kind: stepStart})
		}
	}
}

// retriesLogStart reports whether a partition that could not store its log start offset resumes without having left the
// session.
func (f *fetcher) retriesLogStart(w *followedPartition, nowMs int64) bool {
	if w.pace.busy {
		return false // the step owns the fields that follow
	}
	resumes := w.phase == phaseNew && nowMs >= w.WaitUntilMs
	if !resumes {
		return false
	}
	_, known := f.session.known[w.p.PartitionID()]
	log := w.p.log.Load()
	return known && log != nil && log.ConfirmedLogStart() < log.Offsets().LogStart
}

// prepare builds the next request. If no partition is ready, it waits and returns false.
func (f *fetcher) prepare() bool {
	q := &f.request
	q.Follower = f.self()
	q.MaxWait = f.o.MaxWait
	q.MinBytes = f.o.MinBytes
	q.MaxBytes = f.size.response
	q.PartitionMax = f.size.partition
	if f.steps.busy > 0 {
		// A busy partition can rejoin the session only with the next request, so this one must not wait long.
		q.MaxWait = min(q.MaxWait, f.steps.pollInterval())
		q.AfterSync = true
	} else {
		f.leader.Close() // only steps use that connection
	}
	now := f.m.nowMs()
	// The whole debt can take hours at a low rate, and an operator may raise the rate meanwhile.
	debt := min(f.quota.Debt(), throttleRecheck).Truncate(time.Millisecond)
	if debt > 0 && f.source != nil { // the quota applies to all partitions
		f.sleep(debt)
		return false
	}
	if inDebt := debt > 0; inDebt != f.inDebt { // the throttled partitions leave the session, or rejoin it
		f.inDebt = inDebt
		f.touchAll()
	}
	f.collect(now, debt)
	sessionWouldBeEmpty := len(f.requested) == 0 && len(f.forgotten) >= len(f.session.known)
	if sessionWouldBeEmpty {
		// No request is sent, so the changes stay on the agenda for the next one.
		isDropped := func(w *followedPartition) bool { return w.pace.dropped }
		f.agenda.touched = slices.DeleteFunc(f.agenda.touched, isDropped)
		f.sleep(f.agenda.untilDue(now))
		return false
	}
	q.MaxWait = min(q.MaxWait, f.agenda.untilDue(now)) // a postponed partition must not wait for this fetch
	f.session.next(f.requested, f.forgotten, q)
	f.agenda.clearTouched()
	return true
}

// collect sorts the touched partitions into those to request and those that leave the session. A busy one leaves it,
// because the leader would send its records again.
func (f *fetcher) collect(nowMs int64, debt time.Duration) {
	f.requested = f.requested[:0]
	f.forgotten = append(f.forgotten[:0], f.session.dropped...)
	for _, w := range f.agenda.touched {
		id := w.p.PartitionID()
		switch {
		case w.pace.dropped:
			continue // takeChanges has already updated the session
		case w.pace.busy: // the end of its step puts it on the agenda again
		case w.phase == phaseFailed: // only new metadata resumes it
		case debt > 0 && f.waitsForQuota(w, nowMs):
			f.agenda.postpone(w, nowMs+debt.Milliseconds())
		case w.isReady(nowMs):
			f.requested = append(f.requested, w.toRequest())
			continue
		default:
			f.agenda.postpone(w, w.WaitUntilMs)
		}
		if _, ok := f.session.known[id]; ok {
			f.forgotten = append(f.forgotten, id)
		}
	}
}

func (w *followedPartition) toRequest() RequestedPartition {
	return RequestedPartition{
		PartitionID: w.p.PartitionID(),
		Offset:      w.Offset,
		LogStart:    w.p.logStart(),
		LeaderEpoch: w.LeaderEpoch,
		LastEpoch:   w.LastEpoch,
		DiskFull:    w.diskFull && w.fullAt == w.Offset, // a failure at another offset is out of date
	}
}
