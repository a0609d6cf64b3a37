package recoverer

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/config/mode"
)

func TestMayElect(t *testing.T) {
	f := func(name string, want bool, nodes ...*node) {
		t.Helper()
		if got := surveyOf(nodes...).mayElect(); got != want {
			t.Errorf("%s: got %t, want %t", name, got, want)
		}
	}
	voters := func(ids ...int32) *node { return controller(1, older).with(func(n *node) { n.Voters = ids }) }
	f("majority", true, controller(1, older), controller(2, older))
	f("minority", false, controller(1, older), broker(4, older))
	f("half", false, voters(1, 2, 3, 4), controller(2, older).with(func(n *node) { n.Voters = nil }))
	f("only voter", false, voters(1))
	f("empty disk", false, controller(1, older), controller(2, emptyLog))
	f("stopped voter", false, controller(1, older), controller(2, older).stopped())
	f("leader", false, controller(1, older).leads(), controller(2, older))
	f("leader that has not responded", true, broker(4, older).follows(1))
}

func TestAddToSurvey(t *testing.T) {
	viaBroker, viaController := &Peer{}, &Peer{Controller: true}
	f := func(name string, known, added Report, err error, wantKept, wantMissing bool) {
		t.Helper()
		s := &survey{reports: []*Report{&known}}
		s.add(*added.via, &added, err)
		if (s.report(added.ID) == &added) != wantKept || (len(s.missing) > 0) != wantMissing || s.restarting != errors.Is(err, errRestarting) {
			t.Errorf("%s: got %+v, want the report kept: %t, the node missing: %t", name, s, wantKept, wantMissing)
		}
		if s.report(known.ID) == nil {
			t.Errorf("%s: the known node is gone", name)
		}
	}
	of := func(id int32, cluster, history string) Report {
		return broker(id, older).with(func(n *node) { n.ClusterID, n.History, n.via = cluster, history, viaBroker }).Report
	}
	f("same history", of(4, "c", "h"), of(5, "c", "h"), nil, true, false)
	f("new node", of(4, "c", "h"), of(5, "", ""), nil, true, false)
	f("new coordinator", of(4, "", ""), of(5, "c", "h"), nil, true, false)
	f("other cluster", of(4, "c", "h"), of(5, "d", "h"), nil, false, true)
	f("other history", of(4, "c", "h"), of(5, "c", "i"), nil, false, true)
	f("failure", of(4, "c", "h"), of(5, "", ""), errHangUp, false, true)
	f("restarting", of(4, "c", "h"), of(5, "", ""), errRestarting, false, true)
	at := func(n *node, via *Peer) Report { return n.with(func(n *node) { n.via = via }).Report }
	f("controller listener preferred", at(controller(3, older), viaBroker), at(controller(3, older), viaController), nil, true, false)
	f("broker listener twice", at(controller(3, older), viaBroker), at(controller(3, older), viaBroker), nil, false, false)
	f("controller listener twice", at(controller(3, older), viaController), at(controller(3, older), viaController), nil, false, false)
	f("the coordinator", at(controller(3, older), nil), at(controller(3, older), viaController), nil, false, false)
	f("no longer a controller", at(broker(3, older), viaBroker), at(broker(3, older), viaController), nil, false, false)
}

func TestCopySource(t *testing.T) {
	f := func(name string, leader int32, via, leaderVia *Peer, want string) {
		t.Helper()
		n := broker(4, older).follows(leader).with(func(n *node) { n.via = via })
		s := surveyOf(controller(1, older).leads().with(func(n *node) { n.via = leaderVia }), n)
		if got := s.copySource(&n.Report); got.Address != want {
			t.Errorf("%s: got %+v, want %s", name, got, want)
		}
	}
	own, leaders := &Peer{Address: "own"}, &Peer{Address: "leader's", Controller: true}
	f("no leader", -1, own, leaders, "own")
	f("follower", 1, own, leaders, "leader's")
	f("leader surveyed as a broker", 1, own, &Peer{Address: "broker:1"}, "controller:1")
	f("controller listener", 1, &Peer{Address: "own", Controller: true}, leaders, "own")
}

func TestSurvey(t *testing.T) {
	f := func(name, want string, wantTime time.Duration, prepare func(*node), nodes ...*node) {
		run(t, name, nodes, func(t *testing.T, w *network) {
			prepare(nodes[0])
			began := time.Now()
			s, got := must(nodes[0].agent.survey(t.Context())), ""
			for _, r := range s.reports {
				got += fmt.Sprintf("%d%s ", r.ID, map[bool]string{true: "+key"}[r.key != ""])
			}
			for _, m := range s.missing {
				got += fmt.Sprintf("(%d)", m.ID)
			}
			if got != want || time.Since(began) != wantTime {
				t.Errorf("got %q after %v, want %q after %v; missing nodes are in parentheses", got, time.Since(began), want, wantTime)
			}
		})
	}
	asIs := func(*node) {}
	f("minority", "3+key 4 (1)(2)(5)", 0, asIs, broker(4, older), controller(3, older))
	f("majority without a leader", "1+key 2+key (3)(4)(5)", electionTime, asIs, controller(1, older), controller(2, older))
	f("standalone", "1+key ", 0, func(n *node) { n.options.Mode = mode.Standalone }, controller(1, older), broker(4, newer))
	f("former voter that is only a broker", "1+key 3 (2)(4)(5)", electionTime, asIs, controller(1, older), broker(3, older))
	f("unknown inter-broker listener", "1+key 4 (2)(3)(5)", 0, func(n *node) { n.agent.listeners.Broker = "" }, controller(1, older), broker(4, newer))
	f("node that has sent a notice", "1+key 9 (2)(3)(4)(5)", 0, func(n *node) {
		n.agent.notices.add(notice{From: Peer{ID: 9, Address: "broker:9"}})
	}, controller(1, older), broker(9, newer))
	f("restarting node", "1+key (2)(3)(4)(5)", electionTime, func(n *node) {
		wantError(t, new(Order).Store(n.network.nodes[4].options), "")
	}, controller(1, older), broker(4, newer))
}
