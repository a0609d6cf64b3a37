package quorum

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestRemovedVoterDoesNotCountAsFollowing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, nodes, first := startWithEndpoints(t)
		defer c.stop()
		leader, removed, other := nodes[first].q, nodes[first%3+1].q, nodes[(first+1)%3+1].q
		address := metalog.AddressOf(removed.opts.NodeID)
		if err := leader.RemoveVoter(t.Context(), removed.identity()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second)
		heard := removed.LeaderHeard()
		other.greet(t.Context(), first)
		time.Sleep(time.Second)
		if removed.LeaderHeard().After(heard) {
			t.Error("a new connection made the leader send a request to the removed voter")
		}

		// Leaders of earlier releases do send their commit index.
		term, last := leader.raft.CurrentTerm(), removed.raft.LastIndex()
		commit := &raft.AppendEntriesRequest{RPCHeader: leader.header(), Term: term, PrevLogEntry: last, PrevLogTerm: term, LeaderCommitIndex: last}
		if err := leader.network.appendRetryingStale(address, commit, new(raft.AppendEntriesResponse)); err != nil {
			t.Fatal(err)
		}
		if removed.IsActiveVoter() || !leader.IsActiveVoter() || !other.IsActiveVoter() {
			t.Errorf("IsActiveVoter: removed voter %t, leader %t, follower %t", removed.IsActiveVoter(), leader.IsActiveVoter(), other.IsActiveVoter())
		}
	})
}

// startWithEndpoints starts three voters that can be removed, and also returns the ID of their leader.
func startWithEndpoints(t *testing.T) (*cluster, map[int32]*linkedNode, int32) {
	c, nodes := newLinked(t, threeVoters...)
	for id, n := range nodes {
		host, port, _ := SplitAddress(nameOf(id) + listenAt)
		n.options = func(o *Options) {
			o.Peers.Tuning, o.Peers.Endpoints = Tuning{}, []metadata.Endpoint{{Name: "C", Host: host, Port: port}}
		}
		n.start(c)
	}
	first := c.leader()
	c.awaitSame(first)
	return c, nodes, first
}

// A voter that missed its removal can learn of an epoch that the only remaining voter could not store before a restart.
func TestOnlyVoterReachesLearnerOfLaterEpoch(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, nodes, first := startWithEndpoints(t)
		defer c.stop()
		leader, learner, other := nodes[first].q, nodes[first%3+1].q, nodes[(first+1)%3+1].q
		info := learner.OwnVoterInfo()
		for _, q := range []*Quorum{learner, other} {
			if err := leader.RemoveVoter(t.Context(), q.identity()); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(3 * time.Second)
		later := leader.raft.CurrentTerm() + 3
		learner.network.call(&raft.AppendEntriesRequest{ProtocolVersion: raft.ProtocolVersionMax, Term: later})
		for range 10 {
			if err := leader.UpdateVoter(t.Context(), info); !errors.Is(err, ErrVoterNotFound) {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		if !leader.Leads() || leader.raft.CurrentTerm() != later || learner.log.NextOffset() != leader.log.NextOffset() {
			t.Errorf("leads: %t in epoch %d, want %d; the learner's log ends at %d of %d",
				leader.Leads(), leader.raft.CurrentTerm(), later, learner.log.NextOffset(), leader.log.NextOffset())
		}
	})
}
