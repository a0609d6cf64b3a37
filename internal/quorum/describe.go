package quorum

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A ReplicaState is the replication progress of a voter or observer, as seen by the leader (KIP-836).
type ReplicaState struct {
	Identity
	LogEndOffset int64     // -1 if unknown
	LastFetch    time.Time // zero if the replica has never fetched
	LastCaughtUp time.Time // when the replica last had the leader's whole log

	leaderEnd int64 // the leader's log end offset at LastFetch
}

// update records that the replica's log ends at the offset end.
func (s *ReplicaState) update(end, leaderEnd int64, now time.Time) {
	switch {
	case end >= leaderEnd:
		s.LastCaughtUp = now
	case end >= s.leaderEnd: // under steady writes, a replica may never reach the current end
		s.LastCaughtUp = s.LastFetch
	}
	s.LogEndOffset = end
	s.LastFetch = now
	s.leaderEnd = leaderEnd
}

// The leader tracks a limited number of observers, each for a limited time after its last fetch. Untracked observers
// are still served.
const (
	observerSilenceMax = 5 * time.Minute
	observersMax       = 4096
)

// progress tracks the other replicas while this node is the leader.
type progress struct {
	mu        sync.Mutex
	voters    map[int32]ReplicaState
	observers map[Identity]ReplicaState
}

// reset forgets all replicas.
func (p *progress) reset() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.voters = map[int32]ReplicaState{}
	p.observers = map[Identity]ReplicaState{}
}

func (p *progress) voterAt(id int32, end, leaderEnd int64, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.voters[id]
	s.update(end, leaderEnd, now)
	p.voters[id] = s
}

func (p *progress) observerAt(replica Identity, end, leaderEnd int64, now time.Time) {
	if replica.NodeID < 0 {
		return // a reader, such as CatchUp or a search
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	s, known := p.observers[replica]
	if !known {
		p.expireLocked(now)
		if len(p.observers) >= observersMax {
			return
		}
	}
	s.Identity = replica
	s.update(end, leaderEnd, now)
	p.observers[replica] = s
}

func (p *progress) expireLocked(now time.Time) {
	maps.DeleteFunc(p.observers, func(_ Identity, s ReplicaState) bool {
		return now.Sub(s.LastFetch) > observerSilenceMax
	})
}

func (p *progress) voter(id int32) ReplicaState {
	p.mu.Lock()
	defer p.mu.Unlock()
	if s, ok := p.voters[id]; ok {
		return s
	}
	return ReplicaState{LogEndOffset: -1}
}

func (p *progress) observer(replica Identity) ReplicaState {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.observers[replica]
}

func (p *progress) listObservers(now time.Time) []ReplicaState {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.expireLocked(now)
	return slices.SortedFunc(maps.Values(p.observers), func(a, b ReplicaState) int {
		return cmp.Or(cmp.Compare(a.NodeID, b.NodeID), compareDirectories(a.Identity, b.Identity))
	})
}

func compareDirectories(a, b Identity) int { return uuid.Compare(a.DirectoryID, b.DirectoryID) }

// replicated records that another voter has stored the entries up to index.
func (q *Quorum) replicated(voter raft.ServerAddress, index uint64) {
	id, err := metalog.ParseAddress(voter)
	if end, ok := q.log.EndOf(index); ok && err == nil {
		q.progress.voterAt(id, end.Offset, q.log.NextOffset(), q.opts.Now())
	}
}

// A Description is the quorum as its leader sees it.
type Description struct {
	Leader            LeaderAndEpoch
	HighWatermark     int64
	Voters, Observers []ReplicaState
}

// Describe returns the state of the quorum. It returns ErrNotLeader unless this node is the leader.
func (q *Quorum) Describe() (Description, error) {
	d := Description{Leader: q.Leader()}
	if !q.Leads() || d.Leader.ID != q.opts.NodeID {
		return d, ErrNotLeader
	}
	d.HighWatermark = q.committed().Offset
	now := q.opts.Now()
	end := q.log.NextOffset()
	q.progress.voterAt(q.opts.NodeID, end, end, now)
	for _, id := range q.log.VoterIDs() {
		s := q.progress.voter(id)
		voter, _ := q.VoterInfo(id)
		s.Identity = Identity{NodeID: id, DirectoryID: voter.DirectoryID}
		d.Voters = append(d.Voters, s)
	}
	// A learner that has become a voter is still in the list until it expires.
	d.Observers = slices.DeleteFunc(q.progress.listObservers(now), func(s ReplicaState) bool {
		voter, ok := q.VoterInfo(s.NodeID)
		return ok && voter.Identity == s.Identity
	})
	return d, nil
}

// Voters returns the voters whose address is known. A standalone node has none.
func (q *Quorum) Voters() (list []Voter) {
	if !q.mode.Clustered() {
		return nil
	}
	for _, id := range q.log.VoterIDs() {
		if address, _, err := q.locate(id); err == nil {
			list = append(list, Voter{id, address})
		}
	}
	return list
}
