package replica

import (
	"math"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
)

// This file decides where a fetcher's steps run, so that a partition that waits for its disk does not delay the others.
//
//   - The loop runs the steps that are expected to be quick. They need no goroutine and no copy of their records.
//   - Workers run the steps that are known to sync files, and those of partitions that were slow the last time.
//   - If a step on the loop is slow nevertheless, it keeps its goroutine. A new goroutine takes over the loop, and
//     gives the remaining steps to the workers.
//   - No step syncs the records. The loop starts the syncs of a whole response together; see followersync.go.
//
// A partition has at most one step at a time. It is busy from the moment that the step is queued until the loop has
// seen it end, together with the sync that flush.messages requires. No fetch request contains it meanwhile. The leader
// therefore learns only of offsets that have been written and synced.

const (
	// quickStepMax is the duration above which a step counts as slow. It also limits how long the loop waits for
	// workers.
	quickStepMax = 4 * time.Millisecond
	// quickByteTime is what each byte of records adds to that. On a busy machine, a large append takes longer without
	// waiting for the disk, and a worker would only add a copy.
	quickByteTime = 16 * time.Nanosecond
	// overdueMax limits the steps that keep a former goroutine of the loop, because each also keeps a whole response in
	// memory. At the limit, workers run all steps.
	overdueMax = 2
	// cautionFor is how long workers run all steps after one has become overdue, because the disk is probably slow for
	// other partitions too.
	cautionFor = 100 * time.Millisecond
	// activeFor is how long a partition counts as active after an append.
	activeFor = 10 * time.Second
)

// A step is the next piece of work for one partition.
type step struct {
	w        *followedPartition
	kind     followStep
	response ResponsePartition // if the step follows from one
	sent     int64             // when the request for a source's response was sent

	pool      *stepPool // nil unless the step was given to workers
	awaitedIn int       // the batch that waits for the step, or 0
	took      time.Duration
	holds     int // bytes of records that stay in memory until the step has ended in the background
}

// A pace is what the loop knows about the steps of a partition. Only the loop uses it.
type pace struct {
	busy                 bool
	dropped              bool          // a change has removed or replaced this entry of fetcher.followed
	touched, waiting     bool          // the partition is in these lists of the agenda
	stale                bool          // see fetcher.lostSource
	slowAppend, slowSync bool          // the last such step was slow
	activeUntil          time.Duration // on stepRunner.clock
}

// wasSlow reports whether the partition's previous step of this kind was slow.
func (s *step) wasSlow() bool { return len(s.response.Records) > 0 && s.w.pace.slowAppend }

// writesMetadata reports whether the step is known to sync files other than segments, or to call the leader.
func (s *step) writesMetadata() bool {
	switch s.kind {
	case stepTruncate, stepRestart, stepTieredStart, stepTieredFinish:
		return true
	case stepAppend:
		a := &s.response
		// The first append to a log can sync its topic ID and leader epochs. One after a corrupt range stores the loss.
		first := len(a.Records) > 0 && s.w.LastEpoch < 0 && s.w.pace.activeUntil == 0
		log := s.w.p.log.Load()
		firstSyncs := first && log != nil && log.NextAppendSyncs(math.MaxInt32)
		if firstSyncs || a.CorruptEnd > 0 {
			return true
		}
		// A follower stores a higher log start offset. The leader of a copy does not adopt the source's in this step.
		return a.LogStart > s.w.p.logStart() && s.w.p.mirror.Load() == nil
	}
	return false
}

// A stepRunner runs the steps of one fetcher. Only the loop may call its methods, except end and takeOver.
type stepRunner struct {
	f *fetcher

	inline     []step // queued for the loop
	next       int    // index of the first one that has not started
	received   int    // bytes of records in the response that the queued steps come from
	watchdog   watchdog
	overdue    int
	cautious   bool // until cautionEnd
	cautionEnd time.Duration

	pools map[poolKey]*stepPool

	// Invariant: busy is the number of followedPartitions whose pace.busy is set. That includes those that a change has
	// since removed from fetcher.followed or replaced in it.
	busy       int           // partitions
	progressAt time.Duration // when a step last went to the background or ended there
	batch      int           // counts the calls of runQueued
	awaited    int           // background steps and own syncs of this batch that are expected to be quick

	unsynced     []*followedPartition // their syncs have not been started
	awaitedSyncs int                  // the shared ones of this batch that are expected to be quick
	spareSynced  []*followedPartition // an empty list, for mu.synced
	together     commitlog.Together

	ended chan struct{} // capacity 1; signals additions to mu.ended and mu.synced
	mu    struct {
		sync.Mutex
		ended  []*step // in the background
		synced []*followedPartition
	}
}

func (r *stepRunner) init(f *fetcher) {
	r.f = f
	r.batch = 1 // 0 in step.awaitedIn means no batch
	r.ended = make(chan struct{}, 1)
	r.watchdog.takeOver = r.takeOver
	r.watchdog.realTime = f.m.o.Follow.RealTime
	r.pools = map[poolKey]*stepPool{}
}

func (r *stepRunner) clock() time.Duration { return time.Since(r.f.m.started) }

// queue makes a partition busy with a step. The caller must call runQueued before the next fetch.
func (r *stepRunner) queue(s step) {
	s.w.pace.busy = true
	r.busy++
	r.received += len(s.response.Records)
	r.f.agenda.touch(s.w)
	r.cautious = r.cautious && r.clock() < r.cautionEnd
	expectedSlow := s.wasSlow() || s.writesMetadata()
	// After an overdue step, the disk is probably slow for the others too, and each overdue step keeps a whole
	// response.
	loopAvoidsSteps := r.cautious || r.overdue >= overdueMax
	if expectedSlow || loopAvoidsSteps {
		r.delegate(s)
	} else {
		r.inline = append(r.inline, s)
	}
}

// delegate gives a step to the workers.
func (r *stepRunner) delegate(s step) {
	r.progressAt = r.clock()
	dir, _ := s.w.p.State().assigned.Directory(r.f.m.o.NodeID)
	s.pool = r.poolOf(poolKey{dir: dir, active: r.progressAt < s.w.pace.activeUntil})
	if !s.wasSlow() { // waiting for a slow step would only delay the next fetch
		s.awaitedIn = r.batch
		r.awaited++
	}
	s.pool.add(&s)
}

// runQueued runs the steps that are queued for the loop, and waits briefly for the steps and syncs that are expected
// to end quickly. If it returns false, another goroutine has taken over the loop, and the caller must not use the
// fetcher again.
func (r *stepRunner) runQueued() bool {
	if len(r.inline) > 0 && !r.runInline() {
		return false
	}
	r.startSyncs()
	r.await(&r.awaited, quickStepMax)
	r.await(&r.awaitedSyncs, quickSyncMax)
	r.batch++
	r.awaited, r.awaitedSyncs = 0, 0
	r.received = 0
	return true
}

func (r *stepRunner) runInline() bool {
	began := r.clock()
	for r.next < len(r.inline) {
		s := &r.inline[r.next]
		r.next++
		r.watchdog.enter(s)
		r.f.do(s)
		now := r.clock()
		s.took = now - began
		began = now
		if !r.watchdog.leave(s) {
			// Another goroutine has taken over the loop, so this step ends like one of a worker.
			r.end(s)
			return false
		}
		r.settle(s, now)
	}
	r.watchdog.endBatch(began)
	clear(r.inline)
	r.inline = r.inline[:0]
	r.next = 0
	return true
}

// await delays the next fetch until the count of some work in the background is 0, but at most by limit. On a fast
// disk, all partitions then stay in the session.
func (r *stepRunner) await(count *int, limit time.Duration) {
	if *count == 0 {
		return
	}
	timer := time.NewTimer(limit)
	defer timer.Stop()
	for *count > 0 {
		select {
		case <-r.ended:
			r.takeEnded()
		case <-timer.C:
			return
		}
	}
}

// takeOver continues the loop on the calling goroutine, while the previous one is in an overdue step.
func (r *stepRunner) takeOver() {
	r.overdue++
	r.progressAt = r.clock()
	r.cautious = true
	r.cautionEnd = r.progressAt + cautionFor
	r.f.request.KeepRecords = true // the overdue step still reads the last response, which the next must not overwrite
	r.hold(&r.inline[r.next-1], r.received)
	r.received = 0
	for _, s := range r.inline[r.next:] {
		r.delegate(s)
	}
	r.inline = nil // the overdue step still uses its element
	r.next = 0
	r.f.loop()
}

// hold counts bytes of records as used until the loop has seen the step end.
func (r *stepRunner) hold(s *step, bytes int) {
	s.holds = bytes
	r.f.m.fetchers.stepBytes.Add(int64(bytes))
}

// StepMemory returns the size of the fetched records that wait for a disk: the workers' copies, and the responses that
// overdue steps keep.
func (m *Manager) StepMemory() int64 { return m.fetchers.stepBytes.Load() }

// end passes a step that has ended in the background to the loop.
func (r *stepRunner) end(s *step) {
	r.mu.Lock()
	r.mu.ended = append(r.mu.ended, s)
	r.mu.Unlock()
	r.signalEnd()
}

func (r *stepRunner) signalEnd() {
	select {
	case r.ended <- struct{}{}:
	default:
	}
}

// takeEnded settles the steps and the syncs that have ended in the background.
func (r *stepRunner) takeEnded() {
	if r.busy == 0 {
		return
	}
	r.mu.Lock()
	ended := r.mu.ended
	r.mu.ended = nil
	r.mu.Unlock()
	for _, s := range ended {
		r.f.m.fetchers.stepBytes.Add(-int64(s.holds))
		if s.pool == nil { // it began on the loop, and became overdue
			r.overdue--
		} else {
			s.pool.release(s)
		}
		if s.awaitedIn == r.batch {
			r.awaited--
		}
		r.progressAt = r.clock()
		r.f.agenda.touch(s.w)
		r.settle(s, r.progressAt)
	}
	r.takeSynced()
	r.startSyncs()
}

// settle records the end of a step.
func (r *stepRunner) settle(s *step, now time.Duration) {
	w := s.w
	if len(s.response.Records) > 0 {
		w.pace.slowAppend = s.took > quickStepMax+time.Duration(len(s.response.Records))*quickByteTime
		w.pace.activeUntil = now + activeFor
	}
	r.release(w)
}

// release is the only place where a partition stops being busy. It does so only after the sync that flush.messages
// requires, because the next fetch acknowledges the records to the leader.
func (r *stepRunner) release(w *followedPartition) {
	switch {
	case w.assignment != w.p.assignment.Load():
		// The partition has left this fetcher during the step, so no request may report its position.
		w.cancelLoad()
		w.fail()
	case w.syncDue():
		r.unsynced = append(r.unsynced, w)
		return
	}
	r.f.resetStale(w)
	w.pace.busy = false
	r.busy--
}

// pollInterval returns how long a fetch may wait at the leader while partitions are busy. They can rejoin the session
// only with the next request, and canceling a request would cost the connection and the session. When many are busy,
// they rejoin in larger groups, because each request makes the leader read all partitions that are not idle.
func (r *stepRunner) pollInterval() time.Duration {
	grouping := min(time.Duration(r.busy)*20*time.Microsecond, 100*time.Millisecond)
	return max((r.clock()-r.progressAt)/8, grouping, time.Millisecond)
}

// close waits for the steps in the background. The fetcher must have been canceled.
func (r *stepRunner) close() {
	r.watchdog.stop()
	for r.takeEnded(); r.busy > 0; r.takeEnded() {
		<-r.ended
	}
}
