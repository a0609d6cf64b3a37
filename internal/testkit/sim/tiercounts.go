package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// TierCounts show what the runs with tiered storage have exercised.
type TierCounts struct {
	Uploads, FaultedRequests        int
	LeaderChanges, Moves            int
	LogStartMoves                   int
	Aborts                          int
	RemoteReads, RemoteAbortedReads int
}

type namedCount struct {
	value *int
	name  string
}

func (c *TierCounts) list() []namedCount {
	return []namedCount{
		{&c.Uploads, "segments uploaded"},
		{&c.FaultedRequests, "requests to the store that a fault failed or delayed"},
		{&c.LeaderChanges, "leader changes of tiered partitions"},
		{&c.Moves, "reassignments that gave a tiered partition a new replica"},
		{&c.LogStartMoves, "increases of a log start"},
		{&c.Aborts, "transactions aborted by their producer"},
		{&c.RemoteReads, "responses with remote records"},
		{&c.RemoteAbortedReads, "responses with remote records and aborted transactions"},
	}
}

func (c *TierCounts) add(other TierCounts) {
	sums := c.list()
	for i, n := range other.list() {
		*sums[i].value += *n.value
	}
}

// String returns one line for each count.
func (c TierCounts) String() string {
	var b strings.Builder
	for _, n := range c.list() {
		fmt.Fprintf(&b, "%10d  %s\n", *n.value, n.name)
	}
	return b.String()
}

// countChanges compares a partition's leader and replicas with those in its ledger, and updates the ledger.
func (c *TierCounts) countChanges(l *tierLedger, p *metadata.Partition) {
	if p.Leader > 0 && p.Leader != l.leader {
		if l.leader != 0 {
			c.LeaderChanges++
		}
		l.leader = p.Leader
	}
	if len(p.AddingReplicas)+len(p.RemovingReplicas) == 0 {
		if l.replicas != nil && slices.ContainsFunc(p.Replicas, func(id int32) bool { return !slices.Contains(l.replicas, id) }) {
			c.Moves++
		}
		l.replicas = p.Replicas
	}
}

func (s *simulation) tierCounts() TierCounts {
	c := s.tier.counts
	c.Uploads, c.FaultedRequests = s.bucket.counts()
	c.Aborts, c.RemoteReads, c.RemoteAbortedReads = int(s.checker.aborts.Load()), int(s.reads.remote.Load()), int(s.reads.remoteAborted.Load())
	return c
}
