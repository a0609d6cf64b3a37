package replica

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// onFollowerFetch records a follower's position, then updates the high watermark and the ISR. end is the leader's log
// end offset at the time of the read, so that later appends do not count as lag.
func (p *Partition) onFollowerFetch(f FollowerFetch, epoch int32, end int64) error {
	p.mu.RLock()
	log, s, err := p.leading(epoch)
	if err != nil {
		p.mu.RUnlock()
		return err
	}
	low, changed, c, err := p.recordFetch(log, s, f, end)
	// Try even if the position is unchanged, because a follower outside the ISR stops holding back the high watermark
	// when it lags.
	moved := (changed || f.Offset > log.Offsets().HighWatermark) && p.advance(log, s)
	p.mu.RUnlock()
	if low || moved {
		p.wakeProduces()
	}
	p.alter(c)
	return err
}

// recordFetch records a follower's position. It reports whether the low watermark advanced and whether the follower's
// log end offset changed, and returns the ISR change to send, if any.
func (p *Partition) recordFetch(
	log *commitlog.Log, s *PartitionState, f FollowerFetch, end int64,
) (low, changed bool, c *ISRChange, err error) {
	p.followers.Lock()
	defer p.followers.Unlock()
	r := s.follower(f.ID)
	otherSession := r != nil && r.idle != nil && r.idle != f.idle
	affectsSelection := r != nil && r.LogEnd != f.Offset && p.topic.manager.o.RackAware
	if otherSession || affectsSelection {
		// Sessions skip idle partitions. But the other session must record its position again, and consumers may get
		// another preferred replica.
		defer p.markChanged()
	}
	v := p.view(s, log, log.Offsets())
	before := s.LowWatermark(&v)
	v.End = end                                            // appends since the read do not count as lag
	v.Suspended = f.LogStart < v.LogStart && p.suspended() // the lookup costs more than the rest of this function
	p.progress.Lock()
	changed, err = s.Fetched(f, &v)
	p.progress.Unlock()
	if err != nil {
		return false, false, nil, err
	}
	if changed {
		log.MarkChanged() // for ShrinkISRs
	}
	var next *PartitionState
	if f.stuck(&v) {
		// Waiting for ShrinkISRs would make acks=all writes time out on a follower that cannot append.
		next = s.ShrinkISR(&v)
	} else {
		next = s.ExpandISR(f.ID, &v)
	}
	return s.LowWatermark(&v) > before, changed, p.propose(s, next), nil
}

// propose replaces s with next, a state that has a pending ISR change, and returns that change. It returns nil if next
// is nil or the state has changed concurrently.
func (p *Partition) propose(s, next *PartitionState) *ISRChange {
	if next == nil {
		return nil
	}
	if p.topic.manager.alter == nil {
		return nil // nothing would send the change, so it would stay pending
	}
	// The caller holds p.mu only for reading, so another fetch may have proposed a change since s was loaded.
	if !p.state.CompareAndSwap(s, next) {
		return nil
	}
	if invariant.Enabled() {
		invariant.Assert(next.checkAfter(s))
		invariant.Assert(s.checkProposal(next, p.log.Load().Offsets()))
	}
	return next.Pending
}

// alter sends c to the controller unless it is nil.
func (p *Partition) alter(c *ISRChange) {
	if c != nil {
		p.topic.manager.alter(p, c)
	}
}

// ApplyISRResponse applies the controller's response to c. If again is true, the outcome is unknown and the caller must
// send c again after a backoff.
func (p *Partition) ApplyISRResponse(c *ISRChange, a *ISRResponse) (again bool) {
	if a.Err != nil {
		p.topic.manager.events[FailedISRUpdates].Add(1)
	}
	p.change(func(s *PartitionState) (next *PartitionState) {
		next, again = s.ApplyISRResponse(c, a)
		return next
	})
	return again
}

// ShrinkISRs requests the removal of lagging followers from all ISRs. It runs twice per replica.lag.time.max.ms.
func (m *Manager) ShrinkISRs() {
	m.visitChanged(&m.shrunk, func(p *Partition, log *commitlog.Log) (again bool) {
		c, moved := p.shrink()
		if moved {
			p.wakeProduces()
		}
		p.alter(c)
		return p.awaitsFollowers(log)
	})
}

// awaitsFollowers reports whether a leader has records that are uncommitted or that a follower lacks. Otherwise the
// passing of time changes neither its ISR nor its high watermark.
func (p *Partition) awaitsFollowers(log *commitlog.Log) bool {
	p.followers.Lock()
	defer p.followers.Unlock()
	s := p.State()
	o := log.Offsets()
	switch {
	case s.leadership == nil:
		return false
	case s.Pending != nil:
		return true // ShrinkISR does nothing until the change is resolved
	case o.HighWatermark < o.End:
		return true // a follower outside the ISR may stop holding back the high watermark
	}
	// A follower that has all records stays in sync, however long ago it fetched.
	return slices.ContainsFunc(s.leadership.followers, func(r ReplicaState) bool { return r.LogEnd != o.End })
}

// shrink returns the ISR change that removes lagging followers, if any. It also advances the high watermark, because a
// follower outside the ISR stops holding it back once enough time has passed.
func (p *Partition) shrink() (c *ISRChange, moved bool) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	log, s, err := p.leading(NoEpoch)
	if err != nil || s.leadership == nil {
		return nil, false
	}
	if o := log.Offsets(); o.HighWatermark < o.End {
		moved = p.advance(log, s)
	}
	p.followers.Lock()
	defer p.followers.Unlock()
	v := p.view(s, log, log.Offsets())
	return p.propose(s, s.ShrinkISR(&v)), moved
}
