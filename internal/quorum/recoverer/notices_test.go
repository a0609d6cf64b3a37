package recoverer

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/problem"
)

func TestReceiveNotices(t *testing.T) {
	n := controller(1, emptyLog)
	receive := func(id int32, cluster, text string, size int) error {
		_, err := n.agent.receive(notice{ClusterID: cluster, From: Peer{ID: id}, Problems: []string{text}}, size, false)
		return err
	}
	run(t, "validity", []*node{n}, func(t *testing.T, _ *network) {
		f := func(when string, wantProblems int, wantAhead bool) {
			t.Helper()
			if got := n.agent.NodeProblems(); len(got) != wantProblems || n.agent.RollbackReported() != wantAhead {
				t.Errorf("%s: got %v, want %d problems and a node ahead: %t", when, got, wantProblems, wantAhead)
			}
		}
		wantError(t, receive(4, "d", "stopped until a recovery", 1), "another cluster")
		wantError(t, receive(4, "c", "stopped until a recovery", noticeSizeMax+1), "too long")
		wantError(t, receive(5, "c", "slow disk", noticeSizeMax), "")
		f("with another problem", 1, false)
		wantError(t, receive(4, "c", "stopped until a recovery: why", 1), "")
		time.Sleep(noticeLifetime)
		f("at the end of the lifetime", 2, true)
		time.Sleep(time.Nanosecond)
		f("afterwards", 0, false)
	})
	run(t, "limit", []*node{n}, func(t *testing.T, _ *network) {
		for id := range int32(noticesMax) {
			n.agent.notices.byNode[id] = notice{Problems: []string{"first"}, received: time.Now()}
		}
		wantError(t, receive(noticesMax, "c", "one too many", 1), "")
		wantError(t, receive(0, "c", "second", 1), "")
		if got := n.agent.NodeProblems(); len(got) != noticesMax || got[0].Text != "second" {
			t.Errorf("got %d problems, starting with %v, want %d and the newer notice", len(got), got[0], noticesMax)
		}
	})
}

func TestAnnounce(t *testing.T) {
	first, second, sender := controller(1, emptyLog), controller(2, emptyLog), broker(4, emptyLog)
	first.Peers = []Peer{{Address: "controller:2", Controller: true}}
	var requests atomic.Int32
	first.respond = func(string) (any, error) {
		requests.Add(1)
		return nil, nil
	}
	run(t, "while there are problems", []*node{first, second, sender}, func(t *testing.T, _ *network) {
		var problems atomic.Pointer[[]problem.Problem]
		problems.Store(new([]problem.Problem))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go sender.agent.Announce(ctx, Peer{ID: 4}, []string{"controller:1"}, func() []problem.Problem { return *problems.Load() })
		time.Sleep(noticeInterval / 2)
		f := func(name string, wantRequests int32, wantDetails bool, list ...problem.Problem) {
			t.Helper()
			problems.Store(&list)
			time.Sleep(2 * noticeInterval)
			got := second.agent.NodeProblems() // the sender has its address from the first controller
			if n := requests.Swap(0); n != wantRequests || len(got) != len(list) || len(got) > 0 && (got[0].Detail != nil) != wantDetails {
				t.Errorf("%s: got %d requests and %v, want %d requests and details: %t", name, n, got, wantRequests, wantDetails)
			}
		}
		ofSize := func(size int) problem.Problem {
			return problem.DiskFull.New(strings.Repeat("x", size+1-len(problem.DiskFull.New("x", "y").String())), "y")
		}
		f("healthy", 0, false)
		f("longest problem with details", 2, true, ofSize(noticeSizeMax/3))
		f("longer problem", 2, false, ofSize(noticeSizeMax/3+1))
		f("healthy again", 1, false)
	})
}
