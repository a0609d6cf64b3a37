package replica

import "time"

// This file applies flush.messages to a follower. It syncs its records before its next fetch tells the leader that it
// has them. All syncs of a response start together, so that they share one group of the journal.

// quickSyncMax is the duration above which a sync of the journal counts as slow. The loop waits for the others, because a
// partition that misses a fetch has to leave the session and join it again. A sync of a log's own files concerns no other
// partition, and has the shorter limit of a step.
const quickSyncMax = 20 * time.Millisecond

// A followerSync is the sync for which a busy partition waits.
type followerSync struct {
	runner    *stepRunner
	shared    bool // with other logs, through the journal
	awaitedIn int  // the batch that waits for it, or 0
	began     time.Duration

	// Synced sets these.
	ended time.Duration
	err   error
}

// wait returns the count by which the loop waits for the sync, and for how long it does.
func (s *followerSync) wait() (count *int, limit time.Duration) {
	if s.shared {
		return &s.runner.awaitedSyncs, quickSyncMax
	}
	return &s.runner.awaited, quickStepMax
}

// syncDue reports whether flush.messages requires a sync before the follower fetches from its current offset.
func (w *followedPartition) syncDue() bool {
	log := w.p.log.Load()
	if log == nil || w.phase != phaseFetching {
		return false
	}
	_, due := log.FlushDue(w.Offset)
	return due
}

// startSyncs starts the syncs of the partitions whose steps have ended.
func (r *stepRunner) startSyncs() {
	if len(r.unsynced) == 0 {
		return
	}
	r.progressAt = r.clock()
	r.f.request.AfterSync = true
	for _, w := range r.unsynced {
		log := w.p.log.Load()
		w.sync = followerSync{runner: r, began: r.progressAt, shared: log.JournalTakesRest()}
		if !w.pace.slowSync { // waiting for a slow sync would only delay the next fetch
			w.sync.awaitedIn = r.batch
			count, _ := w.sync.wait()
			*count++
		}
		log.AfterSync(w.Offset, w, &r.together)
	}
	r.together.Start()
	clear(r.unsynced)
	r.unsynced = r.unsynced[:0]
}

// Synced implements commitlog.Waiter.
func (w *followedPartition) Synced(err error) {
	r := w.sync.runner
	w.sync.ended, w.sync.err = r.clock(), err
	r.mu.Lock()
	r.mu.synced = append(r.mu.synced, w)
	r.mu.Unlock()
	r.signalEnd()
}

// takeSynced releases the partitions whose syncs have ended.
func (r *stepRunner) takeSynced() {
	r.mu.Lock()
	synced := r.mu.synced
	r.mu.synced = r.spareSynced
	r.mu.Unlock()
	for _, w := range synced {
		count, limit := w.sync.wait()
		if w.sync.awaitedIn == r.batch {
			*count--
		}
		w.pace.slowSync = w.sync.ended-w.sync.began > limit
		r.progressAt = max(r.progressAt, w.sync.ended)
		switch err := w.sync.err; {
		case err == nil:
		case r.f.source != nil:
			r.f.mirrorFailed(w, err)
		default:
			r.f.recordResult(w, err)
		}
		r.f.agenda.touch(w)
		r.release(w)
	}
	clear(synced)
	r.spareSynced = synced[:0]
}
