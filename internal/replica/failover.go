package replica

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
)

// A client that is sent to a dead leader, or is rejected by a broker that is just becoming the leader, backs off for
// longer than a failover takes. Requests therefore wait briefly while this broker expects a failover.

// FailoverWait limits that wait. It includes the election of a controller, because the dead broker may have been the
// active one.
const FailoverWait = time.Second

// A failover tracks the signs that partitions are about to get new leaders. It is safe for concurrent use.
type failover struct {
	suspected atomic.Bool // mu.suspects is not empty

	mu struct {
		sync.Mutex
		suspects map[int32]time.Time // unfenced leaders that do not respond, and when the wait for each ends
		applying bool                // Apply is running
		changed  chan struct{}       // closed when a wait may have ended; nil while no request is waiting
	}
}

// Suspect records that a fetch from a leader has failed or is long overdue, so that the controller will probably fence
// that broker.
func (m *Manager) Suspect(broker int32) {
	f := &m.failover
	f.mu.Lock()
	defer f.mu.Unlock()
	switch _, known := f.mu.suspects[broker]; {
	case known:
		return // further failures must not extend the wait of the requests
	case !m.o.FastFailover:
		return
	case !m.Image().Broker(broker).Active():
		return // it is already fenced or shutting down, so there is no fencing to wait for
	}
	if f.mu.suspects == nil {
		f.mu.suspects = map[int32]time.Time{}
	}
	f.mu.suspects[broker] = time.Now().Add(FailoverWait)
	f.suspected.Store(true)
}

// Reached records that a broker has responded again. Requests no longer wait for its fencing.
func (m *Manager) Reached(broker int32) {
	f := &m.failover
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.mu.suspects, broker)
	f.notifyLocked()
}

func (f *failover) beginApply() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.applying = true
}

// endApply ends the waits for the partitions to adopt img, and for the brokers that are fenced in it.
func (f *failover) endApply(img *metadata.Image) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.applying = false
	for id := range f.mu.suspects {
		if !img.Broker(id).Active() {
			delete(f.mu.suspects, id)
		}
	}
	f.notifyLocked()
}

func (f *failover) notifyLocked() {
	f.suspected.Store(len(f.mu.suspects) > 0)
	if f.mu.changed != nil {
		close(f.mu.changed)
		f.mu.changed = nil
	}
}

// await waits until the time that end returns. It calls end with f.mu held, and again after each change.
func (f *failover) await(ctx context.Context, end func() time.Time) {
	for ctx.Err() == nil {
		f.mu.Lock()
		wait := time.Until(end())
		if wait > 0 && f.mu.changed == nil {
			f.mu.changed = make(chan struct{})
		}
		changed := f.mu.changed
		f.mu.Unlock()
		if wait <= 0 {
			return
		}
		select {
		case <-changed:
		case <-time.After(wait):
		case <-ctx.Done():
		}
	}
}

// FastFailover returns Options.FastFailover.
func (m *Manager) FastFailover() bool { return m.o.FastFailover }

// ExpectsFailover reports whether AwaitFailover may wait. It takes no lock.
func (m *Manager) ExpectsFailover() bool { return m.failover.suspected.Load() }

// AwaitFailover waits while this broker has just lost contact with one of the given leaders, and has neither
// reached it again nor applied its fencing. It returns at most FailoverWait after that loss.
func (m *Manager) AwaitFailover(ctx context.Context, leaders []int32) {
	f := &m.failover
	f.await(ctx, func() (end time.Time) {
		for _, id := range leaders {
			if until := f.mu.suspects[id]; until.After(end) {
				end = until
			}
		}
		return end
	})
}

// AwaitLeadership is for a client's request that would be rejected because this broker does not lead the partition. It
// waits for an expected failover from the current leader, and for an election of this broker that is being applied. It
// returns at once in all other cases. The caller must check the leadership afterwards.
func (p *Partition) AwaitLeadership(ctx context.Context) {
	m := p.topic.manager
	if p.State().Removed || !m.o.FastFailover {
		return
	}
	f := &m.failover
	limit := time.Now().Add(FailoverWait)
	f.await(ctx, func() time.Time {
		// Apply stores the image before it updates the partitions, so the image shows an election first.
		mp := m.Image().Partition(p.ID())
		elected := mp != nil && mp.Leader == m.o.NodeID
		if f.mu.applying && elected {
			return limit
		}
		return f.mu.suspects[p.State().Leader]
	})
}

// awaitElections calls AwaitLeadership for the partitions of which a consumer knows a later leader epoch than this
// broker.
func awaitElections(ctx context.Context, parts []*FetchPartition) {
	for _, f := range parts {
		if f.partition != nil && f.LeaderEpoch > f.partition.State().LeaderEpoch {
			f.partition.AwaitLeadership(ctx)
		}
	}
}

// offsetsWait is how long after its election a leader lets ListOffsets requests wait for the high watermark.
const offsetsWait = 250 * time.Millisecond

// AwaitOffsets is for a client's ListOffsets request. It waits as AwaitLeadership does, and then briefly for the first
// fetches of a new leader's followers, so that Lookup rarely returns ErrOffsetNotAvailable.
func (p *Partition) AwaitOffsets(ctx context.Context) {
	if !p.State().Leading {
		p.AwaitLeadership(ctx)
	}
	m := p.topic.manager
	l := p.State().leadership
	if l == nil || !m.o.FastFailover {
		return
	}
	if log := p.log.Load(); log != nil && log.Offsets().HighWatermark >= l.epochStart.Load() {
		return // the usual case, which needs no clock
	}
	if left := offsetsWait - time.Duration(m.nowMs()-l.sinceMs)*time.Millisecond; left > 0 {
		_ = p.await(ctx, time.Now().Add(left), func() (bool, error) { // Lookup reports the outcome
			log, s, err := p.leading(NoEpoch)
			return err != nil || p.checkOffsets(log, s, Lookup{Isolation: commitlog.ReadUncommitted}) == nil, nil
		})
	}
}

// brokersChanged updates the partitions that this broker leads after a follower's broker was fenced or unfenced. The
// metadata of a partition does not change then if the follower is outside its ISR. But a fenced follower no longer
// holds back the watermarks, and an unfenced one may join the ISR with its next fetch.
func (m *Manager) brokersChanged(d *metadata.Delta) {
	var changed []int32
	for _, id := range d.Brokers {
		before, after := d.Before.Broker(id), d.After.Broker(id)
		if before == nil {
			continue
		}
		if after != nil && sameFencing(before, after) {
			continue // other changes of a registration are not worth a visit of all partitions
		}
		changed = append(changed, id)
		if after.Active() {
			m.unfencings.Add(1) // ends the waiting fetches of followers; see awaitBytes
		}
	}
	if len(changed) == 0 {
		return
	}
	m.Partitions(func(p *Partition) {
		s := p.State()
		followsOutsideISR := func(id int32) bool { return s.follower(id) != nil && !slices.Contains(s.ISR, id) }
		if slices.ContainsFunc(changed, followsOutsideISR) {
			p.recheckWatermarks()
		}
	})
}

// sameFencing reports whether two registrations of a broker are equal in all that a leader's watermarks and ISR depend
// on.
func sameFencing(before, after *metadata.Broker) bool {
	return before.Epoch == after.Epoch && before.Fenced == after.Fenced && before.Active() == after.Active()
}

// recheckWatermarks advances the leader's high watermark if possible, and wakes all requests that wait on the
// partition.
func (p *Partition) recheckWatermarks() {
	p.mu.RLock()
	if log, s, err := p.leading(NoEpoch); err == nil {
		if o := log.Offsets(); o.HighWatermark < o.End {
			p.advance(log, s)
		}
	}
	p.mu.RUnlock()
	p.wakeAll()
}

// FollowerSilence returns the time since a fetch of any follower last arrived. It is decades if none has.
func (m *Manager) FollowerSilence() time.Duration {
	return time.Duration(m.nowMs()-m.followerFetchMs.Load()) * time.Millisecond
}

// FollowersSilent reports whether this broker leads a partition with an in-sync follower, but has received no fetch
// from any follower for the given time.
func (m *Manager) FollowersSilent(d time.Duration) (silent bool) {
	if m.FollowerSilence() < d {
		return false
	}
	m.Partitions(func(p *Partition) {
		s := p.State()
		expectsFetches := s.Leading && len(s.ISR) > 1
		silent = silent || expectsFetches
	})
	return silent
}
