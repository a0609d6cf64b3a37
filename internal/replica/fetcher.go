package replica

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/throttle"
)

// FollowOptions configure how followers fetch.
type FollowOptions struct {
	// Leader returns the connection that one of this broker's fetchers uses to reach a leader. If Leader is nil, no
	// partition is replicated.
	Leader func(broker int32, fetcher int) Leader
	// BrokerEpoch returns the epoch of this broker's current registration.
	BrokerEpoch func() int64
	// Leased reports whether the controller cannot have replaced this broker for silence. It must not block. Nil means
	// always.
	Leased func() bool
	// RetentionWentBack reports whether the metadata has gone back to settings that delete more of a topic. It may be
	// nil.
	RetentionWentBack func(topic string) bool
	// Tier is nil on a broker without tiered storage.
	Tier *FollowTier
	// RealTime means that the broker cannot be running on the virtual time of a test. It also applies to the fetchers
	// of mirrors.
	RealTime bool

	FetchersPerLeader int           // num.replica.fetchers
	MaxWait           time.Duration // replica.fetch.wait.max.ms
	MinBytes          int           // replica.fetch.min.bytes
	MaxBytes          int           // replica.fetch.response.max.bytes
	PartitionMaxBytes int           // replica.fetch.max.bytes
	Backoff           time.Duration // replica.fetch.backoff.ms

	// These let a fetcher exceed MaxBytes and PartitionMaxBytes on a link with a long round trip; see fetchSize.
	GrowsMax, GrowsPartitionMax bool
}

// A fetcher replicates a set of partitions from one leader, for as long as the set is not empty. Its loop sends the
// fetches and runs the quick steps. Steps that wait for the disk run in the background; see steps.go. (Kafka class
// ReplicaFetcherThread.)
type fetcher struct {
	m       *Manager
	key     fetcherKey
	source  *Source // nil for a leader in this cluster
	o       *FollowOptions
	quota   *throttle.Throttler
	conn    Leader        // for the fetches of the loop
	leader  *sharedLeader // for the requests of steps
	stopped chan struct{} // closed when the loop and all steps have ended
	ctx     context.Context
	cancel  context.CancelFunc
	wake    chan struct{} // capacity 1; signals pending changes
	woken   atomic.Bool   // wakeUp has been called since the last round

	contact atomic.Pointer[sourceContact] // only with a source

	// mu guards the changes that the loop has not applied yet.
	mu struct {
		sync.Mutex
		changes     []followChange
		cancelRound context.CancelFunc // cancels the fetch that started before these changes
	}

	// Only the loop uses the fields below.
	//
	// The loop can move to another goroutine (see stepRunner.takeOver), but runs on one at a time. followed lags behind
	// Partition.fetcher until the loop has applied mu.changes.
	round     context.Context // of the fetches since the last call of cancelRound
	followed  map[PartitionID]*followedPartition
	session   clientSession
	request   LeaderFetch
	size      fetchSize
	requested []RequestedPartition
	forgotten []PartitionID
	agenda    agenda
	steps     stepRunner
	inDebt    bool // the quota was exceeded at the last request

	loggedAt     time.Time // when a connection or session error was last logged
	failingSince time.Time // when fetches began to fail
}

// A followChange adds a partition to a fetcher, gives it a new leader epoch, or removes it.
type followChange struct {
	p          *Partition
	epoch      int32
	assignment uint32
	remove     bool
}

// A followedPartition is a fetcher's state for one partition. While it is busy, its step owns all fields except pace.
type followedPartition struct {
	fetchState
	p            *Partition
	lastLogged   string    // the last error that was logged
	failingSince time.Time // when replication of the partition began to fail

	// diskFull means that the last append, at the offset fullAt, failed for lack of space.
	diskFull bool
	fullAt   int64

	// mayJoinUntilMs is until when the leader may hold back its high watermark for this throttled replica.
	mayJoinUntilMs int64

	load *stateLoad // in phaseLoading
	// otherStart exchanges the leader's local start and its tiered end as the place to start, because the remote
	// segment before the usual one is unusable.
	otherStart bool

	pace pace
	sync followerSync
}

func newFetcher(m *Manager, key fetcherKey) *fetcher {
	f := &fetcher{
		m:        m,
		key:      key,
		source:   key.source,
		o:        &m.o.Follow,
		quota:    &m.followerQuota,
		wake:     make(chan struct{}, 1),
		stopped:  make(chan struct{}),
		followed: map[PartitionID]*followedPartition{},
	}
	if f.source != nil {
		f.o = &f.source.Follow
		f.quota = &f.source.Quota
		f.contact.Store(&sourceContact{})
	}
	connect := func() Leader { return f.o.Leader(key.leader, key.index) }
	f.conn = connect()
	f.leader = newSharedLeader(connect)
	f.size = newFetchSize(f.o)
	f.steps.init(f)
	f.ctx, f.cancel = context.WithCancel(context.Background())
	return f
}

// change passes a change to the loop. After a leader election, acks=all producers wait for this follower, so a
// fetch that is waiting at the leader without the partition is canceled. Canceling costs the connection and the fetch
// session, so it is not done for a newly created partition, nor for a source.
func (f *fetcher) change(c followChange) {
	f.mu.Lock()
	f.mu.changes = append(f.mu.changes, c)
	followsElection := !c.remove && c.epoch > 0 // a new partition has the leader epoch 0
	if followsElection && f.mu.cancelRound != nil && f.source == nil {
		f.mu.cancelRound()
	}
	f.mu.Unlock()
	f.wakeUp()
}

// wakeUp ends the fetcher's sleep, and makes it visit the partitions that wait.
func (f *fetcher) wakeUp() {
	f.woken.Store(true)
	select {
	case f.wake <- struct{}{}:
	default:
	}
}

// run returns when the fetcher has been canceled and all its steps have ended.
func (f *fetcher) run() {
	f.loop()
	<-f.stopped
}

// loop fetches until the fetcher is canceled. It returns early if another goroutine has taken over the loop.
func (f *fetcher) loop() {
	for f.ctx.Err() == nil {
		f.takeChanges()
		f.steps.takeEnded()
		f.queueStarts()
		if !f.steps.runQueued() {
			return
		}
		f.fetch(f.round)
		if !f.steps.runQueued() {
			return
		}
	}
	f.conn.Close()
	f.steps.close()
	f.leader.Close()
	close(f.stopped)
}

// takeChanges applies the pending changes, and replaces the context of the fetches if a change has canceled it.
func (f *fetcher) takeChanges() {
	f.mu.Lock()
	changes := f.mu.changes
	f.mu.changes = nil
	if f.round == nil || f.round.Err() != nil {
		f.round, f.mu.cancelRound = context.WithCancel(f.ctx)
	}
	f.mu.Unlock()
	for _, c := range changes {
		id := c.p.PartitionID()
		w := f.followed[id]
		switch _, known := f.session.known[id]; {
		case known && c.remove && w != nil:
			// The next request removes the partition from the session, which is cheaper than a new session.
			f.session.dropped = append(f.session.dropped, id)
		case known: // the last response may have been dropped, and this session would not repeat it
			f.session.failed()
		}
		if w != nil {
			w.pace.dropped = true
			if !w.pace.busy { // otherwise the step owns the load
				w.cancelLoad()
			}
		}
		if c.remove {
			delete(f.followed, id)
		} else {
			f.followed[id] = &followedPartition{
				LeaderEpoch: c.epoch, assignment: c.assignment,
				p: c.p,
			}
			f.agenda.touch(f.followed[id])
		}
	}
}

// start finds the first fetch offset of a partition, and truncates its log if necessary.
func (f *fetcher) start(w *followedPartition) error {
	err := f.confirmLeader(w)
	if err == nil {
		err = w.p.startFollowing(&w.fetchState)
	}
	if err == nil && w.phase == phaseTruncating {
		err = w.p.truncateToHighWatermark(&w.fetchState)
	}
	if err == nil && f.mayHaveReusedEpochs(w) {
		err = f.compareWithLeader(w)
	}
	return err
}

// self returns this broker's identity in a fetch request.
func (f *fetcher) self() Follower {
	if f.source != nil {
		return Follower{ID: -1, BrokerEpoch: NoBrokerEpoch}
	}
	return Follower{ID: f.m.o.NodeID, BrokerEpoch: f.o.BrokerEpoch()}
}

// throttles reports whether the fetcher's quota applies to a partition.
func (f *fetcher) throttles(w *followedPartition) bool {
	return f.source != nil || w.p.throttlesOwnFetch()
}

// fetch sends one fetch request and queues the steps for its response, or waits if no partition is ready.
func (f *fetcher) fetch(round context.Context) {
	if !f.prepare() {
		return
	}
	sent := f.session.known // kept, because the response may restart the session
	began := time.Now()
	a, err := f.conn.Fetch(round, &f.request)
	f.request.AfterSync = false
	f.request.KeepRecords = false
	switch {
	case err != nil:
		f.session.failed() // it is unknown whether the leader has applied the request
		f.size = newFetchSize(f.o)
		if f.source != nil {
			f.lostSource(err, round.Err() != nil)
		} else if round.Err() == nil && f.failingSince.IsZero() {
			// A fetch that this broker has canceled says nothing about the leader. Only the first of a series of
			// failures announces a failover.
			f.m.Suspect(f.key.leader)
		}
		f.backOff(round, err, leaderAbsenceMax)
		return
	case !f.session.handleResponse(a):
		// A full fetch repairs a broken session at once. If the full fetch has failed itself, repeating it without a
		// backoff would spin.
		if f.request.SessionEpoch == InitialEpoch {
			f.backOff(round, a.Err, 0)
		}
		return
	}
	f.loggedAt = time.Time{}
	f.failingSince = time.Time{}
	if f.source != nil {
		f.reachedSource(began.UnixMilli(), a.Withheld)
	}
	f.size.observe(a, f.request.MaxBytes, time.Since(began))
	for i := range a.Partitions {
		f.handleResponse(&a.Partitions[i], sent)
	}
}

// sleep waits for d, a change, the end of a step, or shutdown.
func (f *fetcher) sleep(d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-f.wake:
	case <-f.steps.ended:
	case <-timer.C:
	case <-f.ctx.Done():
	}
}

// leaderAbsenceMax is how long a leader may be unreachable before that is logged. A leader that is stopping or
// starting causes shorter failures, and the controller replaces a dead one within a session timeout.
const leaderAbsenceMax = 10 * time.Second

// failureLogInterval is the time between two warnings while fetches keep failing. Comparing the errors would not limit
// them, because those of the network and of DNS name a new local port each time.
const failureLogInterval = time.Minute

// backOff waits after a failed fetch request, and logs the error once fetches have failed for the time tolerated.
// Package mirror reports the errors of a source.
func (f *fetcher) backOff(round context.Context, err error, tolerated time.Duration) {
	if round.Err() != nil {
		return // a change or the shutdown has canceled the fetch, so the leader has not failed
	}
	f.failingSince = cmp.Or(f.failingSince, time.Now())
	reportable := err != nil && f.source == nil
	if reportable && time.Since(f.loggedAt) >= failureLogInterval && time.Since(f.failingSince) >= tolerated {
		f.loggedAt = time.Now()
		f.m.o.Logger.Warn("replica fetch from the leader failed; retrying",
			"leader", f.key.leader,
			"fetcher", f.key.index,
			"err", err)
	}
	backoff.Sleep(round, f.retryDelay(time.Since(f.failingSince)))
}

// backoffMin is the delay after the first failure.
const backoffMin = 10 * time.Millisecond

// retryDelay returns how long to wait after failures that have lasted for the given time. The delay grows up to
// replica.fetch.backoff.ms. Kafka waits that long from the first failure on, but usually the leader just learns of its
// election a moment later than this broker, and acks=all producers are blocked meanwhile.
func (f *fetcher) retryDelay(failing time.Duration) time.Duration {
	return min(max(failing, backoffMin), f.o.Backoff)
}

// handleResponse queues the step for one partition of a response.
func (f *fetcher) handleResponse(a *ResponsePartition, sent map[PartitionID]RequestedPartition) {
	w := f.followed[a.PartitionID]
	req, ok := sent[a.PartitionID]
	if w == nil || !ok {
		return // the partition is no longer followed, or was not requested
	}
	if w.pace.busy {
		return // a partition has at most one step, which owns its state
	}
	kind := w.stepFor(req.LeaderEpoch, req.Offset, a.Err, a.Diverging != nil)
	if f.source != nil {
		kind = w.mirrorStep(req, a)
	}
	switch {
	case kind == stepRestart && f.source == nil && f.skipsUploaded(w):
		// An empty follower starts after the uploaded records instead of copying them from the leader.
		kind = stepTieredStart
	case kind == stepAppend && f.throttles(w):
		f.quota.Charge(len(a.Records))
	case kind == stepTruncate, kind == stepStart:
		f.session.failed() // the leader will not resend watermarks that we could not use yet
	}
	s := step{w: w, kind: kind, response: *a}
	if f.source != nil {
		s.sent = f.contact.Load().sent
	}
	f.steps.queue(s)
}

// do runs a step. It may run concurrently with the loop and with the steps of other partitions.
func (f *fetcher) do(s *step) {
	if f.source != nil {
		f.doMirrored(s)
		return
	}
	w := s.w
	a := &s.response
	switch s.kind {
	case stepStart:
		f.recordFailure(w, f.start(w))
	case stepAppend:
		err := w.p.applyResponse(&w.fetchState, a)
		// A response without records writes nothing, so it does not show whether the disk has space.
		if len(a.Records) > 0 {
			_, w.diskFull = errors.AsType[*commitlog.DiskFullError](err)
			w.fullAt = w.Offset
		}
		if w.Offset >= a.HighWatermark && f.throttles(w) {
			w.mayJoinUntilMs = f.m.nowMs() + f.m.o.LagTimeMaxMs
		}
		f.recordResult(w, err)
	case stepTruncate:
		superseded, err := f.wasSuperseded(w)
		if err == nil {
			err = w.p.truncateDiverging(&w.fetchState, *a.Diverging, a.LogStart, superseded)
		}
		f.recordResult(w, err)
		if w.phase == phaseFetching && (w.uncompared || f.mayHaveReusedEpochs(w)) {
			// Leader epochs may have been reused, so the truncation does not show that the rest agrees. The next start
			// compares the batches.
			w.reset(0)
		}
	case stepRestart:
		f.recordResult(w, f.restart(w))
	case stepTieredStart:
		f.recordFailure(w, f.beginTieredStart(w))
	case stepTieredFinish:
		f.finishTieredStart(w)
	case stepWait:
		f.recordResult(w, a.Err)
	case stepFail:
		w.fail()
	}
}

// recordFailure is recordResult for a step whose success must not reset the backoff, because the next one may still
// fail.
func (f *fetcher) recordFailure(w *followedPartition, err error) {
	if err != nil {
		f.recordResult(w, err)
	}
}

func (f *fetcher) restart(w *followedPartition) error {
	id := w.p.ID()
	start, end, err := f.leader.LogOffsets(f.ctx, id.Topic, id.Partition, w.LeaderEpoch)
	if err != nil {
		return err
	}
	if start < 0 || end < start {
		// These are not the offsets of a log, for example because the leader cannot tell. They must not decide a
		// truncation.
		return commitlog.ErrOffsetOutOfRange
	}
	return w.p.restart(&w.fetchState, start, end)
}

// recordResult records the result of a step. After an error it resets the partition, which is retried after a backoff.
func (f *fetcher) recordResult(w *followedPartition, err error) {
	if err == nil {
		w.lastLogged = ""
		w.failingSince = time.Time{}
		return
	}
	now := time.Now()
	w.failingSince = cmp.Or(w.failingSince, now)
	failing := now.Sub(w.failingSince)
	if failing < metadataLagMax && isOneOf(err, ErrUnknownLeaderEpoch, ErrNotLeaderOrFollower) {
		failing /= 8 // the leader is about to learn of its election, and its producers then wait for this follower
	}
	w.reset(f.m.nowMs() + f.retryDelay(failing).Milliseconds())
	// Stopping the fetcher makes its steps fail, and package mirror reports the errors of a source.
	if f.ctx.Err() == nil && f.source == nil && w.shouldLog(err, now) {
		f.m.o.Logger.Warn("cannot replicate the partition from its leader; retrying, but it may become under-replicated",
			"partition", w.p.ID(),
			"leader", f.key.leader,
			"leader epoch", w.LeaderEpoch,
			"err", err)
	}
}

// metadataLagMax is how long a leader and a follower may disagree about the metadata before the follower logs it.
const metadataLagMax = 5 * time.Second

// shouldLog reports whether to log an error. It suppresses repeats. It also suppresses errors that arise while one of
// the two brokers has newer metadata, unless they persist.
func (w *followedPartition) shouldLog(err error, now time.Time) bool {
	text := err.Error()
	metadataDiffers := isOneOf(err,
		ErrUnknownTopicID, ErrUnknownTopicOrPartition, ErrNotLeaderOrFollower, ErrUnknownLeaderEpoch, errLaterEpoch)
	switch {
	case errors.Is(err, errNotFollowing):
		return false // this is normal after an election or a reassignment
	case text == w.lastLogged:
		return false
	case metadataDiffers && now.Sub(w.failingSince) < metadataLagMax:
		return false
	}
	w.lastLogged = text
	return true
}
