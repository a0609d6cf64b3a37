package quorum

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestRemovedVoterDoesNotCountAsFollowing(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, nodes := newLinked(t, threeVoters...)
		defer c.stop()
		for id, n := range nodes {
			host, port, _ := SplitAddress(nameOf(id) + listenAt)
			n.options = func(o *Options) {
				o.Peers.Tuning, o.Peers.Endpoints = Tuning{}, []metadata.Endpoint{{Name: "C", Host: host, Port: port}}
			}
			n.start(c)
		}
		first := c.leader()
		c.awaitSame(first)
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
