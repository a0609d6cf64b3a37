package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/purgatory"
)

// A follower's session can have thousands of partitions, of which only a few change between fetches. Once a follower
// has all records and watermarks of a partition, the leader marks the partition idle and unlinks it from the session's
// list. Any change to the partition wakes it. The cost of a fetch therefore depends only on the active partitions.

// idleMax limits how long a partition stays idle. The periodic read notices changes that wake no partition, such as
// retention and disk failures, and records that the follower is still fetching.
const idleMax = 5 * time.Second

// wakeups queues the idle partitions of a session that must be read again. It is safe for concurrent use.
type wakeups struct {
	alarm purgatory.List
	mu    sync.Mutex
	list  []*FetchPartition
}

func (r *wakeups) add(f *FetchPartition) {
	r.mu.Lock()
	r.list = append(r.list, f)
	r.mu.Unlock()
	r.alarm.WakeAll()
}

// any reports whether a partition is queued. It returns false if r is nil.
func (r *wakeups) any() bool {
	if r == nil {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.list) > 0
}

// markActive puts an idle partition back into the session's list.
func (s *Session) markActive(f *FetchPartition) {
	if f.session.idle {
		f.session.idle = false
		s.push(f)
	}
}

func (s *Session) activateWoken() {
	s.wakeups.mu.Lock()
	defer s.wakeups.mu.Unlock()
	for _, f := range s.wakeups.list {
		s.markActive(f)
	}
	s.wakeups.list = s.wakeups.list[:0]
}

// FetchIncremental is Fetch for a follower's incremental fetch. It appends the partitions that it has read to list[:0].
func (m *Manager) FetchIncremental(ctx context.Context, req *FetchRequest, s *Session, list []*FetchPartition) ([]*FetchPartition, error) {
	now := time.Now()
	if now.Sub(s.lastFullRead) > min(idleMax, time.Duration(m.o.LagTimeMaxMs)*time.Millisecond/6) {
		s.lastFullRead = now
		for _, t := range s.byID {
			for _, f := range t.parts {
				s.markActive(f)
			}
		}
	}
	req.wakeups, req.waited, req.sessionSize = &s.wakeups, false, s.Len()
	for deadline := now.Add(req.MaxWait); ; req.MaxWait = time.Until(deadline) {
		s.activateWoken()
		list = s.Append(list[:0])
		if err := m.Fetch(ctx, req, list); err != nil {
			return list, err
		}
		if req.MaxWait <= 0 || !s.wakeups.any() || slices.ContainsFunc(list, func(f *FetchPartition) bool { return f.isUrgent() || f.startMoved() }) {
			break
		}
		Release(list)
		req.waited = true
	}
	for _, f := range list {
		if s.useIDs && !f.Changed() && f.partition.markIdle(f, req.Follower.ID) {
			f.session.idle = true
			s.unlink(f)
		}
	}
	return list, nil
}

// markIdle reports whether the follower is in sync and has all records and watermarks. If so, it arranges for f to be
// woken when the partition changes.
func (p *Partition) markIdle(f *FetchPartition, follower int32) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	p.followers.Lock()
	defer p.followers.Unlock()
	s, o := p.State(), p.log.Load().Offsets()
	r := s.follower(follower)
	if r == nil || s.LeaderEpoch != f.LeaderEpoch || !slices.Contains(s.ISR, follower) || o.LogStart != f.session.logStart ||
		o.End != f.Offset || o.End != r.LogEnd || o.End != f.session.highWatermark {
		return false
	}
	if r.idle != f {
		r.wakeIdle() // the entry of an earlier session
	}
	r.idle = f
	return true
}

func (r *ReplicaState) wakeIdle() {
	if f := r.idle; f != nil {
		r.idle = nil
		f.session.topic.wakeups.add(f)
	}
}

func (p *Partition) wakeIdle() {
	p.followers.Lock()
	defer p.followers.Unlock()
	p.wakeIdleLocked()
}

func (p *Partition) wakeIdleLocked() {
	if s := p.State(); s != nil && s.leadership != nil {
		for i := range s.leadership.followers {
			s.leadership.followers[i].wakeIdle()
		}
	}
}
