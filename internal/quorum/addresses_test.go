package quorum

import (
	"errors"
	"testing"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// The leader stores a voter's new address only if the voter responds there.
func TestKAFKA20661(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, nodes := newLinked(t, threeVoters...)
		defer c.stop()
		endpointAt := func(host string) []metadata.Endpoint { return []metadata.Endpoint{{Name: "C", Host: host, Port: 9093}} }
		for id, n := range nodes {
			n.options = func(o *Options) {
				o.Peers.Endpoints = endpointAt(nameOf(id))
				o.Peers.Discovered = true // so the addresses in the log count
			}
			n.start(c)
		}
		first := c.leader()
		c.awaitSame(first)
		leader, moved := nodes[first].q, nodes[first%3+1]
		f := func(host string, want error, wantHost string) {
			t.Helper()
			info := moved.q.OwnVoterInfo()
			info.Endpoints = endpointAt(host)
			err := leader.UpdateVoter(t.Context(), info)
			stored, _ := leader.VoterInfo(moved.id)
			if !errors.Is(err, want) || stored.Address() != wantHost+listenAt {
				t.Errorf("%s: got %v, and the log has %s", host, err, stored.Address())
			}
		}
		f("nowhere", ErrVotersNotReady, nameOf(moved.id))
		f(nameOf(first), ErrVotersNotReady, nameOf(moved.id))
		c.network.SetName("renamed", moved.host)
		f("renamed", nil, "renamed")
	})
}
