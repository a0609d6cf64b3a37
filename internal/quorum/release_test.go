package quorum

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// The Facts that a running controller of each release sends.
const (
	factsOf03 = ``
	factsOf05 = `{"address":"node3:9093","started":true,"hasLeader":true}`
	factsOf06 = `{"address":"node3:9093","addresses":["node3:9093"],"started":true,"hasLeader":true}`
)

// respondWith makes a node's host respond like a controller that has metadata and accepts every Hello.
func (n *linkedNode) respondWith(t *testing.T, facts string) {
	ln, err := n.host.Listen(t.Context(), "tcp", listenAt)
	if err != nil {
		t.Fatal(err)
	}
	respond := func(nc net.Conn) {
		defer nc.Close()
		frame, err := readFrame(nc)
		if err != nil {
			return
		}
		response := slices.Clone(frame[4:8]) // the correlation ID
		if binary.BigEndian.Uint16(frame) == IdentityKey {
			response = AppendIdentityResponse(response, n.id, true, nameOf(n.id)+listenAt)
		} else {
			response = AppendHelloResponse(response, nil)
		}
		response = append(response, facts...)
		nc.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(response))), response...))
	}
	go func() {
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			go respond(nc)
		}
	}()
}

func saysTooOld(err error) bool {
	failure, ok := errors.AsType[*problem.Failure](err)
	return ok && failure.Code == problem.ReleaseTooOld && strings.Contains(err.Error(), "before 0.6")
}

func TestStartupRejectsOldCluster(t *testing.T) {
	f := func(second, third string, rejected bool) {
		t.Helper()
		bubble.Test(t, func(t *testing.T) {
			_, nodes := newLinked(t, 1, 2, 3)
			nodes[2].respondWith(t, second)
			nodes[3].respondWith(t, third)
			o := options(nodes[1].fs, nodes[1].dir)
			o.NodeID = 1
			o.Peers = &Peers{
				Voters: votersOf([]int32{1, 2, 3}), DirectoryID: directoryOf(1), Tuning: quickTuning,
				Dial: func(ctx context.Context, address string) (net.Conn, error) {
					return nodes[1].host.Dial(ctx, "tcp", address)
				},
			}
			q, err := Read(o)
			if err != nil {
				t.Fatal(err)
			}
			defer q.Close()
			err = q.Admit(t.Context(), "")
			if saysTooOld(err) != rejected || !rejected && err != nil {
				t.Errorf("beside %q and %q: got %v, want a rejection: %t", second, third, err, rejected)
			}
		})
	}
	f(factsOf03, factsOf03, true)
	f(factsOf05, factsOf05, true)
	f(factsOf06, factsOf06, false)
	f(`{}`, `{}`, false) // they have not read their logs yet
	f(`{}`, factsOf05, true)
	f(factsOf06, factsOf05, false) // only one node was left behind

	ofAnotherCluster := `{"claim":{"cluster":"other"},"address":"node3:9093"}`
	f(`{}`, ofAnotherCluster, false)
}

func TestHandshakeRejectsOldVoter(t *testing.T) {
	for text, rejected := range map[string]bool{factsOf03: true, factsOf05: true, factsOf06: false} {
		bubble.Test(t, func(t *testing.T) {
			c, nodes := newLinked(t, 1, 2, 3)
			defer c.stop()
			nodes[3].respondWith(t, text)
			nodes[1].start(c)
			q := nodes[1].q
			nc, err := q.dial(t.Context(), 3)
			if err == nil {
				nc.Close()
			}
			if saysTooOld(err) != rejected || !rejected && err != nil {
				t.Errorf("dialing %q: got %v, want a rejection: %t", text, err, rejected)
			}
			facts, _ := parseFacts([]byte(text))
			err = q.CheckHello(Hello{ClusterID: q.opts.ClusterID, From: Identity{NodeID: 3}, To: q.identity(), Facts: facts})
			if saysTooOld(err) != rejected || !rejected && err != nil {
				t.Errorf("a Hello with %q: got %v, want a rejection: %t", text, err, rejected)
			}
			reported := slices.ContainsFunc(q.HistoryProblems(), func(p problem.Problem) bool { return p.Code == problem.ReleaseTooOld })
			if reported != rejected {
				t.Errorf("%q: got the problems %v", text, q.HistoryProblems())
			}
		})
	}
}
