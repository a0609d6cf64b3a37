package clients

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
)

const (
	leaderRate   = "leader.replication.throttled.rate"
	followerRate = "follower.replication.throttled.rate"
	leaderList   = "leader.replication.throttled.replicas"
	followerList = "follower.replication.throttled.replicas"
)

// configs runs the arguments of gregor configs set or gregor configs delete.
func (f *fixture) configs(format string, args ...any) {
	f.Helper()
	words := strings.Fields(fmt.Sprintf(format, args...))
	r, set, err := admin.CutConfigResource(words[1:])
	f.must(err)
	var deleted []string
	if words[0] == "delete" {
		set, deleted = nil, set
	}
	edits, err := admin.ParseConfigEdits(set, deleted)
	f.must(err)
	plan, err := f.admin.PlanConfigs(f.Context(), r, edits, false)
	f.must(err)
	f.must(f.admin.AlterConfigs(f.Context(), plan))
}

// throttles returns the values that brokers and topics set themselves, by "RESOURCE KEY".
func (f *fixture) throttles() map[string]string {
	f.Helper()
	list, err := f.admin.PreviewFinishReassignments(f.Context())
	f.must(err)
	values := map[string]string{}
	for _, change := range list {
		values[change.Resource] = *change.Old
	}
	return values
}

// A slowMove adds a second replica to a topic, which takes about a minute at 100 bytes per second.
type slowMove struct {
	plan     *admin.AlterPlan
	from, to int32
	notices  []string // valid after wait
	wait     func() error
}

func (f *fixture) planSlowMove(topic string) *slowMove {
	f.Helper()
	f.createTopic(topic, 1, 1)
	f.produce(topic, 8, 1000)
	plan, err := f.admin.PlanAlterTopics(f.Context(), admin.AlterOptions{Replicas: 2}, topic)
	f.must(err)
	return &slowMove{plan: plan, from: plan.Moves[0].From[0], to: plan.Moves[0].Added()[0]}
}

// start returns when the move is running.
func (m *slowMove) start(ctx context.Context, f *fixture, rate uint64) {
	done := make(chan error, 1)
	m.wait = func() error { return <-done }
	o := admin.ReassignOptions{Throttle: rate, Notice: func(text string) { m.notices = append(m.notices, text) }}
	go func() { done <- errorOf(f.admin.AlterTopics(ctx, m.plan, o)) }()
	time.Sleep(3 * time.Second) // virtual time
}

func (m *slowMove) said(f *fixture, text string) {
	f.Helper()
	if all := strings.Join(m.notices, "\n"); !strings.Contains(all, text) {
		f.Errorf("the notices lack %q:\n%s", text, all)
	}
}

// awaitCleanup waits for as long as the controller leaves a temporary throttle in place.
func awaitCleanup() { time.Sleep(15 * time.Second) }

func withSlowCluster(t *testing.T, nodes int, test func(*fixture)) {
	withCluster(t, nodes, "replica.fetch.max.bytes=1100", test)
}

func TestThrottleRestoresStandingValues(t *testing.T) {
	withSlowCluster(t, 3, func(f *fixture) {
		m := f.planSlowMove("t")
		bystander := 6 - m.from - m.to
		f.configs("set cluster %s=9000", leaderRate)
		f.configs("set broker:%d %s=7000", m.to, followerRate)
		f.configs("set broker:%d %s=8000", bystander, followerRate)
		f.configs("set topic:t %s=* %s=5:1", followerList, leaderList)
		before := f.throttles()

		f.must(f.admin.PlanAlterThrottle(f.Context(), m.plan, 100))
		text := render.AlterPlan(m.plan)
		f.equal(strings.Contains(text, followerRate+" is 100 during the moves, and 7000 afterwards"), true)
		f.equal(strings.Contains(text, leaderRate+" is 100 during the moves, and not set afterwards"), true)
		f.equal(f.throttles(), before)

		m.start(f.Context(), f, 100)
		during := f.throttles()
		f.equal(during[fmt.Sprintf("broker:%d %s", m.to, followerRate)], "100")
		f.equal(during[fmt.Sprintf("broker:%d %s", bystander, followerRate)], "8000")
		f.equal(during["topic:t "+followerList], "*")
		f.equal(during["topic:t "+leaderList], fmt.Sprintf("5:1,0:%d", m.from))
		f.must(m.wait())
		f.equal(f.throttles(), before)
		m.said(f, followerRate+" is 7000 again")
	})
}

func TestThrottleKeepsChangesDuringTheMove(t *testing.T) {
	withSlowCluster(t, 2, func(f *fixture) {
		m := f.planSlowMove("t")
		m.start(f.Context(), f, 100)
		f.configs("set broker:%d %s=500", m.to, followerRate)
		f.configs("set topic:t %s+=7:1", followerList)
		f.must(m.wait())
		f.equal(f.throttles(), map[string]string{fmt.Sprintf("broker:%d %s", m.to, followerRate): "500", "topic:t " + followerList: "7:1"})
		m.said(f, "was changed during the moves, and stays 500")
	})
}

func TestThrottleAfterInterruption(t *testing.T) {
	withSlowCluster(t, 2, func(f *fixture) {
		m, next := f.planSlowMove("t"), f.planSlowMove("u")
		f.configs("set broker:%d %s=7000", m.to, followerRate)
		ctx, interrupt := context.WithCancel(f.Context())
		m.start(ctx, f, 100)
		interrupt()
		f.fails(m.wait(), context.Canceled, "")
		key := fmt.Sprintf("broker:%d %s", m.to, followerRate)
		f.equal(f.throttles()[key], "100")

		next.start(f.Context(), f, 200)
		f.must(next.wait())
		next.said(f, key+" stays 100: running moves use it")

		f.must(f.admin.AwaitReassignments(f.Context(), admin.ReassignOptions{}))
		m.said(f, "the cluster restores the earlier configs by itself")
		awaitCleanup()
		f.equal(f.throttles(), map[string]string{key: "7000"})
	})
}

func TestThrottleOfTwoMovesAtOnce(t *testing.T) {
	withSlowCluster(t, 2, func(f *fixture) {
		first, second := f.planSlowMove("t"), f.planSlowMove("u")
		f.produce("u", 30, 1000)
		f.configs("set broker:%d %s=150", first.to, followerRate)
		before := f.throttles()
		first.start(f.Context(), f, 100)
		second.start(f.Context(), f, 200)
		f.must(first.wait())
		f.equal(f.throttles()[fmt.Sprintf("broker:%d %s", second.from, leaderRate)], "100") // the second move is still limited
		f.must(second.wait())
		awaitCleanup()
		f.equal(f.throttles(), before)
	})
}

func TestThrottleIsRestoredIfNoMoveStarts(t *testing.T) {
	withSlowCluster(t, 2, func(f *fixture) {
		m := f.planSlowMove("t")
		f.configs("set broker:%d %s=7000", m.to, followerRate)
		before := f.throttles()
		m.plan.Moves[0].To = append(slices.Clone(m.plan.Moves[0].To), 9) // no such broker
		m.start(f.Context(), f, 100)
		f.fails(m.wait(), nil, "INVALID_REPLICA_ASSIGNMENT")
		f.equal(f.throttles(), before)
	})
}

func TestThrottleIsRestoredAfterCancel(t *testing.T) {
	withSlowCluster(t, 2, func(f *fixture) {
		m := f.planSlowMove("t")
		f.configs("set broker:%d %s=7000", m.to, followerRate)
		before := f.throttles()
		m.start(f.Context(), f, 100)
		var cancel kadm.AlterPartitionAssignmentsReq
		cancel.CancelAssign("t", 0)
		f.must(errorOf(kadm.NewClient(f.kafka()).AlterPartitionAssignments(f.Context(), cancel)))
		_ = m.wait() // only the configs matter here
		f.equal(f.describeTopic("t").ReplicationFactor, 1)
		f.equal(f.throttles(), before)
	})
}

func TestThrottleOfBrokerThatGoesDown(t *testing.T) {
	withSlowCluster(t, 3, func(f *fixture) {
		f.createTopic("t", 1, 2)
		f.produce("t", 30, 1000)
		plan, err := f.admin.PlanAlterTopics(f.Context(), admin.AlterOptions{Replicas: 3}, "t")
		f.must(err)
		m, follower := &slowMove{plan: plan, to: plan.Moves[0].Added()[0]}, plan.Moves[0].From[1]
		f.configs("set broker:%d %s=7000", m.to, followerRate)
		f.configs("set broker:%d %s=8000", follower, followerRate)
		before := f.throttles()
		m.start(f.Context(), f, 500)
		f.cluster.Node(int(follower)).Kill()
		f.must(m.wait())
		m.said(f, "could not be restored yet")
		awaitCleanup()
		f.cluster.Node(int(follower)).Start()
		awaitCleanup()
		f.equal(f.throttles(), before)
	})
}

// The throttle lasts as long as the move, also under a new controller. What the operator has set meanwhile stays.
func TestThrottleEndsWithoutItsCommand(t *testing.T) {
	withSlowCluster(t, 3, func(f *fixture) {
		m := f.planSlowMove("t")
		f.produce("t", 20, 1000)
		f.configs("set topic:t %s=5:1", leaderList)
		ctx, interrupt := context.WithCancel(f.Context())
		m.start(ctx, f, 100)
		interrupt()
		f.fails(m.wait(), context.Canceled, "")
		f.configs("set topic:t %s+=7:1", followerList)
		f.configs("set broker:%d %s=100", m.from, followerRate) // the command's value, but now the operator's
		for id := 1; id <= 3; id++ {
			f.cluster.Node(id).Stop()
			f.cluster.Node(id).Start()
			awaitCleanup()
		}
		f.equal(f.throttles()[fmt.Sprintf("broker:%d %s", m.to, followerRate)], "100")
		f.must(f.admin.AwaitReassignments(f.Context(), admin.ReassignOptions{}))
		awaitCleanup()
		f.equal(f.throttles(), map[string]string{
			"topic:t " + leaderList: "5:1", "topic:t " + followerList: "7:1", fmt.Sprintf("broker:%d %s", m.from, followerRate): "100",
		})
	})
}

// A command that starts while the throttle of an interrupted one is still set must not make that permanent.
func TestThrottleOfEarlierCommandIsNotRestored(t *testing.T) {
	withSlowCluster(t, 2, func(f *fixture) {
		m, next := f.planSlowMove("t"), f.planSlowMove("u")
		ctx, interrupt := context.WithCancel(f.Context())
		m.start(ctx, f, 100)
		interrupt()
		f.fails(m.wait(), context.Canceled, "")
		f.must(f.admin.AwaitReassignments(f.Context(), admin.ReassignOptions{}))
		next.start(f.Context(), f, 200)
		f.must(next.wait())
		awaitCleanup()
		f.equal(f.throttles(), map[string]string{})
	})
}

func TestThrottleOfMoreReplicasThanAConfigHolds(t *testing.T) {
	withSlowCluster(t, 2, func(f *fixture) {
		plan := f.planSlowMove("t").plan
		for move := plan.Moves[0]; len(plan.Moves) < 6000; {
			move.Partition.Partition++
			plan.Moves = append(plan.Moves, move)
		}
		f.must(f.admin.PlanAlterThrottle(f.Context(), plan, 100))
		list := plan.Throttles[len(plan.Throttles)-1]
		f.equal(list.Key+"="+list.Value, leaderList+"=*")
		f.configs("set topic:t %s+=%s", list.Key, list.Value)
		f.equal(len(f.throttles()), 1)
	})
}

func TestRepeatedCommandReplacesItsThrottle(t *testing.T) {
	withSlowCluster(t, 2, func(f *fixture) {
		m := f.planSlowMove("t")
		f.configs("set broker:%d %s=7000", m.to, followerRate)
		ctx, interrupt := context.WithCancel(f.Context())
		m.start(ctx, f, 10)
		interrupt()
		f.fails(m.wait(), context.Canceled, "")

		m.start(f.Context(), f, 200)
		key := fmt.Sprintf("broker:%d %s", m.to, followerRate)
		f.equal(f.throttles()[key], "200")
		f.must(m.wait())
		awaitCleanup()
		f.equal(f.throttles(), map[string]string{key: "7000"})
	})
}

func TestCancelledMoveFailsItsCommand(t *testing.T) {
	withSlowCluster(t, 2, func(f *fixture) {
		m := f.planSlowMove("t")
		m.start(f.Context(), f, 100)
		cancellation, err := f.admin.PlanCancellation(f.Context())
		f.must(err)
		f.must(f.admin.CancelReassignments(f.Context(), cancellation))
		if err := m.wait(); err == nil || !strings.Contains(err.Error(), "1 of 1 moves were cancelled or replaced") {
			f.Errorf("got %v", err)
		}
	})
}
