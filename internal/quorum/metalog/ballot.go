package metalog

import (
	"slices"
	"sync"
)

// A ballot records which voters have voted for this node in the newest election. The LeaderChange record lists them,
// but raft only counts them.
type ballot struct {
	// Invariant: term never decreases, and voters has only votes from that term. It may list a voter twice.
	mu struct {
		sync.Mutex
		term   uint64
		voters []int32
	}
}

func (b *ballot) add(term uint64, voter int32) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if term > b.mu.term {
		b.mu.term = term
		b.mu.voters = nil
	}
	if term == b.mu.term { // a late response from an older election does not count
		b.mu.voters = append(b.mu.voters, voter)
	}
}

// granted returns the voters that are known to have voted for this node in a term, including itself.
func (b *ballot) granted(term uint64, self int32) []int32 {
	voters := []int32{self}
	b.mu.Lock()
	defer b.mu.Unlock()
	if term == b.mu.term {
		voters = append(voters, b.mu.voters...)
	}
	slices.Sort(voters)
	return slices.Compact(voters)
}

// RecordVote records that a voter has voted for this node in a term.
func (l *Log) RecordVote(term uint64, voter int32) { l.ballot.add(term, voter) }
