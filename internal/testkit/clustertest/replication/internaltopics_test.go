package replication

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// useCoordinators makes node 1 create both internal topics, and waits until it knows them.
func useCoordinators(c *harness.TestCluster) {
	c.Helper()
	for kind, name := range []string{topic.ConsumerOffsets, topic.TransactionState} {
		req := &kmsg.FindCoordinatorRequest{CoordinatorType: int8(kind), CoordinatorKeys: []string{"x"}}
		if _, err := c.ClientOf(1).Broker(1).RetriableRequest(c.Context(), req); err != nil {
			c.Fatal(err)
		}
		c.AwaitTopic(name, 1)
	}
}

// Internal topics that are first used during a rolling restart get a replica on the broker that is down.
func TestInternalTopicsCountFencedBrokers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.SmallInternalTopics)
		c.Node(3).Stop()
		c.AwaitFenced(1, 3, true, time.Minute)
		useCoordinators(c)
		for _, name := range []string{topic.ConsumerOffsets, topic.TransactionState} {
			if got := c.FirstPartition(1, name).Replicas; len(got) != 3 {
				t.Errorf("%s has the replicas %v, want three", name, got)
			}
		}
	})
}

// After a third broker has joined, transactions continue while a broker is down.
func TestInternalTopicsFollowTheCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 2, harness.SmallInternalTopics)
		useCoordinators(c)
		third := c.AddBroker()
		c.AwaitISR(1, topic.ConsumerOffsets, 3, 10*time.Second)
		c.AwaitISR(1, topic.TransactionState, 3, 10*time.Second)
		third.Stop()
		if _, _, err := c.FastClient(kgo.TransactionalID("x")).ProducerID(t.Context()); err != nil {
			t.Error(err)
		}
	})
}

// A replication factor that the operator has set is kept: health warns about it without failing, and drain lowers only
// the other internal topic's.
func TestInternalTopicsInClusterCommands(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.SmallInternalTopics, "offsets.topic.replication.factor=2")
		useCoordinators(c)
		time.Sleep(5 * time.Second)
		c.WantHealth(1, true, "in sync\nwarning: __consumer_offsets has a replication factor of 2, and 3 brokers allow 3")
		client := c.Operator(1)
		if _, err := client.PlanDrain(t.Context(), 2, 3); !regexp.MustCompile("__consumer_offsets-0 has 2 replicas.*add a broker first").MatchString(fmt.Sprint(err)) {
			t.Errorf("draining two of three brokers: got %v", err)
		}
		if h, err := client.Health(t.Context()); err != nil || len(h.Warnings) != 1 {
			t.Errorf("got %+v and %v, want exactly one warning", h, err)
		}
		plan, err := client.PlanDrain(t.Context(), 3)
		c.Must(err)
		if text := render.ReassignmentPlan(plan); !strings.Contains(text, "internal topics lose replicas") {
			t.Errorf("the plan does not warn about the internal topics:\n%s", text)
		}
		c.Must(client.Reassign(t.Context(), plan, admin.ReassignOptions{}))
		time.Sleep(5 * time.Second)
		if got := c.FirstPartition(1, topic.TransactionState).Replicas; len(got) != 2 {
			t.Errorf("after the drain, __transaction_state has the replicas %v", got)
		}
	})
}

// A cordon is in effect at the controller when the response to IncrementalAlterConfigs arrives, and so is its removal.
func TestCordonIsInEffectAtOnce(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		controller := c.ActiveController(1)
		other := controller%3 + 1
		c.CreateFlushed("t", controller)
		c.Link(int(other), int(controller)).SetDelay(func() time.Duration { return 50 * time.Millisecond })
		admin := kadm.NewClient(c.FastClient())
		cordon := func(op kadm.IncrementalOp, want error) {
			t.Helper()
			results, err := admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Op: op, Name: "cordoned.log.dirs", Value: new("/data")}}, other)
			if err != nil || results[0].Err != nil {
				t.Fatal(results, err)
			}
			if err := c.Reassign(controller, "t", []int32{other}); !errors.Is(err, want) {
				t.Errorf("reassignment after operation %d: got %v, want %v", op, err, want)
			}
		}
		for range 10 { // an early response races with the broker's heartbeat, and does not always win
			cordon(kadm.SetConfig, kerr.InvalidReplicaAssignment)
			cordon(kadm.DeleteConfig, nil)
			c.Must(c.Reassign(controller, "t", []int32{controller}))
			time.Sleep(5 * time.Second)
		}
	})
}
