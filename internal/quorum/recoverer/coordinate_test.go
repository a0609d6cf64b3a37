package recoverer

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/quorum/metalog"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
)

func TestRecover(t *testing.T) {
	const execute, paused = `{"execute":true}`, "pause 1 for 2m0s"
	// The first node coordinates. want is a part of the plan or of the error.
	f := func(name, request, want string, nodes []*node, wantEvents ...string) {
		run(t, name, nodes, func(t *testing.T, w *network) {
			result, err := nodes[0].agent.Serve(t.Context(), extension.RecoverKey, []byte(request), false)
			w.wantEvents(wantEvents...)
			if err != nil {
				wantError(t, err, want)
				return
			}
			p := result.(*recoveryplan.Plan)
			if !strings.Contains(summary(p), want) || p.Executed != strings.Contains(strings.Join(wantEvents, ""), "restart") {
				t.Fatalf("got %+v, want %q", p, want)
			}
			for _, id := range p.Restart {
				if n := w.nodes[id]; p.Executed && p.Epoch > 0 && !n.storedSnapshot().Includes(&w.nodes[p.Source].log.Extent) {
					t.Errorf("node %d has stored %+v, want a continuation of the source's log", id, n.storedSnapshot().Extent)
				}
			}
		})
	}
	restored := func(onPause func(*network)) []*node {
		leader := controller(1, older).leads()
		leader.onPause = func() { onPause(leader.network) }
		return []*node{leader, broker(4, newer).stopped()}
	}
	// failing returns a stopped broker whose first request with a field fails.
	failing := func(field string, err error) *node {
		n := broker(4, newer).stopped()
		n.respond = func(body string) (_ any, result error) {
			if strings.Contains(body, field) {
				result, err = err, nil
			}
			return nil, result
		}
		return n
	}
	f("plan only", "{}", "source=4 ", []*node{controller(1, older), broker(4, newer)})
	f("rejected", execute, "the quorum works", []*node{controller(1, older).leads()})
	f("a controller has missed a recovery", execute, "node 2 has no metadata", []*node{controller(1, older).leads(), controller(2, emptyLog)})
	f("no controller", execute, "no controller has responded", []*node{broker(4, older), broker(5, newer)})
	f("lost quorum", execute, "source=4 ", []*node{broker(5, older), controller(1, emptyLog), broker(4, newer)}, "restart 1")
	f("restored quorum", execute, "source=4 ", restored(func(*network) {}), paused, "restart 4", "restart 1")
	f("no longer needed after the pause", execute, "the quorum works", restored(func(w *network) { delete(w.nodes, 4) }), paused, "pause 1 for 0s")
	f("failure after the pause", execute, "cannot fetch the metadata of node 4",
		restored(func(w *network) { w.nodes[4].respond = failing("copy", errHangUp).respond }), paused, "pause 1 for 0s")
	f("quorum stays", `{"execute":true,"from":1}`, "epoch=0 ", []*node{controller(1, recovered).leads(), broker(4, newer).stopped()}, "restart 4")
	f("lost connection", execute, "source=4 ", []*node{controller(1, older), failing("order", errHangUp)}, "restart 4", "restart 1")
	f("rejected order", execute, "repeat the command: node 4: disk full", []*node{controller(1, older), failing("order", errors.New("disk full"))}, "restart 1")
	f("log replaced during the survey", execute, "has changed since the survey", []*node{controller(1, older), broker(4, newer).with(func(n *node) {
		n.respond = func(body string) (any, error) {
			if strings.Contains(body, "copy") {
				n.install(fork)
			}
			return nil, nil
		}
	})})
}

func TestWhenIdle(t *testing.T) {
	n := controller(1, older).leads()
	run(t, "waits for the recovery", []*node{n, broker(4, newer).stopped()}, func(t *testing.T, w *network) {
		n.onPause = func() { n.agent.WhenIdle(func() { w.record("idle") }) }
		must(n.agent.Recover(t.Context(), recoveryplan.Request{Execute: true}, "test"))
		synctest.Wait()
		w.wantEvents("pause 1 for 2m0s", "restart 4", "restart 1", "idle")
	})
}

func TestContinueAlone(t *testing.T) {
	f := func(name string, m mode.Mode, wantOwn, wantBroker3 bool, wantErr string, nodes ...*node) {
		run(t, name, nodes, func(t *testing.T, w *network) {
			nodes[0].options.Mode = m
			order, own, err := nodes[0].agent.ContinueAlone(t.Context(), "--flag", []int32{1, 2, 3})
			wantError(t, err, wantErr)
			if err != nil {
				return
			}
			c := must(metalog.DecodeCopy(order.Snapshot, "c"))
			if own != wantOwn || len(c.Voters) != 1 || c.Voters[0].NodeID != 1 || (c.Image.Broker(3) != nil) != wantBroker3 || c.Image.Broker(5) == nil {
				t.Errorf("got own: %t, the voters %v and the brokers %v", own, c.Voters, c.Image.Brokers())
			}
		})
	}
	f("last node", mode.Voter, true, false, "", controller(1, older))
	f("standalone", mode.Standalone, true, true, "", controller(1, older))
	f("a former voter has more", mode.Voter, false, true, "", controller(1, older), controller(3, newer))
	f("working quorum", mode.Voter, false, false, "--flag would split the cluster", controller(1, older), controller(2, newer).leads())
	f("two branches", mode.Voter, false, false, "different metadata", controller(1, fork), broker(4, newer))
}

func TestAcceptLoss(t *testing.T) {
	f := func(name string, other *node, wantEvents ...string) {
		n := broker(4, newer).stopped()
		run(t, name, []*node{n, other}, func(t *testing.T, w *network) {
			ctx, cancel := context.WithTimeout(t.Context(), 3*retryBackoff+time.Millisecond)
			defer cancel()
			n.agent.AcceptLoss(ctx)
			w.wantEvents(wantEvents...)
			if accepted := len(wantEvents) > 0; HasOrder(n.options) != accepted || (ctx.Err() == nil) != accepted {
				t.Errorf("got an Order: %t and %v, want retries until there is one", HasOrder(n.options), ctx.Err())
			}
		})
	}
	f("after a recovery", controller(1, recovered).leads(), "restart 4")
	f("no leader", controller(1, recovered))
	f("epochs not raised", controller(1, idleFork).leads())
}
