package quorum

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

// A newNode is a node that may have a cluster id, and reports it to other nodes.
type newNode struct {
	host    *memnet.Host
	cluster atomic.Value // string
	f       Bootstrap
}

func newNodes(t *testing.T, ids ...int32) map[int32]*newNode {
	network, nodes := new(memnet.Network), map[int32]*newNode{}
	for _, id := range ids {
		n := &newNode{host: network.AddHost(fmt.Sprintf("node%d", id))}
		n.cluster.Store("")
		n.f = Bootstrap{
			NodeID: id, Voters: votersOf(ids), RequestTimeout: time.Second, Logger: slog.New(slog.DiscardHandler),
			NewID: func() string { return fmt.Sprintf("made by %d", id) },
			Dial:  func(ctx context.Context, address string) (net.Conn, error) { return n.host.Dial(ctx, "tcp", address) },
		}
		t.Cleanup(n.host.Kill)
		nodes[id] = n
	}
	return nodes
}

// listen serves ClusterKey requests.
func (n *newNode) listen(t *testing.T) {
	ln, err := n.host.Listen(t.Context(), "tcp", listenAt)
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			go func() {
				defer nc.Close()
				if frame, err := readFrame(nc); err == nil {
					response := AppendClusterResponse(slices.Clone(frame[4:8]), n.cluster.Load().(string))
					nc.Write(append([]byte{0, 0, 0, byte(len(response))}, response...))
				}
			}()
		}
	}()
}

// agree runs Agree in the background, stores the cluster id and sends the id or the error text.
func (n *newNode) agree(t *testing.T) chan string {
	done := make(chan string, 1)
	go func() {
		id, err := n.f.Agree(t.Context())
		if err != nil {
			id = err.Error()
		} else {
			n.cluster.Store(id)
		}
		done <- id
	}()
	return done
}

// New nodes that name each other form one cluster, in whatever order they start.
func TestBootstrap(t *testing.T) {
	for _, order := range [][]int32{{1, 2, 3}, {3, 2, 1}, {2, 3, 1}} {
		bubble.Test(t, func(t *testing.T) {
			nodes := newNodes(t, 1, 2, 3)
			var outcomes []chan string
			for _, id := range order {
				nodes[id].listen(t)
				outcomes = append(outcomes, nodes[id].agree(t))
				time.Sleep(5 * time.Second)
			}
			for i, outcome := range outcomes {
				if id := <-outcome; id != "made by 1" {
					t.Errorf("%v: node %d has cluster id %q", order, order[i], id)
				}
			}
		})
	}
}

// A new node adopts the id of an existing cluster, even if it has the lowest node id. It generates no id while the
// nodes that know the cluster are offline.
func TestBootstrapJoinsExistingCluster(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes := newNodes(t, 1, 2, 3)
		nodes[1].listen(t) // its disk was replaced
		outcome := nodes[1].agree(t)
		time.Sleep(time.Hour)
		select {
		case id := <-outcome:
			t.Fatalf("node 1 chose the cluster id %q on its own", id)
		default:
		}
		nodes[3].cluster.Store("old")
		nodes[3].listen(t)
		if id := <-outcome; id != "old" {
			t.Errorf("node 1 has cluster id %q", id)
		}
	})
}

func TestBootstrapFails(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes := newNodes(t, 1, 2, 3)
		nodes[2].cluster.Store("a")
		nodes[3].cluster.Store("b")
		nodes[2].listen(t)
		nodes[3].listen(t)
		if id := <-nodes[1].agree(t); !strings.Contains(id, "to cluster a") || !strings.Contains(id, "to cluster b") {
			t.Errorf("between two clusters: %q", id)
		}
	})
	bubble.Test(t, func(t *testing.T) {
		nodes := newNodes(t, 1, 2, 3)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		_, err := nodes[2].f.Agree(ctx)
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "3@node3:9093") {
			t.Errorf("no other voter is running: %v", err)
		}
	})
}

// A voter that accepts the connection but never responds delays the others by at most the request timeout.
func TestBootstrapWithSilentVoter(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		nodes := newNodes(t, 1, 2, 3)
		if _, err := nodes[3].host.Listen(t.Context(), "tcp", listenAt); err != nil {
			t.Fatal(err)
		}
		nodes[2].listen(t)
		began := time.Now()
		if id := <-nodes[1].agree(t); id != "made by 1" || time.Since(began) > 2*time.Second {
			t.Errorf("%q after %v", id, time.Since(began))
		}
	})
}

// A new node warns at once, and again later, when the name of another controller does not resolve.
func TestBootstrapReportsUnresolvedNames(t *testing.T) {
	for _, wait := range []func(context.Context, *Bootstrap) error{
		func(ctx context.Context, f *Bootstrap) error { _, err := f.Agree(ctx); return err },
		func(ctx context.Context, f *Bootstrap) error {
			_, err := f.Discover(ctx, []string{"node2:9093"})
			return err
		},
	} {
		bubble.Test(t, func(t *testing.T) {
			var log lockedLog
			f := newNodes(t, 1)[1].f
			f.Voters, f.Logger = votersOf([]int32{1, 2}), slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
			ctx, cancel := context.WithTimeout(t.Context(), warnInterval*3/2)
			defer cancel()
			if err := wait(ctx, &f); err == nil || !strings.Contains(err.Error(), "no such host") {
				t.Errorf("got %v, want the cause", err)
			}
			if text := log.String(); strings.Count(text, "\n") != 2 || strings.Count(text, "no such host") != 2 {
				t.Errorf("want two warnings with the cause:\n%s", text)
			}
			if text := log.String(); !strings.Contains(text, "add --live") {
				t.Errorf("want the health check that passes during the wait:\n%s", text)
			}
		})
	}
}
