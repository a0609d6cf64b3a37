package clustertest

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
	"github.com/gregor-kafka/gregor/internal/topic"
)

func TestSelfRepairReplacesAbsentBroker(t *testing.T) {
	withRepair(t, 1, 3, slowRepair+" gregor.self.repair.max.moves=1", func(c *repairCluster) {
		c.fill([]int32{1, 2}, []int32{2, 1}, []int32{1, 3})
		c.Kill(2)
		c.awaitNote("broker 2 is absent: its replicas are re-created in")
		c.stays(8 * time.Second)
		s := c.awaitMoves()
		began := time.Now()
		c.want("status", []any{s.Plan.Cause, s.Plan.Total, s.Plan.TotalBytes, len(s.Moves)}, []any{"re-creating the replicas of absent broker 2", 2, 21400, 1})
		c.want("throttles", c.throttles(), []string{"3 rate=1000", "t replicas=0:3"})
		c.awaitReplicas("[[1 3] [3 1] [1 3]]")
		if took := time.Since(began); took < 18*time.Second {
			c.Errorf("21,400 bytes were copied in %v at 1,000 bytes a second", took)
		}
		c.want("throttles", c.throttles(), []string{})
		c.want("log end offset of the new replica", c.logEnd("t", 3), 10)
		if _, metrics := c.Get(1, "/metrics"); !strings.Contains(metrics, "\ngregor_self_repair_completed_moves_total 2\n") {
			c.Error("the metrics do not count two moves")
		}

		c.set("bytes.per.second", "0")
		c.Start(2) // it returns without replicas, and gets its share
		c.awaitIdle("two replicas on broker 2", func() bool { return c.count(2) == 2 })
	})
}

func TestSelfRepairKeepsRacks(t *testing.T) {
	withRepair(t, 1, 1, "broker.rack=a", func(c *repairCluster) {
		for id, rack := range map[int]string{2: "b", 3: "a", 4: "b"} {
			c.Configure(append(slices.Clone(c.brokers), "broker.rack="+rack), id)
		}
		c.Start(2, 3, 4)
		time.Sleep(3 * time.Second)
		c.fill([]int32{1, 2}, []int32{1, 2}, []int32{1, 4})
		c.Kill(2)
		c.awaitReplicas("[[1 4] [1 4] [1 4]]")
	})
}

// Only the controllers have the keys. The active one fails in the middle of the plan.
func TestSelfRepairSurvivesFailover(t *testing.T) {
	withRepair(t, 3, 6, controllerOnly+slowRepair+" gregor.self.repair.max.moves=1", func(c *repairCluster) {
		c.fill([]int32{4, 5}, []int32{4, 5}, []int32{4, 5})
		c.Kill(5)
		before := c.await("one finished move", func(s *selfrepair.Status) bool { return s.Plan != nil && s.Plan.Done == 1 })
		c.Kill(int(c.activeController(4)))
		after := c.await("two finished moves", func(s *selfrepair.Status) bool { return s.Plan != nil && s.Plan.Done == 2 })
		c.want("plan", []any{after.Plan.Started, after.Plan.Total}, []any{before.Plan.Started, 3})
		c.awaitReplicas("[[4 6] [4 6] [4 6]]")
		c.want("throttles", c.throttles(), []string{})
	})
}

func TestSelfRepairCancel(t *testing.T) {
	withRepair(t, 1, 3, stuckRepair, func(c *repairCluster) {
		c.connect(3) // through a broker that forwards
		c.fill([]int32{2, 1})
		c.Kill(2)
		stopped := func(cancelled int) {
			c.Helper()
			time.Sleep(2 * time.Second)
			s := c.status()
			c.want("after the cancel", []any{len(c.replicas()[0]), c.throttles(), s.Plan == nil, len(s.Cancelled)}, []any{2, []string{}, true, cancelled})
			c.stays(15 * time.Second)
		}
		resume := func() {
			c.Helper()
			resumed, err := c.admin.ResumeRepair(c.Context())
			c.Must(err)
			c.want("resumed", resumed.Causes, "[re-creating the replicas of absent broker 2]")
			c.awaitMoves()
		}
		c.awaitMoves()
		cancelled, err := c.admin.CancelRepair(c.Context())
		c.Must(err)
		c.want("cancelled", cancelled.Causes, "[re-creating the replicas of absent broker 2]")
		stopped(1)
		c.want("replicas, in their old order", c.replicas(), "[[2 1]]")

		resume()
		c.Must(c.reassign(1, "t", nil)) // as kafka-reassign-partitions --cancel does
		stopped(1)

		resume()
		c.set("enable", "false")
		stopped(0)
		_, stored := c.clusterConfigs()[selfrepair.StateKey]
		c.want("the state is stored", stored, false)
	})
}

// Broker 2 catches up without a throttle, so it is in sync long before the new replica.
func TestSelfRepairAbsentBrokerReturns(t *testing.T) {
	withRepair(t, 1, 3, stuckRepair+" gregor.self.repair.max.moves=1", func(c *repairCluster) {
		c.fill([]int32{1, 2}, []int32{2, 1})
		c.Kill(2)
		c.awaitMoves()
		for range 10 {
			c.wantCode("Produce", c.produceBatch(1, 0), nil)
		}
		c.Start(2)
		c.awaitReplicas("[[1 2] [2 1]]")
		c.want("throttles", c.throttles(), []string{})
		c.stays(15 * time.Second)
	})
}

func TestSelfRepairTargetFails(t *testing.T) {
	for name, fail := range map[string]func(*repairCluster, int){
		"dies":     func(c *repairCluster, id int) { c.Kill(id) },
		"fills up": func(c *repairCluster, id int) { c.used[id].Store(diskSize * 9 / 10) },
	} {
		t.Run(name, func(t *testing.T) {
			withRepair(t, 1, 5, stuckRepair, func(c *repairCluster) {
				c.fill([]int32{1, 2})
				c.Kill(2)
				first := c.awaitMoves().Moves[0].To
				fail(c, int(first))
				second := c.await("another target", func(s *selfrepair.Status) bool { return len(s.Moves) == 1 && s.Moves[0].To != first }).Moves[0].To
				c.set("bytes.per.second", "0")
				c.awaitReplicas(fmt.Sprintf("[[1 %d]]", second))
				c.want("throttles", c.throttles(), []string{})
			})
		})
	}
}

func TestSelfRepairBlocked(t *testing.T) {
	withRepair(t, 1, 2, "", func(c *repairCluster) {
		c.fill([]int32{1, 2})
		c.createFlushed("u", 2)
		c.Kill(2)
		c.awaitNote("no broker can take the replicas of t-0 from absent broker 2")
		c.awaitNote("there is no leader to copy u-0 from")
		c.want("warnings", strings.Count(c.Node(1).Logged(), "self-repair is blocked"), 2)
		c.addBroker()
		c.await("a new replica", func(s *selfrepair.Status) bool { return fmt.Sprint(c.replicas(), len(s.Blocked)) == "[[1 3]] 1" })
	})
}

func TestSelfRepairTopicDeleted(t *testing.T) {
	withRepair(t, 1, 3, stuckRepair+" gregor.self.repair.max.moves=1", func(c *repairCluster) {
		c.fill([]int32{1, 2}, []int32{1, 2})
		c.Kill(2)
		c.awaitMoves()
		request[kmsg.Response](c.testCluster, 1, 9092, 4, &kmsg.DeleteTopicsRequest{TopicNames: []string{"t"}, TimeoutMillis: 5000})
		c.fill([]int32{1})
		c.awaitReplicas("[[1]]")
		c.want("throttles and cancellations", []any{c.throttles(), c.status().Cancelled}, "[[] []]")
	})
}

func TestSelfRepairMostBrokersAbsent(t *testing.T) {
	withRepair(t, 1, 5, "", func(c *repairCluster) {
		c.fill([]int32{1, 3}, []int32{1, 4}, []int32{1, 5})
		c.Kill(3, 4, 5)
		c.awaitNote("most brokers are absent (brokers 3, 4, 5)")
		c.stays(20 * time.Second)
		c.Start(3) // the others get the full time from now on
		c.stays(8 * time.Second)
		c.Start(4)
		c.set("absence.ms", "3600000") // an unregistered broker is not waited for
		c.wantCode("UnregisterBroker", request[*kmsg.UnregisterBrokerResponse](c.testCluster, 1, 9092, 0, &kmsg.UnregisterBrokerRequest{BrokerID: 5}).ErrorCode, nil)
		c.awaitReplicas("[[1 3] [1 4] [1 2]]")
	})
}

func TestSelfRepairAfterClusterRestart(t *testing.T) {
	withRepair(t, 1, 3, "", func(c *repairCluster) {
		c.fill([]int32{1, 2})
		c.Stop(2, 3, 1)
		time.Sleep(24 * time.Hour)
		c.Start(1, 3)
		c.stays(6 * time.Second)
		c.Start(2)
		c.stays(20 * time.Second)
	})
}

func TestSelfRepairYieldsToOperator(t *testing.T) {
	withRepair(t, 1, 4, slowRepair, func(c *repairCluster) {
		c.fill([]int32{1, 4}, []int32{1, 2})
		setRate := func(rate string) {
			c.wantCode("the rate", c.alterConfig(3, 9092, kmsg.ConfigResourceTypeBroker, "3", "follower.replication.throttled.rate", rate), nil)
		}
		setRate("1")
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "follower.replication.throttled.replicas", "0:3")
		c.Must(c.reassign(1, "t", []int32{1, 3}))
		c.Kill(2)
		c.awaitNote("an operator's reassignment of 1 partition")
		c.stays(20 * time.Second)
		c.Must(c.reassign(1, "t", nil))
		c.awaitMoves()
		c.want("throttles", c.throttles(), []string{"3 rate=1", "t replicas=0:3,1:3"})

		c.wantCode("setting the state", c.alterConfig(1, 9092, kmsg.ConfigResourceTypeBroker, "", selfrepair.StateKey, "{}"), kerr.InvalidRequest)
		replace := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeBroker, Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: "min.insync.replicas", Value: new("1")}},
		}}}
		c.wantCode("AlterConfigs", request[*kmsg.AlterConfigsResponse](c.testCluster, 1, 9092, 2, replace).Resources[0].ErrorCode, nil)
		c.want("moves after AlterConfigs", len(c.status().Moves), 1)

		setRate("1000")
		c.awaitReplicas("[[1 4] [1 3]]")
		c.want("throttles", c.throttles(), []string{"3 rate=1000", "t replicas=0:3"})
	})
}

func TestSelfRepairFillsNewBroker(t *testing.T) {
	withRepair(t, 1, 2, "", func(c *repairCluster) {
		c.fill(slices.Repeat([][]int32{{1, 2}, {2, 1}}, 3)...)
		c.addBroker()
		c.awaitNote("broker 3 is new")
		c.awaitIdle("four replicas on each broker", func() bool { return c.count(1) == 4 && c.count(3) == 4 })
		if !slices.ContainsFunc(c.replicas(), func(ids []int32) bool { return ids[0] == 3 }) {
			c.Errorf("broker 3 is no preferred leader: %v", c.replicas())
		}

		plan, err := c.admin.PlanDrain(c.Context(), 3) // a drained broker is not new
		c.Must(err)
		c.Must(c.admin.Reassign(c.Context(), plan, admin.ReassignOptions{}))
		c.want("replicas of broker 3", c.count(3), 0)
		c.stays(25 * time.Second)
	})
}

func TestSelfRepairRelievesDisk(t *testing.T) {
	withRepair(t, 1, 2, "gregor.self.repair.disk.percent=50", func(c *repairCluster) {
		c.fill(slices.Repeat([][]int32{{1}}, 8)...) // about 1% of a disk each
		c.used[1].Store(diskSize * 43 / 100)
		c.used[2].Store(diskSize * 51 / 100)
		c.awaitNote("a disk of brokers 1, 2 is more than 50% full")
		c.stays(15 * time.Second)
		c.used[2].Store(0)
		c.awaitIdle("45% on broker 1", func() bool { return c.count(1) == 1 })
		c.stays(25 * time.Second)
	})
}

// While broker 3 is out of sync, the move from broker 2 to broker 4 must not complete, although Kafka's rules would let it.
func TestSelfRepairKeepsInSyncCopies(t *testing.T) {
	f := func(name, want string, end func(*repairCluster)) {
		t.Run(name, func(t *testing.T) {
			withRepair(t, 1, 4, slowRepair, func(c *repairCluster) {
				c.fill([]int32{1, 2, 3})
				c.used[2].Store(diskSize * 9 / 10)
				c.want("move", c.awaitMoves().Moves[0].From, 2)
				c.set("absence.ms", "3600000")
				c.Kill(3)
				c.awaitNote("t-0 keeps its replica on broker 2 while it is out of sync on broker 3")
				c.stays(5 * time.Second)
				c.want("ISR", len(c.partition(1, "t").ISR), 3)
				end(c)
				c.awaitReplicas(want)
			})
		})
	}
	f("it returns", "[[1 4 3]]", func(c *repairCluster) { c.Start(3) })
	f("it is gone", "[[1 4 2]]", func(c *repairCluster) { c.set("absence.ms", "1000") })
	f("the plan is cancelled", "[[1 4 2]]", func(c *repairCluster) {
		_, err := c.admin.CancelRepair(c.Context())
		c.Must(err)
	})
}

// With a second replica, the partition would need two in sync, and reject writes until the copy is complete.
func TestSelfRepairKeepsPartitionsWritable(t *testing.T) {
	withRepair(t, 1, 2, "min.insync.replicas=2", func(c *repairCluster) {
		c.fill([]int32{1})
		c.used[1].Store(diskSize * 9 / 10)
		c.awaitNote("no replica can move")
		c.want("replicas", c.replicas(), "[[1]]")
	})
}

func TestSelfRepairInternalTopics(t *testing.T) {
	withRepair(t, 1, 3, "offsets.topic.num.partitions=2", func(c *repairCluster) {
		c.fill([]int32{1})
		request[kmsg.Response](c.testCluster, 1, 9092, 3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		c.awaitISR(1, topic.ConsumerOffsets, 3, time.Minute)
		c.Kill(2)
		c.addBroker()
		c.awaitIdle("the offsets on brokers 1, 3 and 4", func() bool {
			partitions := c.image().Topic(topic.ConsumerOffsets).Partitions
			return fmt.Sprint(slices.Sorted(slices.Values(slices.Concat(partitions[0].ISR, partitions[1].ISR)))) == "[1 1 3 3 4 4]"
		})
		c.want("manual settings", c.clusterConfigs()["gregor.internal.topics.manual"], "")
	})
}

// An absent broker interrupts the plan for a new one, even if that plan is moving its only partition.
// Rebalance names the plan that it has to wait for.
func TestSelfRepairUrgentWorkComesFirst(t *testing.T) {
	withRepair(t, 1, 3, stuckRepair, func(c *repairCluster) {
		c.fill([]int32{1, 2}, []int32{1, 2}, []int32{1, 3})
		c.addBroker()
		c.want("reason", c.awaitMoves().Plan.Reason, selfrepair.NewBroker)
		_, err := c.admin.PlanRebalance(c.Context())
		c.want("rebalance", err, "self-repair is moving replicas to new broker 4: wait for it, or run `gregor cluster repair cancel`")
		c.Kill(3)
		c.await("only the move from broker 3", func(s *selfrepair.Status) bool { return len(s.Moves) == 1 && s.Moves[0].From == 3 })
		overview, err := c.admin.DescribeCluster(c.Context())
		c.Must(err)
		c.want("overview", overview.Repair.Plan.Cause, "re-creating the replicas of absent broker 3")
	})
}
