package replication

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func TestSelfRepairReplacesAbsentBroker(t *testing.T) {
	harness.WithRepair(t, 1, 3, harness.SlowRepair+" gregor.self.repair.max.moves=1", func(c *harness.RepairCluster) {
		c.Fill([]int32{1, 2}, []int32{2, 1}, []int32{1, 3})
		c.Kill(2)
		awaitNote(c, "broker 2 is absent: its replicas are re-created in")
		stays(c, 8*time.Second)
		s := c.AwaitMoves()
		began := time.Now()
		c.Want("status", []any{s.Plan.Cause, s.Plan.Total, s.Plan.TotalBytes, len(s.Moves)}, []any{"re-creating the replicas of absent broker 2", 2, 21400, 1})
		c.Want("throttles", c.Throttles(), []string{"3 rate=1000", "t replicas=0:3"})
		c.AwaitReplicas("[[1 3] [3 1] [1 3]]")
		if took := time.Since(began); took < 18*time.Second {
			c.Errorf("21,400 bytes were copied in %v at 1,000 bytes a second", took)
		}
		c.Want("throttles", c.Throttles(), []string{})
		c.Want("log end offset of the new replica", c.LogEnd("t", 3), 10)
		if _, metrics := c.Get(1, "/metrics"); !strings.Contains(metrics, "\ngregor_self_repair_completed_moves_total 2\n") {
			c.Error("the metrics do not count two moves")
		}

		c.Set("bytes.per.second", "0")
		c.Start(2) // it returns without replicas, and gets its share
		c.AwaitIdle("two replicas on broker 2", func() bool { return count(c, 2) == 2 })
	})
}

func TestSelfRepairKeepsRacks(t *testing.T) {
	harness.WithRepair(t, 1, 1, "broker.rack=a", func(c *harness.RepairCluster) {
		for id, rack := range map[int]string{2: "b", 3: "a", 4: "b"} {
			c.Configure(append(slices.Clone(c.Brokers), "broker.rack="+rack), id)
		}
		c.Start(2, 3, 4)
		time.Sleep(3 * time.Second)
		c.Fill([]int32{1, 2}, []int32{1, 2}, []int32{1, 4})
		c.Kill(2)
		c.AwaitReplicas("[[1 4] [1 4] [1 4]]")
	})
}

// Only the controllers have the keys. The active one fails in the middle of the plan.
func TestSelfRepairSurvivesFailover(t *testing.T) {
	harness.WithRepair(t, 3, 6, harness.ControllerOnly+harness.SlowRepair+" gregor.self.repair.max.moves=1", func(c *harness.RepairCluster) {
		c.Fill([]int32{4, 5}, []int32{4, 5}, []int32{4, 5})
		c.Kill(5)
		before := c.AwaitStatus("one finished move", func(s *selfrepair.Status) bool { return s.Plan != nil && s.Plan.Done == 1 })
		c.Kill(int(c.ActiveController(4)))
		after := c.AwaitStatus("two finished moves", func(s *selfrepair.Status) bool { return s.Plan != nil && s.Plan.Done == 2 })
		c.Want("plan", []any{after.Plan.Started, after.Plan.Total}, []any{before.Plan.Started, 3})
		c.AwaitReplicas("[[4 6] [4 6] [4 6]]")
		c.Want("throttles", c.Throttles(), []string{})
	})
}

func TestSelfRepairCancel(t *testing.T) {
	harness.WithRepair(t, 1, 3, harness.StuckRepair, func(c *harness.RepairCluster) {
		c.Use(3) // through a broker that forwards
		c.Fill([]int32{2, 1})
		c.Kill(2)
		stopped := func(cancelled int) {
			c.Helper()
			time.Sleep(2 * time.Second)
			s := c.Status()
			c.Want("after the cancel", []any{len(c.Replicas()[0]), c.Throttles(), s.Plan == nil, len(s.Cancelled)}, []any{2, []string{}, true, cancelled})
			stays(c, 15*time.Second)
		}
		resume := func() {
			c.Helper()
			resumed, err := c.Admin.ResumeRepair(c.Context())
			c.Must(err)
			c.Want("resumed", resumed.Causes, "[re-creating the replicas of absent broker 2]")
			c.AwaitMoves()
		}
		c.AwaitMoves()
		cancelled, err := c.Admin.CancelRepair(c.Context())
		c.Must(err)
		c.Want("cancelled", cancelled.Causes, "[re-creating the replicas of absent broker 2]")
		stopped(1)
		c.Want("replicas, in their old order", c.Replicas(), "[[2 1]]")

		resume()
		c.Must(c.Reassign(1, "t", nil)) // as kafka-reassign-partitions --cancel does
		stopped(1)

		resume()
		c.Set("enable", "false")
		stopped(0)
		_, stored := clusterConfigs(c)[selfrepair.StateKey]
		c.Want("the state is stored", stored, false)
	})
}

// Broker 2 catches up without a throttle, so it is in sync long before the new replica.
func TestSelfRepairAbsentBrokerReturns(t *testing.T) {
	harness.WithRepair(t, 1, 3, harness.StuckRepair+" gregor.self.repair.max.moves=1", func(c *harness.RepairCluster) {
		c.Fill([]int32{1, 2}, []int32{2, 1})
		c.Kill(2)
		c.AwaitMoves()
		for range 10 {
			c.WantCode("Produce", c.ProduceBatch(1, 0), nil)
		}
		c.Start(2)
		c.AwaitReplicas("[[1 2] [2 1]]")
		c.Want("throttles", c.Throttles(), []string{})
		stays(c, 15*time.Second)
	})
}

func TestSelfRepairTargetFails(t *testing.T) {
	for name, fail := range map[string]func(*harness.RepairCluster, int){
		"dies":     func(c *harness.RepairCluster, id int) { c.Kill(id) },
		"fills up": func(c *harness.RepairCluster, id int) { c.Used[id].Store(harness.DiskSize * 9 / 10) },
	} {
		t.Run(name, func(t *testing.T) {
			harness.WithRepair(t, 1, 5, harness.StuckRepair, func(c *harness.RepairCluster) {
				c.Fill([]int32{1, 2})
				c.Kill(2)
				first := c.AwaitMoves().Moves[0].To
				fail(c, int(first))
				second := c.AwaitStatus("another target", func(s *selfrepair.Status) bool { return len(s.Moves) == 1 && s.Moves[0].To != first }).Moves[0].To
				c.Set("bytes.per.second", "0")
				c.AwaitReplicas(fmt.Sprintf("[[1 %d]]", second))
				c.Want("throttles", c.Throttles(), []string{})
			})
		})
	}
}

func TestSelfRepairBlocked(t *testing.T) {
	harness.WithRepair(t, 1, 2, "", func(c *harness.RepairCluster) {
		c.Fill([]int32{1, 2})
		c.CreateFlushed("u", 2)
		c.Kill(2)
		awaitNote(c, "no broker can take the replicas of t-0 from absent broker 2")
		awaitNote(c, "there is no leader to copy u-0 from")
		c.Want("warnings", strings.Count(c.Node(1).Logged(), "self-repair is blocked"), 2)
		c.AddBroker()
		c.AwaitStatus("a new replica", func(s *selfrepair.Status) bool { return fmt.Sprint(c.Replicas(), len(s.Blocked)) == "[[1 3]] 1" })
	})
}

func TestSelfRepairTopicDeleted(t *testing.T) {
	harness.WithRepair(t, 1, 3, harness.StuckRepair+" gregor.self.repair.max.moves=1", func(c *harness.RepairCluster) {
		c.Fill([]int32{1, 2}, []int32{1, 2})
		c.Kill(2)
		c.AwaitMoves()
		harness.Request[kmsg.Response](c.TestCluster, 1, 9092, 4, &kmsg.DeleteTopicsRequest{TopicNames: []string{"t"}, TimeoutMillis: 5000})
		c.Fill([]int32{1})
		c.AwaitReplicas("[[1]]")
		c.Want("throttles and cancellations", []any{c.Throttles(), c.Status().Cancelled}, "[[] []]")
	})
}

func TestSelfRepairMostBrokersAbsent(t *testing.T) {
	harness.WithRepair(t, 1, 5, "", func(c *harness.RepairCluster) {
		c.Fill([]int32{1, 3}, []int32{1, 4}, []int32{1, 5})
		c.Kill(3, 4, 5)
		awaitNote(c, "most brokers are absent (brokers 3, 4, 5)")
		stays(c, 20*time.Second)
		c.Start(3) // the others get the full time from now on
		stays(c, 8*time.Second)
		c.Start(4)
		c.Set("absence.ms", "3600000") // an unregistered broker is not waited for
		c.WantCode("UnregisterBroker", harness.Request[*kmsg.UnregisterBrokerResponse](c.TestCluster, 1, 9092, 0, &kmsg.UnregisterBrokerRequest{BrokerID: 5}).ErrorCode, nil)
		c.AwaitReplicas("[[1 3] [1 4] [1 2]]")
	})
}

func TestSelfRepairAfterClusterRestart(t *testing.T) {
	harness.WithRepair(t, 1, 3, "", func(c *harness.RepairCluster) {
		c.Fill([]int32{1, 2})
		c.Stop(2, 3, 1)
		time.Sleep(24 * time.Hour)
		c.Start(1, 3)
		stays(c, 6*time.Second)
		c.Start(2)
		stays(c, 20*time.Second)
	})
}

func TestSelfRepairYieldsToOperator(t *testing.T) {
	harness.WithRepair(t, 1, 4, harness.SlowRepair, func(c *harness.RepairCluster) {
		c.Fill([]int32{1, 4}, []int32{1, 2})
		setRate := func(rate string) {
			c.WantCode("the rate", c.AlterConfig(3, 9092, kmsg.ConfigResourceTypeBroker, "3", "follower.replication.throttled.rate", rate), nil)
		}
		setRate("1")
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "follower.replication.throttled.replicas", "0:3")
		c.Must(c.Reassign(1, "t", []int32{1, 3}))
		c.Kill(2)
		awaitNote(c, "an operator's reassignment of 1 partition")
		stays(c, 20*time.Second)
		c.Must(c.Reassign(1, "t", nil))
		c.AwaitMoves()
		c.Want("throttles", c.Throttles(), []string{"3 rate=1", "t replicas=0:3,1:3"})

		c.WantCode("setting the state", c.AlterConfig(1, 9092, kmsg.ConfigResourceTypeBroker, "", selfrepair.StateKey, "{}"), kerr.InvalidRequest)
		replace := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "min.insync.replicas", Value: new("1")}},
		}}}
		c.WantCode("AlterConfigs", harness.Request[*kmsg.AlterConfigsResponse](c.TestCluster, 1, 9092, 2, replace).Resources[0].ErrorCode, nil)
		c.Want("moves after AlterConfigs", len(c.Status().Moves), 1)

		setRate("1000")
		c.AwaitReplicas("[[1 4] [1 3]]")
		c.Want("throttles", c.Throttles(), []string{"3 rate=1000", "t replicas=0:3"})
	})
}

func TestSelfRepairFillsNewBroker(t *testing.T) {
	harness.WithRepair(t, 1, 2, "", func(c *harness.RepairCluster) {
		c.Fill(slices.Repeat([][]int32{{1, 2}, {2, 1}}, 3)...)
		c.AddBroker()
		awaitNote(c, "broker 3 is new")
		c.AwaitIdle("four replicas on each broker", func() bool { return count(c, 1) == 4 && count(c, 3) == 4 })
		if !slices.ContainsFunc(c.Replicas(), func(ids []int32) bool { return ids[0] == 3 }) {
			c.Errorf("broker 3 is no preferred leader: %v", c.Replicas())
		}

		plan, err := c.Admin.PlanDrain(c.Context(), 3) // a drained broker is not new
		c.Must(err)
		c.Must(c.Admin.Reassign(c.Context(), plan, admin.ReassignOptions{}))
		c.Want("replicas of broker 3", count(c, 3), 0)
		stays(c, 25*time.Second)
	})
}

func TestSelfRepairRelievesDisk(t *testing.T) {
	harness.WithRepair(t, 1, 2, "gregor.self.repair.disk.percent=50", func(c *harness.RepairCluster) {
		c.Fill(slices.Repeat([][]int32{{1}}, 8)...) // about 1% of a disk each
		c.Used[1].Store(harness.DiskSize * 43 / 100)
		c.Used[2].Store(harness.DiskSize * 51 / 100)
		awaitNote(c, "a disk of brokers 1, 2 is more than 50% full")
		stays(c, 15*time.Second)
		c.Used[2].Store(0)
		c.AwaitIdle("45% on broker 1", func() bool { return count(c, 1) == 1 })
		stays(c, 25*time.Second)
	})
}

// While broker 3 is out of sync, the move from broker 2 to broker 4 must not complete, although Kafka's rules would let it.
func TestSelfRepairKeepsInSyncCopies(t *testing.T) {
	f := func(name, want string, end func(*harness.RepairCluster)) {
		t.Run(name, func(t *testing.T) {
			harness.WithRepair(t, 1, 4, harness.SlowRepair, func(c *harness.RepairCluster) {
				c.Fill([]int32{1, 2, 3})
				c.Used[2].Store(harness.DiskSize * 9 / 10)
				c.Want("move", c.AwaitMoves().Moves[0].From, 2)
				c.Set("absence.ms", "3600000")
				c.Kill(3)
				awaitNote(c, "t-0 keeps its replica on broker 2 while it is out of sync on broker 3")
				stays(c, 5*time.Second)
				c.Want("ISR", len(c.FirstPartition(1, "t").ISR), 3)
				end(c)
				c.AwaitReplicas(want)
			})
		})
	}
	f("it returns", "[[1 4 3]]", func(c *harness.RepairCluster) { c.Start(3) })
	f("it is gone", "[[1 4 2]]", func(c *harness.RepairCluster) { c.Set("absence.ms", "1000") })
	f("the plan is cancelled", "[[1 4 2]]", func(c *harness.RepairCluster) {
		_, err := c.Admin.CancelRepair(c.Context())
		c.Must(err)
	})
}

// With a second replica, the partition would need two in sync, and reject writes until the copy is complete.
func TestSelfRepairKeepsPartitionsWritable(t *testing.T) {
	harness.WithRepair(t, 1, 2, "min.insync.replicas=2", func(c *harness.RepairCluster) {
		c.Fill([]int32{1})
		c.Used[1].Store(harness.DiskSize * 9 / 10)
		awaitNote(c, "no replica can move")
		c.Want("replicas", c.Replicas(), "[[1]]")
	})
}

func TestSelfRepairInternalTopics(t *testing.T) {
	harness.WithRepair(t, 1, 3, "offsets.topic.num.partitions=2", func(c *harness.RepairCluster) {
		c.Fill([]int32{1})
		harness.Request[kmsg.Response](c.TestCluster, 1, 9092, 3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		c.AwaitISR(1, topic.ConsumerOffsets, 3, time.Minute)
		c.Kill(2)
		c.AddBroker()
		c.AwaitIdle("the offsets on brokers 1, 3 and 4", func() bool {
			partitions := c.Image().Topic(topic.ConsumerOffsets).Partitions
			return fmt.Sprint(slices.Sorted(slices.Values(slices.Concat(partitions[0].ISR, partitions[1].ISR)))) == "[1 1 3 3 4 4]"
		})
		c.Want("manual settings", clusterConfigs(c)["gregor.internal.topics.manual"], "")
	})
}

// An absent broker interrupts the plan for a new one, even if that plan is moving its only partition.
// A rebalance continues the move that is running.
func TestSelfRepairUrgentWorkComesFirst(t *testing.T) {
	harness.WithRepair(t, 1, 3, harness.StuckRepair, func(c *harness.RepairCluster) {
		c.Fill([]int32{1, 2}, []int32{1, 2}, []int32{1, 3})
		c.AddBroker()
		c.Want("reason", c.AwaitMoves().Plan.Reason, selfrepair.NewBroker)
		plan, err := c.Admin.PlanRebalance(c.Context())
		c.Must(err)
		c.Want("the rebalance fills broker 4", plan.Changes[3].After.Replicas > 0, true)
		c.Kill(3)
		c.AwaitStatus("only the move from broker 3", func(s *selfrepair.Status) bool { return len(s.Moves) == 1 && s.Moves[0].From == 3 })
		overview, err := c.Admin.DescribeCluster(c.Context())
		c.Must(err)
		c.Want("overview", overview.Repair.Plan.Cause, "re-creating the replicas of absent broker 3")
	})
}
