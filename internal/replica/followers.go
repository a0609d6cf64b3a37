package replica

import (
	"slices"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A leadership is what a leader knows about its followers in one leader epoch. Their fetches update it.
type leadership struct {
	// epochStart is the log end offset when the epoch began. Only lowerEpochStart changes it afterwards.
	epochStart atomic.Int64
	sinceMs    int64 // when the epoch began

	// followers has one entry for each assigned replica except the leader, whether or not it is in the ISR. The entries
	// change in place, under Partition.followers.
	followers []ReplicaState
}

// A ReplicaState is what a leader has learned about a follower from its fetches. (Kafka class Replica.)
type ReplicaState struct {
	ID       int32
	LogStart int64 // -1 if unknown
	LogEnd   int64 // -1 if unknown

	// CaughtUpMs is the latest time up to which the follower is known to have all of the leader's records. It is 0 if
	// there is no such time, or if the follower is stuck on a full disk. It lacks the fetches that have skipped the
	// partition; see lastCaughtUpMs.
	CaughtUpMs int64
	// The leader's log end offset at the follower's last fetch, and the time of that fetch.
	fetchEnd int64
	fetchMs  int64
	// interruptedMs is when the follower last left the ISR or restarted. How close it was before says nothing about its
	// lag now.
	interruptedMs int64

	BrokerEpoch int64 // from the follower's last fetch

	idle     *idleFollower // of the last fetch, if that was in a session and at the log end
	prefetch *prefetch     // the latest one for this follower, or nil; see prefetch.go
}

// Special broker epochs.
const (
	NoBrokerEpoch      int64 = -1 // the fetch has no broker epoch, so none is checked
	unknownBrokerEpoch int64 = -2 // the follower has not fetched yet
)

// newFollower returns the state of a follower that has not fetched yet.
func newFollower(id int32) ReplicaState {
	return ReplicaState{ID: id, LogStart: -1, LogEnd: -1, BrokerEpoch: unknownBrokerEpoch}
}

// A FollowerFetch is the position that a follower reports in a fetch request.
type FollowerFetch struct {
	Follower
	Offset   int64 // the fetch offset, which is the follower's log end offset
	LogStart int64

	// DiskFull means that the follower has failed to append the records at Offset for lack of space.
	DiskFull bool

	idle *idleFollower // nil for a fetch without a session
}

// stuck reports whether the follower cannot append, and has no record left that it could help to commit. Waiting
// replica.lag.time.max.ms for it would only make acks=all writes time out.
func (f FollowerFetch) stuck(v *View) bool { return f.DiskFull && f.Offset <= v.HW && f.Offset < v.End }

// CheckFollower returns an error if the broker is not a follower of the partition. A broker that has the current leader
// epoch may have learned of its assignment before the leader, so it gets an error that makes it retry.
func (s *PartitionState) CheckFollower(id, epoch int32) error {
	switch {
	case s.follower(id) != nil:
		return nil
	case epoch != NoEpoch:
		return ErrUnknownLeaderEpoch
	}
	return ErrNotLeaderOrFollower
}

// follower returns the state of a follower, or nil if the broker is not a follower.
func (s *PartitionState) follower(id int32) *ReplicaState {
	if s.leadership == nil {
		return nil
	}
	for i := range s.leadership.followers { // do not copy: callers that only test for nil hold no lock
		if r := &s.leadership.followers[i]; r.ID == id {
			return r
		}
	}
	return nil
}

// Fetched records a follower's fetch and reports whether its log end offset changed. v describes the leader's log at
// the time of the read. Fetched modifies the follower's state in place. It rejects a fetch with a stale broker epoch
// (KIP-903).
func (s *PartitionState) Fetched(f FollowerFetch, v *View) (changed bool, err error) {
	r := s.follower(f.ID)
	if r == nil {
		return false, ErrNotLeaderOrFollower
	}
	b := v.Brokers.Broker(f.ID)
	unfenced := b != nil && !b.Fenced
	fromBeforeRestart := f.BrokerEpoch != NoBrokerEpoch && unfenced && f.BrokerEpoch < b.Epoch
	if fromBeforeRestart {
		// A delayed fetch of the broker's previous process may report records that the restart has lost.
		return false, ErrNotLeaderOrFollower
	}
	r.CaughtUpMs = r.lastCaughtUpMs() // before r.idle is dropped, which has the times of the skipped fetches
	r.idle = nil
	switch {
	case f.stuck(v):
		// The follower counts as lagging at once, so that ShrinkISR removes it.
		r.CaughtUpMs = 0
	case f.Offset >= v.End:
		r.CaughtUpMs = max(r.CaughtUpMs, v.NowMs)
		r.idle = f.idle
	case f.Offset >= r.fetchEnd:
		// The follower has reached the leader's log end as of its previous fetch. Under a steady stream of appends, it
		// may never reach the current one, and would drop out of the ISR although it keeps up.
		r.CaughtUpMs = max(r.CaughtUpMs, r.fetchMs)
	}
	restarted := r.BrokerEpoch >= 0 && f.BrokerEpoch > r.BrokerEpoch
	if restarted {
		// It may have returned with an empty disk, so it must not count as about to join the ISR.
		r.interruptedMs = v.NowMs
	}
	changed = r.LogEnd != f.Offset
	r.LogStart = f.LogStart
	r.LogEnd = f.Offset
	r.BrokerEpoch = f.BrokerEpoch
	r.fetchEnd = max(r.fetchEnd, v.End)
	r.fetchMs = v.NowMs
	return changed, nil
}

// lastCaughtUpMs is CaughtUpMs, including the fetches that have skipped the partition because it was idle.
func (r *ReplicaState) lastCaughtUpMs() int64 { return max(r.CaughtUpMs, r.idle.lastFetchMs()) }

// caughtUp reports whether a follower is close enough to the leader to be in sync. A follower that has all records is
// in sync, however long ago it fetched (KAFKA-7152).
func (r *ReplicaState) caughtUp(v *View) bool {
	return r.LogEnd == v.End || v.NowMs-r.lastCaughtUpMs() <= v.LagTimeMaxMs
}

// eligible reports whether a follower may join the ISR. Its broker must be unfenced, not shutting down (KIP-841) and
// still in the broker epoch of its last fetch (KIP-903), and its replica must not be offline.
func (s *PartitionState) eligible(r *ReplicaState, brokers Brokers) bool {
	b := brokers.Broker(r.ID)
	dir, _ := s.assigned.Directory(r.ID)
	online := b.Active() && b.Serves(dir)
	// A broker that has registered again since its last fetch may have lost the records that it reported.
	return online && (r.BrokerEpoch == NoBrokerEpoch || r.BrokerEpoch == b.Epoch)
}

// minLogEnd returns the lowest log end offset among the replicas that the high watermark waits for. Besides the ISR,
// those are the followers that are about to join it. A follower that has just returned is not among them, because it
// may have a whole log to copy.
func (s *PartitionState) minLogEnd(v *View) int64 {
	l := s.leadership
	isr := s.MaximalISR()
	end := v.End
	for i := range l.followers {
		r := &l.followers[i]
		if slices.Contains(isr, r.ID) || s.isAboutToJoin(r, v) {
			end = min(end, r.LogEnd)
		}
	}
	return end
}

// isAboutToJoin reports whether a follower has caught up since its last interruption, and may join the ISR.
func (s *PartitionState) isAboutToJoin(r *ReplicaState, v *View) bool {
	// A follower that was caught up shortly before a restart may now have a whole log to copy. Counting it would block
	// acks=all writes until replica.lag.time.max.ms has passed.
	return r.caughtUp(v) && r.lastCaughtUpMs() >= r.interruptedMs && s.eligible(r, v.Brokers)
}

// Next returns the state that results from new metadata. It returns s itself if the metadata is unchanged or has an
// older epoch. s is nil for the partition's first metadata.
func (s *PartitionState) Next(p *metadata.Partition, local int32, v *View) *PartitionState {
	if s != nil {
		// An AlterPartition response can overtake the metadata. Older metadata would then undo a committed ISR change.
		stale := p.PartitionEpoch < s.PartitionEpoch || p.LeaderEpoch < s.LeaderEpoch
		if stale || s.equal(p) {
			return s
		}
	}
	next := &PartitionState{
		Leading:        p.Leader == local,
		Leader:         p.Leader,
		LeaderEpoch:    p.LeaderEpoch,
		PartitionEpoch: p.PartitionEpoch,
		ISR:            p.ISR,
		assigned:       p,
	}
	if next.Leading && len(p.Replicas) > 1 {
		next.leadership = s.lead(next, local, v)
	}
	if s != nil && s.Pending != nil && next.keepsPending(s) {
		next.Pending = s.Pending
	}
	return next
}

// keepsPending reports whether an ISR change is still pending, because the new metadata only repeats the controller's
// previous response. Dropping the change would let the high watermark pass a follower that the controller is about to
// add.
func (s *PartitionState) keepsPending(old *PartitionState) bool {
	// The controller rejects a change that is based on other epochs, or that names a broker without a replica.
	sameEpochs := s.PartitionEpoch == old.PartitionEpoch && s.LeaderEpoch == old.LeaderEpoch
	isUnassigned := func(id int32) bool { return !slices.Contains(s.Replicas(), id) }
	return sameEpochs && !slices.ContainsFunc(old.Pending.ISR, isUnassigned)
}

// lead returns the follower states for the transition from s to next. A snapshot or a batch of changes may skip leader
// epochs. Another broker may have led in those, and followers may have truncated their logs, so their positions are
// then forgotten.
func (s *PartitionState) lead(next *PartitionState, local int32, v *View) *leadership {
	// Only if no epoch was skipped is it certain that no other broker has led in between.
	led := s != nil && s.Leading && next.LeaderEpoch-s.LeaderEpoch <= 1
	newEpoch := s == nil || next.LeaderEpoch > s.LeaderEpoch
	l := &leadership{
		sinceMs:   v.NowMs,
		followers: make([]ReplicaState, 0, len(next.Replicas())-1),
	}
	switch {
	case newEpoch: // it starts now, at the log end
		l.epochStart.Store(v.End)
	case s.leadership != nil: // the epoch continues
		l.epochStart.Store(s.leadership.epochStart.Load())
		l.sinceMs = s.leadership.sinceMs
	default: // the partition had no followers, so a new one must reach the high watermark
		l.epochStart.Store(v.HW)
	}
	for _, id := range next.Replicas() {
		if id == local {
			continue
		}
		r := newFollower(id)
		if led {
			if old := s.follower(id); old != nil {
				r = *old
			}
			leftISR := slices.Contains(s.ISR, id) && !slices.Contains(next.ISR, id)
			if leftISR {
				// Otherwise it could count as about to join, and the high watermark would still wait for it.
				r.interruptedMs = v.NowMs
			}
		}
		if newEpoch {
			r.enterEpoch(led, slices.Contains(next.ISR, id), v)
		}
		l.followers = append(l.followers, r)
	}
	return l
}

// enterEpoch resets a follower's timers for a new leader epoch. An in-sync follower gets replica.lag.time.max.ms to
// fetch. Any other follower does not hold back the high watermark, and can join the ISR only after a fetch.
func (r *ReplicaState) enterEpoch(led, inSync bool, v *View) {
	r.CaughtUpMs = 0
	r.fetchMs = 0
	r.fetchEnd = -1
	r.idle = nil
	// As in Kafka, a leader that continues treats the start of the epoch as the follower's previous fetch.
	if led {
		r.fetchEnd = v.End
	}
	if inSync {
		r.CaughtUpMs = v.NowMs
		if led {
			r.fetchMs = v.NowMs
		}
	}
}

// Followers returns what the leader has learned about its followers from their fetches. It is empty on other brokers.
func (p *Partition) Followers() (list []ReplicaState) {
	p.followers.Lock()
	defer p.followers.Unlock()
	if s := p.State(); s.leadership != nil {
		for _, r := range s.leadership.followers {
			r.CaughtUpMs = r.lastCaughtUpMs()
			list = append(list, r)
		}
	}
	return list
}
