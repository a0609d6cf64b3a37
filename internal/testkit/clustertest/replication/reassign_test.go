package replication

import (
	"context"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// directoriesOf returns the directories of a topic's only partition on a node, including those that await deletion.
func directoriesOf(t *testing.T, n *cluster.Node, topic string) (names []string) {
	t.Helper()
	entries, err := n.Disk.ReadDir("/data")
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if of, _ := filepath.Match(topic+"-0*", e.Name()); of {
			names = append(names, e.Name())
		}
	}
	return names
}

// A partition is moved across all nodes under load. No record is lost, duplicated or reordered. New replicas copy the
// log and removed replicas delete it, whichever node receives the request.
func TestReassignUnderLoad(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 4, "min.insync.replicas=2", "log.segment.delete.delay.ms=1000")
		c.CreateTopic("t", 1, 2)
		stopProducer := c.ProduceInBackground("t")
		for round, to := range [][]int32{{3, 4}, {4, 1}, {2, 3, 1}, {2, 4}, {1, 2}} {
			time.Sleep(time.Second)
			via := int32(round%4 + 1)
			c.Must(c.Reassign(via, "t", to))
			c.AwaitReassigned(via, 20*time.Second)
			time.Sleep(5 * time.Second)
			for node := 1; node <= 4; node++ {
				if got := c.FirstPartition(node, "t").Replicas; !slices.Equal(got, to) {
					t.Errorf("round %d: node %d knows the replicas %v, want %v", round, node, got, to)
				}
				if dirs := directoriesOf(t, c.Node(node), "t"); (len(dirs) > 0) != slices.Contains(to, int32(node)) {
					t.Errorf("round %d: node %d has the directories %v, replicas are %v", round, node, dirs, to)
				}
			}
		}
		want := stopProducer()
		if len(want) < 1000 {
			t.Errorf("only %d records were written", len(want))
		}
		c.WantValues("t", want...)
		for _, node := range []int32{1, 2} {
			if got := c.LogEnd("t", node); got != int64(len(want)) {
				t.Errorf("the log on %d ends at %d, want %d", node, got, len(want))
			}
		}
	})
}

// A reassignment to a dead node can be cancelled, and another one completes when that node returns. A node that was
// down when its replica was removed deletes the replica after its restart.
func TestReassignBesideFailures(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 4, "log.segment.delete.delay.ms=1000")
		c.CreateTopic("t", 1, 2)
		stopProducer := c.ProduceInBackground("t")
		time.Sleep(time.Second)
		c.Node(4).Kill()
		original := c.FirstPartition(1, "t").Replicas
		c.Must(c.Reassign(1, "t", []int32{2, 4}))
		time.Sleep(20 * time.Second)
		if got := c.FirstPartition(1, "t").Replicas; !slices.Equal(got, []int32{2, 4, 1}) {
			t.Errorf("replicas are %v", got)
		}
		if err := c.Reassign(2, "t", nil); err != nil {
			t.Error(err)
		}
		time.Sleep(time.Second)
		if got := c.FirstPartition(1, "t").Replicas; !slices.Equal(got, original) {
			t.Errorf("after the cancellation: replicas are %v, want %v", got, original)
		}
		if err := c.Reassign(2, "t", []int32{4, 1}); err != nil {
			t.Error(err)
		}
		c.Node(4).Start()
		c.AwaitReassigned(3, time.Minute)
		c.Node(1).Kill()
		c.AwaitISR(3, "t", 1, time.Minute)
		if err := c.Reassign(2, "t", []int32{3, 4}); err != nil {
			t.Error(err)
		}
		c.AwaitReassigned(3, time.Minute)
		c.Node(1).Start()
		time.Sleep(10 * time.Second)
		if dirs := directoriesOf(t, c.Node(1), "t"); slices.Contains(dirs, "t-0") {
			t.Errorf("node 1 has the directories %v", dirs)
		}
		c.WantValues("t", stopProducer()...)
	})
}

// A drain of a node that is down is interrupted, and gregor cluster finish completes it.
func TestDrainOfDeadNodeIsFinished(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.ThreeVoters+" replica.fetch.max.bytes=1100", 1, 2, 3)
		c.CreateFilled(1, 3)
		c.Kill(3)
		time.Sleep(15 * time.Second)
		interrupted, cancel := context.WithTimeout(c.Context(), 5*time.Second)
		defer cancel()
		plan, err := c.Operator(1).PlanDrain(c.Context(), 3)
		c.Must(err)
		if c.Operator(1).Reassign(interrupted, plan, admin.ReassignOptions{Throttle: 100}) == nil {
			t.Fatal("3 KB were moved within 5 s at 100 bytes a second")
		}
		c.Must(c.Operator(1).FinishReassignments(c.Context(), admin.ReassignOptions{}))
		time.Sleep(time.Second)
		c.Want("replicas", c.FirstPartition(1, "t").Replicas, "[1 2]")
		c.Want("batches on the new replica", len(c.Batches(2, harness.T0)), 3)
		c.Want("the throttle", c.DescribeConfig(1, 9092, kmsg.ConfigResourceTypeTopic, "t", "leader.replication.throttled.replicas"), "")
	})
}
