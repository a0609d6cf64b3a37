package share

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/purgatory"
)

// drainTimeout is how long a share partition waits for the writes of its retired predecessor before it cancels them.
const drainTimeout = 5 * time.Second

// A partition is a share partition that this broker leads. It has one goroutine, which loads it, writes the changes that
// no request writes itself, and cleans up.
type partition struct {
	m           *Manager
	group       *group
	key         sharestate.Key
	source      Source
	leaderEpoch int32 // in which the state was read; it is sent with every write

	ctx    context.Context // ends when the partition is closed; the cause is the error for clients
	cancel context.CancelCauseFunc
	wake   chan struct{}  // wakes the goroutine
	busy   sync.WaitGroup // counts the writes of state and dead letters
	done   chan struct{}  // closed when the partition has ended and will not write again

	// These are read without a lock.
	seenEpoch atomic.Int32             // the latest leader epoch of uninterrupted leadership
	settings  atomic.Pointer[Settings] // written under mu
	next      atomic.Int64             // records can be acquired once the log has this offset; written under mu
	retired   atomic.Bool              // the group has no session any more, so the partition closes after its writes
	waiters   purgatory.List           // the sessions that have not been told of the latest records

	// fetching is held from the window's offer until the records are acquired, so that they stay available while the
	// log is read. It also guards the two buffers.
	fetching        sync.Mutex
	offers, skipped []Range

	// mu guards the fields below. window, stateEpoch and sentStart are valid once loaded is set. After that, stateEpoch
	// is constant and sentStart never decreases.
	mu         sync.Mutex
	loaded     bool
	window     window
	stateEpoch int32
	timer      *time.Timer   // expires locks; nil until the first one
	timerAt    time.Duration // when the timer fires, or never
	pending    *commit       // the next write; nil if none is due
	writing    bool
	sentStart  int64 // the highest start offset that may be stored; a failed write may have been

	counted int64 // see countWindow

	sending       bool   // dead letters are being written
	lettersBefore uint64 // the letters are due whose state was part of an earlier write than this one
	stuck         bool   // the last attempt to write them has failed
	superseded    bool   // another instance waits for this one to end
}

func newPartition(g *group, key sharestate.Key, source Source, leaderEpoch int32) *partition {
	p := &partition{
		m: g.m, group: g, key: key, source: source, leaderEpoch: leaderEpoch,
		wake: make(chan struct{}, 1), done: make(chan struct{}), timerAt: never,
	}
	p.ctx, p.cancel = context.WithCancelCause(context.Background())
	p.seenEpoch.Store(leaderEpoch)
	p.settings.Store(g.settings())
	p.next.Store(never)
	return p
}

// run is the partition's goroutine. previous is an earlier instance of the same share partition that has not ended yet,
// or nil.
func (p *partition) run(previous *partition) {
	watch := purgatory.NewCallback(p.logChanged)
	p.source.WatchReads(watch)
	p.logChanged()
	if previous != nil {
		previous.supersede()
		timeout := time.AfterFunc(drainTimeout, func() { previous.close(errUnloaded) })
		<-previous.done // otherwise its writes could change the state after it has been read
		timeout.Stop()
	}
	began := time.Now()
	if err := p.load(); err == nil {
		p.m.stats.LoadTimes.Observe(time.Since(began))
	} else {
		p.logFailure("cannot load a share partition", err)
		p.close(err)
	}
	for p.ctx.Err() == nil {
		select {
		case <-p.wake:
			p.flush(p.ctx)
		case <-p.ctx.Done():
		}
	}
	watch.Stop()
	p.mu.Lock()
	if p.timer != nil {
		p.timer.Stop()
	}
	if p.pending != nil {
		p.pending.finish(p.err())
		p.pending = nil
	}
	p.m.count(-p.counted)
	mayHaveLetters := !p.loaded || p.window.hasLetters()
	p.mu.Unlock()
	p.busy.Wait()
	p.m.forget(p)
	if mayHaveLetters {
		p.m.CheckLetters(ID{p.key.TopicID, p.key.Partition})
	}
	close(p.done)
}

// readState reads the stored state, and reconciles it with the log. If it has no start offset yet, readState chooses and
// stores one. Otherwise the next leader would choose again, and skip the records in between.
func (p *partition) readState() (sharestate.State, error) {
	s, err := p.m.o.States.Read(p.ctx, p.key, p.leaderEpoch)
	if _, err := stateError(err); err != nil {
		return s, err
	}
	if s.StartOffset >= 0 {
		return p.reconcile(s)
	}
	s.StartOffset, err = p.resetOffset()
	if err == nil {
		_, err = p.store(p.ctx, sharestate.State{StateEpoch: s.StateEpoch, StartOffset: s.StartOffset}, endOf(s))
	}
	return s, err
}

// load builds the window from the stored state.
func (p *partition) load() error {
	if err := p.err(); err != nil {
		return err
	}
	s, err := p.readState()
	if err != nil {
		return err
	}
	w, err := newWindow(s, int16(p.settings.Load().DeliveryCountLimit))
	if err != nil {
		return err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.window, p.stateEpoch, p.sentStart, p.loaded = w, s.StateEpoch, s.StartOffset, true
	if w.start != w.storedStart {
		p.writeSoon()
	}
	p.sendLetters()
	p.publish()
	p.closeIfDrained()
	return nil
}

// resetOffset applies share.auto.offset.reset. If no record is as recent as by_duration requires, the group starts at the
// end of the log.
func (p *partition) resetOffset() (int64, error) {
	p.source.AwaitOffsets(p.ctx)
	q := replica.Lookup{Timestamp: commitlog.Latest, LeaderEpoch: replica.NoEpoch}
	s := p.settings.Load()
	if s.Reset.Earliest {
		q.Timestamp = commitlog.Earliest
	}
	found, err := p.lookup(q)
	if err != nil || !s.Reset.ByDuration {
		return found.Offset, err
	}
	q.Timestamp = max(0, p.m.o.Now().UnixMilli()-s.Reset.Duration.Milliseconds())
	recent, err := p.lookup(q)
	if recent.Offset < 0 {
		return found.Offset, err
	}
	return recent.Offset, err
}

// oldestPoll is how often a partition that is loading checks whether the missing oldest segments of its log are repaired.
const oldestPoll = 250 * time.Millisecond

// lookup is replica.Partition.Lookup, but waits while a repair may restore missing oldest segments.
func (p *partition) lookup(q replica.Lookup) (segment.TimestampOffset, error) {
	for {
		found, err := p.source.LookupContext(p.ctx, q)
		if err != replica.ErrRepairPending {
			return found, err
		}
		if err := backoff.Sleep(p.ctx, oldestPoll); err != nil {
			return found, err
		}
	}
}

// closeIfReset closes a loaded partition, and reports true, if its stored state has been reset or deleted. A session
// that outlives its member keeps the partition loaded during a reset, and the next member must not get records from the
// old position. If the coordinator does not respond in time, the next write finds out.
func (p *partition) closeIfReset(ctx context.Context, deadline time.Time) bool {
	p.mu.Lock()
	loaded, least := p.loaded, p.window.storedStart
	p.mu.Unlock()
	if !loaded || !time.Now().Before(deadline) {
		return false
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	s, err := p.m.o.States.Read(ctx, p.key, p.leaderEpoch)
	stale, _ := stateError(err)
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil { // Kafka's group coordinator can reset offsets without changing the state epoch
		stale = s.StateEpoch != p.stateEpoch || s.StartOffset < least || s.StartOffset > p.sentStart
	}
	if stale {
		p.close(errUnloaded)
	}
	return stale
}

// logFailure logs an error of the share coordinator, unless it is the ordinary result of a leader change or a deletion.
// Clients retry at once, so a broker logs at most one such error a second.
func (p *partition) logFailure(what string, err error) {
	if p.ctx.Err() != nil || errors.Is(err, replica.ErrNotLeaderOrFollower) || errors.Is(err, replica.ErrUnknownTopicOrPartition) {
		return
	}
	if now, due := int64(p.m.now()), p.m.nextWarning.Load(); now >= due && p.m.nextWarning.CompareAndSwap(due, now+int64(time.Second)) {
		p.m.o.Logger.Warn(what, "group", p.key.Group, "partition", p.source.ID(), "err", err)
	}
}

// close ends the partition, and fails its waiting and later requests with err. It does not block.
func (p *partition) close(err error) {
	p.cancel(err)
	p.waiters.WakeAll()
}

// err returns why the partition was closed, or nil.
func (p *partition) err() error {
	if p.ctx.Err() == nil {
		return nil
	}
	return context.Cause(p.ctx)
}

// isUsable reports whether new requests may use the partition.
func (p *partition) isUsable() bool {
	_, err := p.log()
	return err == nil && !p.retired.Load()
}

// retire closes the partition once its changes and dead letters have been written.
func (p *partition) retire() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.retired.Store(true)
	if !p.loaded {
		p.close(errUnloaded)
	}
	p.closeIfDrained()
}

// supersede tells a partition that its successor is waiting, which will resume the dead letters that are stuck.
func (p *partition) supersede() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.superseded = true
	if p.loaded {
		p.closeIfDrained()
	}
}

// closeIfDrained requires mu.
func (p *partition) closeIfDrained() {
	isStored := p.pending == nil && !p.writing
	areLettersSettled := !p.sending || p.stuck && p.superseded
	if p.retired.Load() && isStored && areLettersSettled {
		p.close(errUnloaded)
	}
}

// log returns the log. It closes the partition if another broker leads it, or may have led it in the meantime.
func (p *partition) log() (*commitlog.Log, error) {
	if err := p.err(); err != nil {
		return nil, err
	}
	seen := p.seenEpoch.Load()
	log, epoch, err := p.source.LeaderLog()
	switch {
	case err != nil:
	case epoch == seen:
		return log, nil
	case epoch == seen+1: // a change of leader and back takes two epochs
		p.seenEpoch.CompareAndSwap(seen, epoch)
		return log, nil
	default:
		err = errUnloaded
	}
	p.close(err)
	return nil, err
}

// hasRecords reports whether a fetch may find records to acquire.
func (p *partition) hasRecords(log *commitlog.Log) bool {
	return p.next.Load() < log.Offsets().Limit(isolation(p.settings.Load()))
}

// logChanged is called by the appends and leader changes of the replica. It takes no lock that is held for long.
func (p *partition) logChanged() {
	if log, err := p.log(); err == nil && p.waiters.Len() > 0 && p.hasRecords(log) {
		p.waiters.WakeFirst()
	}
}

// wakeNext wakes a waiting fetch if there are records for it.
func (p *partition) wakeNext() {
	if p.waiters.Len() > 0 {
		p.logChanged()
	}
}

// publish makes a change of the window visible to fetches. It requires mu.
func (p *partition) publish() {
	p.countWindow()
	p.next.Store(p.window.next(p.settings.Load()))
	p.wakeNext()
}

// configure applies the group's current settings.
func (p *partition) configure(s *Settings) {
	if p.settings.Load() == s {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.settings.Store(s)
	if p.loaded {
		p.publish()
	}
}

func (p *partition) policy() policy {
	return policy{int16(p.group.settings().DeliveryCountLimit), p.m.o.DeadLetters != nil && p.m.o.DeadLetters.Enabled(p.key.Group)}
}

// expireAt makes the timer fire no later than at. Acknowledgements do not stop the timer, so a busy partition sets it
// once per lock duration. It requires mu.
func (p *partition) expireAt(at time.Duration) {
	if at >= p.timerAt || p.ctx.Err() != nil {
		return
	}
	p.timerAt = at
	if p.timer == nil {
		p.timer = time.AfterFunc(at-p.m.now(), p.expire)
	} else {
		p.timer.Reset(at - p.m.now())
	}
}

// expire releases the records whose locks have expired.
func (p *partition) expire() {
	now := p.m.now()
	p.m.stats.ExpiredLocks.Add(p.unlock(func(d *delivery) bool { return d.expires <= now }))
	p.mu.Lock()
	defer p.mu.Unlock()
	p.timerAt = never
	p.expireAt(p.window.nextExpiry())
}

// release releases the records that the member of a session holds, unless a new session has replaced it meanwhile. The
// check is made under mu, so it sees the replacement if the new session has acquired a record (KAFKA-21184).
func (p *partition) release(s *Session) {
	p.unlock(func(d *delivery) bool { return d.holder.ID == s.member.ID && !s.closed.Load() })
}

// unlock releases the acquired records that match, and returns their number.
func (p *partition) unlock(match func(*delivery) bool) int64 {
	policy := p.policy()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil {
		return 0
	}
	released, exhausted := p.window.unlock(policy, match)
	if released > 0 {
		p.m.stats.Exhausted.Add(exhausted)
		p.writeSoon()
		p.publish()
	}
	return released
}
