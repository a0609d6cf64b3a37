package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/internal/support/purgatory"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Partition is this broker's replica of a partition. It combines a PartitionState with a log. It is safe for
// concurrent use.
type Partition struct {
	topic *Topic
	index int32
	// tenure increases when this broker stops leading or resigns, and when the log continues after the end of the
	// tier. It never decreases. See Tenure.
	tenure atomic.Uint32
	// leadsFrom is the first leader epoch in which this broker may lead. It never decreases, and changes without a
	// lock. See Manager.Resign.
	leadsFrom atomic.Int32
	// fetchesWithdrawn is set by Manager.FetchWhileWithdrawn.
	fetchesWithdrawn atomic.Bool
	// syncing is set while the partition waits for a sync of the leader's log.
	syncing atomic.Bool
	// syncFailure is the error of the last such sync that has failed, or nil.
	syncFailure atomic.Pointer[error]
	// log is nil if the log could not be opened or created when the partition was assigned. A move to another directory
	// replaces it while holding mu for writing.
	log atomic.Pointer[commitlog.Log]
	// deferred is non-nil if creating the log failed for a transient reason. It is set before the partition is
	// published.
	deferred *deferredLog
	// rollback is set while the replica is stopped because its log has a leader epoch that the metadata has lost.
	//
	// Invariant: only a recovery that has raised the leader epoch clears it, so no leader can reuse an epoch of this
	// log.
	rollback atomic.Pointer[rollbackError]
	// mirror is nil unless this broker leads a mirrored partition.
	mirror atomic.Pointer[mirrorCopy]
	// scan is the read that a worker repeats for the waiting fetches, or nil.
	scan atomic.Pointer[scan]
	// loaded is nil unless the log was loaded with open transactions. It is set before the partition is published.
	loaded *loadedTransactions
	// unconfirmed is nil unless this broker leads and has unconfirmed transactions. It is set under mu.
	unconfirmed atomic.Pointer[unconfirmedSet]
	// skipsBelow is the end of the missing oldest segments once consumers no longer wait for them, or 0. See
	// EarliestOffset.
	skipsBelow atomic.Int64

	// tierCheck is not checkNothing while a new leader waits for the end of the tier. It is changed under mu.
	tierCheck atomic.Int32
	// created means that the log was missing although the partition may have had records. It is set before the
	// partition is published.
	created    bool
	superseded bool // the result of mayBeSuperseded; see Withheld

	// follows is held during each follower step, such as a truncation, and during state changes. So a fetcher never
	// truncates a log that has become the leader's. It is locked before all other mutexes. Only setMirror holds that
	// of several partitions.
	follows sync.Mutex
	// fetcher replicates the partition in the leader epoch followedIn. It is nil unless the partition is following, or
	// is being copied from the source of a mirror.
	// Both fields are guarded by fetchers.mu.
	fetcher    *runningFetcher
	followedIn int32
	// assignment changes whenever the partition joins or leaves a fetcher. That fences the steps that are still queued
	// from before, even if the leader epoch is the same.
	assignment atomic.Uint32
	// beingAdded records that a reassignment was adding this replica when it last started to follow. It is guarded by
	// follows.
	beingAdded bool

	// mu is held for reading during an append and while a follower's fetch is recorded. It is held for writing while
	// state is replaced, except to propose an ISR change. It is locked before the log's mutex.
	mu    sync.RWMutex
	state atomic.Pointer[PartitionState]

	// followers guards the follower positions in state, and proposals of ISR changes. It is locked after mu and before
	// the log's mutex.
	followers sync.Mutex
	// progress is held in addition to followers while a follower's offsets or CaughtUpMs change, so either lock
	// suffices to read them. Unlike followers, it is never held during a wait for the disk. It is locked last.
	progress sync.Mutex

	fetches  [commitlog.ReadLogEnd + 1]purgatory.List // by isolation; see wakeups.go
	produces purgatory.List                           // woken when the high or low watermark advances
	syncs    purgatory.List                           // woken when a sync of the leader's log ends
}

// ID returns the partition's topic and number.
func (p *Partition) ID() topic.Partition { return p.topic.partition(p.index) }

// PartitionID returns the partition's topic ID and number.
func (p *Partition) PartitionID() PartitionID { return PartitionID{p.topic.ID, p.index} }

// logStart returns the log start offset that a follower may report, or -1 if there is no log.
func (p *Partition) logStart() int64 {
	if log := p.log.Load(); log != nil {
		return log.ConfirmedLogStart()
	}
	return -1
}

// TopicID returns the id of the partition's topic.
func (p *Partition) TopicID() uuid.UUID { return p.topic.ID }

// Stats returns the counters of the partition's topic.
func (p *Partition) Stats() *TopicStats { return p.topic.StatsOf(p.index) }

// State returns the current state.
func (p *Partition) State() *PartitionState { return p.state.Load() }

// Log returns the partition's log, or an error that matches ErrOffline or
// commitlog.ErrStorage.
func (p *Partition) Log() (*commitlog.Log, error) {
	log := p.log.Load()
	// A log that was created for a removed replica would stay on the disk, because its deletion has already run.
	if log == nil && p.deferred != nil && !p.state.Load().Removed {
		log = p.createDeferred(time.Now())
	}
	if log == nil {
		return nil, ErrOffline
	}
	if err := p.rollback.Load(); err != nil {
		return nil, err
	}
	if err := log.Failed(); err != nil {
		return nil, err
	}
	return log, nil
}

// hosted is like online, but also fails while the leader waits for the end of the tier.
func (p *Partition) hosted() (*commitlog.Log, *PartitionState, error) {
	log, s, err := p.online()
	if err != nil {
		return log, s, err
	}
	awaitsTier := p.tierCheck.Load() != checkNothing && s.Leading && log.Tiered()
	if awaitsTier {
		// The log may be shorter than the tier. Serving it would assign the offsets of uploaded records again.
		return nil, s, ErrNotLeaderOrFollower
	}
	return log, s, nil
}

// online returns the log and the state, or an error if the replica is removed, resigned or offline.
func (p *Partition) online() (*commitlog.Log, *PartitionState, error) {
	s := p.state.Load()
	if s.Removed {
		return nil, s, s.removalError()
	}
	if p.resigned(s) {
		return nil, s, ErrNotLeaderOrFollower
	}
	log, err := p.Log()
	return log, s, err
}

// leading is like hosted, but also requires this broker to be the leader in the client's leader epoch.
func (p *Partition) leading(epoch int32) (*commitlog.Log, *PartitionState, error) {
	log, s, err := p.hosted()
	if err == nil {
		err = s.CheckLeader(epoch)
	}
	return log, s, err
}

// view returns the View for decisions of s, given the log's offsets o. It omits the time and the brokers if s has no
// followers.
func (p *Partition) view(s *PartitionState, log *commitlog.Log, o *commitlog.Offsets) View {
	if s.leadership != nil {
		return p.fullView(log, o)
	}
	return View{
		MinISR:   log.MinInsyncReplicas(),
		LogStart: o.LogStart,
		HW:       o.HighWatermark,
		End:      o.End,
	}
}

// fullView returns a View that includes the time and the brokers.
func (p *Partition) fullView(log *commitlog.Log, o *commitlog.Offsets) View {
	m := p.topic.manager
	return View{
		NowMs:        m.nowMs(),
		LagTimeMaxMs: m.o.LagTimeMaxMs,
		Brokers:      m.Image(),
		MinISR:       log.MinInsyncReplicas(),
		LogStart:     o.LogStart,
		HW:           o.HighWatermark,
		End:          o.End,
	}
}

// AppendOptions describe the source and the requirements of an append.
type AppendOptions struct {
	Origin             record.Origin
	TransactionVersion int16                        // of a coordinator's marker
	Guard              *commitlog.VerificationGuard // of a transactional batch
	AllInSync          bool                         // acks=all: reject if the ISR is below min.insync.replicas
	LeaderEpoch        int32                        // reject in any other leader epoch, unless NoEpoch
	At                 int64                        // if above 0, reject unless the log ends at this offset
	IfUnconfirmed      bool                         // reject unless the batch's producer has an unconfirmed transaction
	FirstBatchDue      bool                         // see commitlog.AppendOptions
	Creator            statebudget.Creator          // see commitlog.AppendOptions
	SyncLater          bool                         // the caller calls StartSync if the result has a FlushTo
	Checker            record.Checker               // may be nil
}

// Append appends a record set as the leader. It modifies set in place and does not keep it.
func (p *Partition) Append(set []byte, o AppendOptions) (commitlog.AppendInfo, error) {
	info, moved, err := p.append(set, o)
	if hidden := p.HiddenBelow(); hidden > 0 && err == nil {
		info.LogStartOffset = max(info.LogStartOffset, hidden)
	}
	if err == nil && !info.Duplicate {
		stats := p.Stats()
		stats.Add(MessagesIn, info.Count)
		stats.Add(BytesIn, len(set))
	}
	if moved {
		p.wakeProduces()
	}
	return info, err
}

// append is Append without counters and wakeups. moved reports whether the high watermark has advanced.
func (p *Partition) append(set []byte, o AppendOptions) (info commitlog.AppendInfo, moved bool, err error) {
	if p.resigned(p.state.Load()) { // before the lock, which is not released while the disk hangs
		return info, false, ErrNotLeaderOrFollower
	}
	p.mu.RLock()
	defer p.mu.RUnlock()
	log, s, err := p.hosted()
	if err != nil {
		return info, false, err
	}
	minISR := log.MinInsyncReplicas()
	if err := p.checkAppend(s, o, minISR); err != nil {
		return info, false, err
	}
	if err := p.checkConfirmed(set, &o); err != nil {
		return info, false, err
	}
	if err := p.forgetCopiedProducers(log, s.LeaderEpoch); err != nil {
		return info, false, err
	}
	ao := commitlog.AppendOptions{
		Origin:             o.Origin,
		TransactionVersion: o.TransactionVersion,
		Guard:              o.Guard,
		Commits:            s.Commits(minISR),
		Replicated:         s.leadership != nil,
		At:                 o.At,
		Checker:            o.Checker,
		FirstBatchDue:      o.FirstBatchDue,
		Creator:            o.Creator,
	}
	if info, err = log.AppendAsLeader(set, s.LeaderEpoch, ao); err != nil {
		return info, false, err
	}
	switch {
	case info.FlushTo > 0 && o.SyncLater: // the end of the sync moves the high watermark
	case info.FlushTo > 0 || s.leadership != nil:
		// The leader may be alone in the ISR, so that no fetch would move the high watermark. advance also starts the
		// sync that is due.
		moved = p.advance(log, s)
	default:
		// An only replica has committed the records as it wrote them. A duplicate has written nothing.
		moved = ao.Commits && !info.Duplicate
	}
	return info, moved, nil
}

// checkAppend decides who may write. A client that must not is told so even while too few replicas are in sync.
func (p *Partition) checkAppend(s *PartitionState, o AppendOptions, minISR int) error {
	// A follower returns the error of CheckAppend instead, which sends the client to the leader.
	if err := p.checkWritable(o.Origin); err != nil && s.Leading {
		return err
	}
	return s.CheckAppend(o.LeaderEpoch, o.AllInSync, minISR)
}

// SchemaRules returns the rules that a client's records must satisfy.
func (p *Partition) SchemaRules() record.SchemaRules {
	if log := p.log.Load(); log != nil {
		return log.SchemaRules()
	}
	return record.SchemaRules{}
}

// Guard calls commitlog.Log.Guard if this broker is the leader.
func (p *Partition) Guard(
	producer record.Producer,
	ownEpoch bool,
	by statebudget.Creator,
) (*commitlog.VerificationGuard, error) {
	if p.resigned(p.state.Load()) { // before the lock, which is not released while the disk hangs
		return nil, ErrNotLeaderOrFollower
	}
	p.awaitConfirmed(producer.ID)
	p.mu.RLock()
	defer p.mu.RUnlock()
	log, s, err := p.hosted()
	if err != nil {
		return nil, err
	}
	if err := p.checkAppend(s, AppendOptions{Origin: record.Client, LeaderEpoch: NoEpoch}, 0); err != nil {
		return nil, err
	}
	if u := p.unconfirmed.Load().find(producer.ID); u != nil && !u.isAdmitted() {
		return nil, ErrTransactionUnconfirmed
	}
	return log.Guard(producer, ownEpoch, by)
}

// NextAppendSyncs reports whether the next append will wait for the disk, because it is the first one in the log or in
// the current leader epoch.
func (p *Partition) NextAppendSyncs() bool {
	log := p.log.Load()
	s := p.state.Load()
	epoch := s.LeaderEpoch
	if s.leadership != nil {
		epoch = NoEpoch // with followers, only the log's very first append waits
	}
	return log != nil && s.Leading && log.NextAppendSyncs(epoch)
}

// advance raises the high watermark as far as s allows, and reports whether it moved.
func (p *Partition) advance(log *commitlog.Log, s *PartitionState) bool {
	if s.leadership != nil {
		p.followers.Lock()
		defer p.followers.Unlock()
		s = p.state.Load() // an ISR expansion may have been proposed meanwhile
	}
	hw, rises := p.nextHighWatermark(log, s)
	return rises && log.IncrementHighWatermark(hw)
}

// nextHighWatermark returns the high watermark that s allows, and whether that is above the current one. If s has
// followers, the caller must hold p.followers.
func (p *Partition) nextHighWatermark(log *commitlog.Log, s *PartitionState) (hw int64, rises bool) {
	v := p.view(s, log, log.Offsets())
	hw, _ = s.HighWatermark(&v)
	hw = p.committable(log, hw, v.End)
	if hw > v.HW && invariant.Enabled() {
		invariant.Assert(s.checkMayCommit(hw))
	}
	return hw, hw > v.HW
}

// A Tenure identifies a period in which this broker leads a partition without interruption. In a later tenure, the
// offsets of an earlier append may hold different records.
type Tenure uint32

// Tenure returns the current tenure. A caller that will wait for a commit must get it before the append.
func (p *Partition) Tenure() Tenure { return Tenure(p.tenure.Load()) }

// Committed reports whether the records below offset are on all in-sync replicas. If done is false, the outcome is not
// known yet.
func (p *Partition) Committed(in Tenure, offset int64) (done bool, err error) {
	log, s, err := p.hosted()
	if err != nil {
		return true, err
	}
	v := p.view(s, log, log.Offsets())
	// Check the tenure after reading the offsets. Otherwise a high watermark from a later tenure, in which these
	// offsets may hold other records, could acknowledge the append.
	if p.Tenure() != in {
		return true, ErrNotLeaderOrFollower
	}
	return s.CheckCommitted(offset, &v)
}

// AwaitCommitted waits until Committed reports an outcome. It returns ErrTimedOut at the deadline or when ctx is done.
// As in Kafka, the deadline does not apply to a sync of the leader's log that flush.messages requires.
func (p *Partition) AwaitCommitted(ctx context.Context, in Tenure, offset int64, deadline time.Time) error {
	committed := func() (bool, error) { return p.Committed(in, offset) }
	err := p.awaitFrom(ctx, deadline, offset, nil, committed)
	if err != ErrTimedOut {
		return err
	}
	// The deadline may have passed only because of the leader's own sync. After that sync, check once more.
	if err := p.awaitDueFlush(ctx, in, offset); err != nil {
		return err
	}
	return p.awaitFrom(ctx, deadline, offset, nil, committed)
}

// await waits until done returns true. It calls done again whenever a watermark moves or the state changes.
func (p *Partition) await(ctx context.Context, deadline time.Time, done func() (bool, error)) error {
	return p.awaitFrom(ctx, deadline, 0, nil, done)
}

// awaitFrom is like await, but ignores moves of the watermarks while the high watermark is below offset. It also calls
// done again when also is woken, unless that is nil.
func (p *Partition) awaitFrom(
	ctx context.Context, deadline time.Time, offset int64, also *purgatory.List, done func() (bool, error),
) error {
	if ok, err := done(); ok {
		return err
	}
	operations := &p.topic.manager.operations
	op := operations.Get().(*purgatory.Operation)
	defer operations.Put(op)
	op.Start(2)
	defer op.Stop()
	op.ExpectOffset(offset)
	op.Watch(&p.produces)
	if also != nil {
		op.Watch(also)
	}
	for {
		// Check again before the first wait, because a change before Watch has woken nothing.
		if ok, err := done(); ok {
			return err
		}
		if op.Wait(ctx, deadline) != purgatory.Signalled {
			return ErrTimedOut
		}
	}
}

// applyMetadata updates the state from new metadata and reports whether it changed. Metadata from an earlier epoch is
// ignored.
func (p *Partition) applyMetadata(mp *metadata.Partition, local int32) bool {
	return p.change(func(s *PartitionState) *PartitionState {
		p.resumeIfRecovered(mp)
		var v View
		if log := p.log.Load(); log != nil {
			v = p.fullView(log, log.Offsets())
		}
		return s.Next(mp, local, &v)
	})
}

// markRemoved records that this broker no longer has a replica of the partition.
func (p *Partition) markRemoved(err error) {
	p.change(func(s *PartitionState) *PartitionState {
		next := *s
		next.Leading = false
		next.Removed = true
		next.Pending = nil
		next.leadership = nil
		next.removal = err
		return &next
	})
}

// change replaces the state with the result of next while appends are blocked. It reports whether the state changed.
func (p *Partition) change(next func(*PartitionState) *PartitionState) bool {
	p.follows.Lock()
	defer p.follows.Unlock()
	p.mu.Lock()
	old := p.state.Load()
	s := next(old)
	if s == old {
		p.mu.Unlock()
		return false
	}
	if invariant.Enabled() {
		invariant.Assert(s.checkAfter(old))
		invariant.Assert(s.checkElection(old))
	}
	// Fetches and lookups take no lock, so a new leader must prepare its log before s is published. They would
	// otherwise read past a hole, or read records that the other replicas have deleted.
	if err := p.cutLeaderAtHole(s); err != nil {
		p.topic.manager.o.Logger.Warn("cannot truncate the leader's log at the records that a power loss has taken",
			"partition", p.ID(),
			"err", err)
	}
	if err := p.applyMissedLogStart(p.log.Load(), s); err != nil {
		p.topic.manager.o.Logger.Warn("cannot delete the records that the other replicas have deleted before the election",
			"partition", p.ID(),
			"err", err)
	}
	p.setTierCheck(old, s)
	p.enterEpoch(p.log.Load(), s)
	p.state.Store(s)
	if old != nil && old.Leading {
		p.recordLeaderChange(old, s)
	}
	// Appends are still blocked, so no client can take a lost offset or write before a missed marker.
	p.acceptGaps()
	p.writeMissedMarkers()
	p.holdUnconfirmed(old, s)
	if log, s, err := p.leading(NoEpoch); err == nil {
		if old == nil && s.Commits(log.MinInsyncReplicas()) {
			// The recovery point of a loaded log is that of the last checkpoint. It must not hide what consumers have
			// seen.
			log.IncrementHighWatermark(log.Offsets().End)
		}
		p.advance(log, s)             // a smaller ISR may commit records without another fetch
		_, _ = p.requestEarliest(log) // sets skipsBelow, or starts the repair
	}
	p.mu.Unlock()
	p.wakeAll()
	return true
}

// recordLeaderChange ends the tenure, or counts the ISR change, of a partition that this broker led in state old.
func (p *Partition) recordLeaderChange(old, s *PartitionState) {
	switch events := &p.topic.manager.events; {
	case !s.Leading:
		p.tenure.Add(1)
		p.mirror.Store(nil)
	case len(s.ISR) < len(old.ISR):
		events[ISRShrinks].Add(1)
	case len(s.ISR) > len(old.ISR):
		events[ISRExpands].Add(1)
	}
}

// enterEpoch tells the log in which epoch this broker leads. It must run before the log serves requests as the leader.
func (p *Partition) enterEpoch(log *commitlog.Log, s *PartitionState) {
	leads := s != nil && s.Leading
	// A replica that a rollback has stopped keeps its leader epochs, which may be higher than that of s.
	if log != nil && leads && p.rollback.Load() == nil {
		log.EnterEpoch(s.LeaderEpoch)
	}
}

// ReplaceLog calls open while appends are blocked. If open returns a log, that becomes the partition's log. Reads in
// progress continue on the old one.
func (p *Partition) ReplaceLog(open func() (*commitlog.Log, error)) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pauseWakeups() // open closes the old log
	defer p.resumeWakeups()
	log, err := open()
	if log != nil {
		// An epoch without records is only in the memory of the old log.
		p.enterEpoch(log, p.state.Load())
		p.setLog(log)
	}
	return err
}

// LeaderLog returns the log and the leader epoch if this broker leads the partition. It takes no lock.
func (p *Partition) LeaderLog() (*commitlog.Log, int32, error) {
	log, s, err := p.leading(NoEpoch)
	return log, s.LeaderEpoch, err
}
