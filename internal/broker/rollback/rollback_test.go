package rollback

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/quorum/suspension"
	"github.com/gregor-kafka/gregor/internal/support/problem"
)

func TestDescribeRewind(t *testing.T) {
	f := func(r ownership.Rollback, wantProblems, wantCommands int, parts ...string) {
		t.Helper()
		list := describeRollback(r, metadata.NewImage("c"), defaults())
		text := strings.Join(problem.Lines(list), "\n")
		if len(list) != wantProblems || strings.Count(text, "gregor configs set") != wantCommands {
			t.Errorf("got %q, want %d problems with %d commands", text, wantProblems, wantCommands)
		}
		for _, part := range parts {
			if !strings.Contains(text, part) {
				t.Errorf("got %q, want it to contain %q", text, part)
			}
		}
	}
	forever := ownership.Retention{Configs: config.UnlimitedRetention()}
	many := map[string]ownership.Retention{}
	for i := range 21 {
		many[fmt.Sprint("t", i)] = forever
	}
	f(ownership.Rollback{}, 0, 0)
	f(ownership.Rollback{RecoveryEpoch: 1}, 1, 0, "gregor cluster recover")
	f(ownership.Rollback{Shortened: map[string]ownership.Retention{"a": forever}}, 1, 1, "topic:a retention.ms=-1; to give them up")
	f(ownership.Rollback{Shortened: map[string]ownership.Retention{"a": {Configs: config.Retention{"cleanup.policy": "compact"}}}}, 1, 1, "topic:a cleanup.policy=;", "which was compact")
	f(ownership.Rollback{RecoveryEpoch: 1, Shortened: many}, 2, 20, "topics: 21")
}

func TestSkipProducerIDs(t *testing.T) {
	f := func(name string, lostNext int64, wantRequests int, prepare func(*node)) {
		run(t, name, func(t *testing.T, n *node) {
			prepare(n)
			n.lose(producerIDs(lostNext))
			n.start()
			time.Sleep(time.Minute)
			n.stop()
			if n.requests != wantRequests {
				t.Errorf("got %d requests, want %d", n.requests, wantRequests)
			}
		})
	}
	f("until a block is unused", 3000, 4, func(*node) {})
	f("retries", 3000, 6, func(n *node) { n.failures = 2 })
	f("at the limit", skippedProducerIDsMax, 1, func(n *node) { n.nextID = skippedProducerIDsMax })
	f("above the limit", skippedProducerIDsMax+1, 0, func(*node) {})
	f("not registered", 3000, 0, func(n *node) { n.commit(1, &metadata.UnregisterBrokerRecord{BrokerID: 1}) })
	run(t, "no IDs were lost", func(t *testing.T, n *node) {
		n.lose(topicConfig("topic-1", "retention.ms", "5"))
		n.start()
		if !n.Current().NeedsRecovery() || n.requests != 0 {
			t.Errorf("got %+v and %d requests, want a pending recovery and no request", n.Current(), n.requests)
		}
	})
}

func TestUnusedProducerIDs(t *testing.T) {
	f := func(name string, lost, stopped bool, seconds, want int64) {
		run(t, name, func(t *testing.T, n *node) {
			if lost {
				n.lose()
			}
			n.start()
			n.stopped.Store(stopped)
			n.nextID = 5000
			u := UnusedProducerIDs{Tracker: &n.Tracker, Controller: n, Replicas: n, Now: func() time.Time { return time.Unix(seconds, 0) }}
			first, count, err := u.AllocateProducerIDs(t.Context(), 1, 0)
			if first != want || count != 1000 || err != nil {
				t.Errorf("got %d IDs from %d (%v), want 1000 from %d", count, first, err, want)
			}
			n.failures = 1
			if _, _, err = u.AllocateProducerIDs(t.Context(), 1, 0); !errors.Is(err, errNoController) {
				t.Errorf("got %v, want the controller's error", err)
			}
		})
	}
	f("current metadata", false, false, 6, 5000)
	f("lost metadata", true, false, 6, 7<<40+5000)
	f("stopped replica", false, true, 6, 7<<40+5000)
	f("highest range", true, true, 1<<22-1, 1<<62+5000)
	f("lowest range", true, true, 1<<22, 1<<40+5000)
}

func TestTrackerBeforeStart(t *testing.T) {
	var tr Tracker
	if tr.Current().Pending() || tr.Problems() != nil || tr.Concerns(hold.AnyTopic) || tr.RetentionWentBack("a") || tr.Report() != nil {
		t.Error("a Tracker that has not started reports a loss")
	}
}

func TestStoppedReplicaHoldsItsTopic(t *testing.T) {
	run(t, "the last settings are unknown", func(t *testing.T, n *node) {
		n.start()
		n.stopped.Store(true)
		if r := n.Report(); r == nil || r.Topics != "" || !n.Concerns("topic-2") {
			t.Errorf("got the report %+v, want one for all topics", r)
		}
	})
	run(t, "no setting is lost", func(t *testing.T, n *node) {
		n.start()
		n.Record(&metadata.Delta{After: n.Image(), ProducerIDs: true})
		n.stopped.Store(true)
		if r := n.Report(); r == nil || r.Topics != "!,!topic-1" || !n.Concerns("topic-1") || !n.Concerns(hold.AnyTopic) || n.Concerns("topic-2") {
			t.Errorf("got the report %+v, want one for topic-1", r)
		}
	})
}

func TestReportsOfOtherBrokers(t *testing.T) {
	f := func(name string, b metadata.RegisterBrokerRecord, wantSuspended bool, wantProblems int) {
		run(t, name, func(t *testing.T, n *node) {
			n.start()
			n.commit(1, &b)
			n.commit(1, suspension.Changes(n.img, n.img.Broker(b.BrokerID), suspension.NewReport("topic-1"), true)...)
			n.LoadReports(n.img)
			if n.Concerns(hold.AnyTopic) != wantSuspended || n.RetentionWentBack("topic-1") != wantSuspended || len(n.Problems()) != wantProblems {
				t.Errorf("got suspended: %t with %v, want %t with %d problems", n.Concerns(hold.AnyTopic), n.Problems(), wantSuspended, wantProblems)
			}
			if n.RetentionWentBack("topic-2") || n.Report() != nil {
				t.Error("the report covers another topic, or counts as this broker's own")
			}
		})
	}
	f("running", metadata.RegisterBrokerRecord{BrokerID: 3}, true, 0)
	f("fenced", metadata.RegisterBrokerRecord{BrokerID: 3, Fenced: true}, true, 1)
	f("this broker", metadata.RegisterBrokerRecord{BrokerID: 1, Fenced: true}, false, 0)
}
