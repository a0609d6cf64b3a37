package admin

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// failureOf marks p as a reason why a node does not do its work.
func (p Problem) failureOf(node int32) Problem {
	p.Node, p.nodes, p.fails = &node, []int32{node}, true
	return p
}

// indirection ranks the signs of a node's failure. What the node itself reports is 0, and is closest to the cause.
func indirection(p Problem) int {
	return 1 + slices.Index([]problem.Code{problem.NodeOffline, problem.NodeUnresponsive, problem.VoterLagging}, p.Code)
}

// groupByCause moves each consequence behind its cause. If the failures of several nodes explain it, that is the last of them.
func groupByCause(list []Problem) []Problem {
	failures := map[int32]int{} // positions in list, by node
	for i, p := range list {
		if !p.fails {
			continue
		}
		if known, found := failures[p.nodes[0]]; !found || indirection(p) < indirection(list[known]) {
			failures[p.nodes[0]] = i
		}
	}
	groups := make([][]Problem, len(list))
	for i, p := range list {
		cause := causeOf(p, failures)
		if cause < 0 || cause == i {
			groups[i] = slices.Insert(groups[i], 0, p)
			continue
		}
		p.CausedBy = list[cause].Code
		groups[cause] = append(groups[cause], p)
	}
	return slices.Concat(groups...)
}

// causeOf returns the position of the failure that explains p, or -1.
func causeOf(p Problem, failures map[int32]int) int {
	if p.fails && indirection(p) == 0 {
		return -1
	}
	cause := -1
	for _, node := range p.nodes {
		i, failed := failures[node]
		if !failed {
			return -1
		}
		cause = max(cause, i)
	}
	return cause
}

// lackingReplicas returns the brokers that a partition lacks: those that are out of sync or do not respond.
func (s *clusterState) lackingReplicas(p kadm.PartitionDetail) []int32 {
	return slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool {
		_, online := s.brokers[id]
		silent := slices.ContainsFunc(s.storageProblems, func(b brokerProblem) bool { return b.broker == id && b.Code == problem.NodeUnresponsive })
		if p.Leader < 0 { // no replica can be in sync
			return online && !silent && !slices.Contains(p.OfflineReplicas, id)
		}
		return slices.Contains(p.ISR, id) && online && !silent
	})
}

// failingWrites returns what the leaders report about their partitions, with the followers that they lack.
func (s *clusterState) failingWrites() (list []Problem) {
	for _, b := range s.storageProblems {
		if b.Kind != UnavailablePartitions || b.isNotice() {
			continue
		}
		if b.Code == problem.WritesFailing {
			b.nodes = append(b.nodes, s.awaitedFollowers(b.broker)...)
		}
		list = append(list, b.Problem)
	}
	return list
}

// awaitedFollowers returns the brokers that keep a leader from committing. A failed follower in an ISR always does. One that has left
// the ISR matters only to min.insync.replicas, so it counts only if there is no such follower.
func (s *clusterState) awaitedFollowers(leader int32) []int32 {
	var inSync, outOfSync []int32
	for _, p := range s.partitions {
		if p.Leader != leader {
			continue
		}
		for _, id := range s.lackingReplicas(p) {
			if slices.Contains(p.ISR, id) {
				inSync = append(inSync, id)
			} else {
				outOfSync = append(outOfSync, id)
			}
		}
	}
	if len(inSync) > 0 {
		return inSync
	}
	return outOfSync
}

// AsConsequence returns the text of p below its cause, whose remedy ends it. Only an election also has another way out.
func (p Problem) AsConsequence() string {
	if p.Code == problem.ElectionWaiting {
		return p.Message
	}
	return p.Cause
}
