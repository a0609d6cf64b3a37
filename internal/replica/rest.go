package replica

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/purgatory"
)

// A follower's session has thousands of partitions, and each fetch is about a few. So a partition of which the follower has all, and knows
// all, rests: it is out of the session's list, and its leader rouses it when something happens to it. A fetch costs what is not at rest.

// restMax bounds how long a partition rests. What rouses nobody, as retention and failed disks, is seen then, and so is that the
// follower is still there.
const restMax = 5 * time.Second

// roused are the partitions of a session that are to be looked at again. It is safe for concurrent use.
type roused struct {
	alarm purgatory.List
	mu    sync.Mutex
	list  []*FetchPartition
}

func (r *roused) add(f *FetchPartition) {
	r.mu.Lock()
	r.list = append(r.list, f)
	r.mu.Unlock()
	r.alarm.WakeAll()
}

// any is false for nil.
func (r *roused) any() bool {
	if r == nil {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.list) > 0
}

// wake puts a partition back into the list, if it rests.
func (s *Session) wake(f *FetchPartition) {
	if f.session.rests {
		f.session.rests = false
		s.push(f)
	}
}

func (s *Session) wakeRoused() {
	s.roused.mu.Lock()
	defer s.roused.mu.Unlock()
	for _, f := range s.roused.list {
		s.wake(f)
	}
	s.roused.list = s.roused.list[:0]
}

// FetchFollowing is Fetch for the incremental fetch of a follower. It appends the partitions that it has read to list[:0].
func (m *Manager) FetchFollowing(ctx context.Context, req *FetchRequest, s *Session, list []*FetchPartition) ([]*FetchPartition, error) {
	now := time.Now()
	if now.Sub(s.allWoken) > min(restMax, time.Duration(m.o.LagTimeMaxMs)*time.Millisecond/6) {
		s.allWoken = now
		for _, t := range s.byID {
			for _, f := range t.parts {
				s.wake(f)
			}
		}
	}
	req.roused = &s.roused
	for deadline := now.Add(req.MaxWait); ; req.MaxWait = time.Until(deadline) {
		s.wakeRoused()
		list = s.Append(list[:0])
		if err := m.Fetch(ctx, req, list); err != nil {
			return list, err
		}
		if req.MaxWait <= 0 || !s.roused.any() || slices.ContainsFunc(list, func(f *FetchPartition) bool { return f.isUrgent() || f.startMoved() }) {
			break
		}
		Release(list)
	}
	for _, f := range list {
		if s.useIDs && !f.Changed() && f.partition.rest(f, req.Follower.ID) {
			f.session.rests = true
			s.unlink(f)
		}
	}
	return list, nil
}

// rest reports whether a follower is in sync and has nothing to learn, and if so rouses f when that ends.
func (p *Partition) rest(f *FetchPartition, follower int32) bool {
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
	if r.resting != f {
		r.rouse() // that of another session
	}
	r.resting = f
	return true
}

func (r *ReplicaState) rouse() {
	if f := r.resting; f != nil {
		r.resting = nil
		f.session.topic.roused.add(f)
	}
}

func (p *Partition) rouse() {
	p.followers.Lock()
	defer p.followers.Unlock()
	p.rouseLocked()
}

func (p *Partition) rouseLocked() {
	if s := p.State(); s != nil && s.leadership != nil {
		for i := range s.leadership.followers {
			s.leadership.followers[i].rouse()
		}
	}
}
