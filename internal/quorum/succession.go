package quorum

import (
	"math"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// LeaderChanged returns a channel that is closed at the next change of the leader or its epoch, as Leader reports them,
// and when Leads changes. It may also be closed without a change. Call it before Leader or Leads, so that no change is
// missed.
func (q *Quorum) LeaderChanged() <-chan struct{} { return q.leaderChanges.next() }

// Predecessor returns the leader that this node followed before the current epoch, and when this node last heard from
// it. ok is false if this node has followed no earlier leader since startup, or was that leader itself.
func (q *Quorum) Predecessor() (id int32, lastHeard time.Time, ok bool) {
	t := q.succession.before(q.Leader().Epoch)
	return t.id, t.heard, t.epoch > 0 && t.id != q.opts.NodeID
}

// LeaderHeard returns when this node last heard from a leader. On the leader it returns the current time.
func (q *Quorum) LeaderHeard() time.Time {
	if q.Leads() {
		return time.Now()
	}
	return q.succession.before(math.MaxInt32).heard
}

// QuorumHeard is like LeaderHeard, but on the leader it returns when a majority of the voters last followed this node.
// A leader that was paused or cut off learns only later that it has a successor.
func (q *Quorum) QuorumHeard() time.Time {
	voters := q.log.VoterIDs()
	if !q.Leads() || q.network == nil || len(voters) == 0 {
		return q.LeaderHeard()
	}
	return q.network.contacts.majority(voters, q.opts.NodeID)
}

// A succession holds the last two leaders that this node has known. Its methods may be called concurrently.
type succession struct {
	// Invariant: previous.epoch < current.epoch, unless both are 0. Neither decreases.
	mu                sync.Mutex
	current, previous tenure
}

// A tenure is the leadership of one node in one epoch. The epoch is 0 if there is none.
type tenure struct {
	id, epoch int32
	heard     time.Time
}

// record stores a contact with the leader of an epoch, which may be this node.
func (s *succession) record(id, epoch int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if epoch > s.current.epoch {
		s.previous = s.current
	}
	if epoch >= s.current.epoch {
		s.current = tenure{id: id, epoch: epoch, heard: time.Now()}
	}
}

// before returns the last tenure before an epoch.
func (s *succession) before(epoch int32) tenure {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current.epoch < epoch {
		return s.current
	}
	return s.previous
}

// observeRaft reports raft's changes of the leader to LeaderChanged. raft calls the filter on its main goroutine.
func (q *Quorum) observeRaft() {
	q.raft.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		if _, changed := o.Data.(raft.LeaderObservation); changed {
			q.leaderChanges.wake()
		}
		return false
	}))
}

// A termReporter is raft's stable store. It reports new terms to LeaderChanged, because raft's observers do not see
// them.
type termReporter struct {
	raft.StableStore
	changes *broadcast
}

// SetUint64 implements raft.StableStore.
func (s termReporter) SetUint64(key []byte, value uint64) error {
	defer s.changes.wake()
	return s.StableStore.SetUint64(key, value)
}
