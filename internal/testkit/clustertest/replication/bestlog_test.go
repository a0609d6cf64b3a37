package replication

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
	"github.com/gregor-kafka/gregor/vfs"
)

const syncEveryRecord = "log.flush.interval.messages=1"

// startElectionCluster starts the brokers 1 to 3 and the dedicated controller 9, and creates topic t with broker 3 as its leader.
func startElectionCluster(t *testing.T, settings string) *harness.TestCluster {
	c := harness.New(t)
	settings += " controller.quorum.voters=9@n9:9093"
	c.Must(c.TryStartWith(settings+harness.ControllerOnly, 9))
	c.Must(c.TryStartWith(settings+harness.BrokerOnly, 1, 2, 3))
	c.CreateTopic("t", 3, 1, 2)
	return c
}

// killOneByOne kills nodes, and lets the session of each expire before the next.
func killOneByOne(c *harness.TestCluster, ids ...int) {
	for _, id := range ids {
		c.Kill(id)
		time.Sleep(12 * time.Second)
	}
}

// logLosses are the ways in which node 3 loses records. Each is called while topic t has its first record, and returns the
// function to call once the node is down.
var logLosses = map[string]func(*harness.TestCluster) func(){
	"empty disk": func(c *harness.TestCluster) func() { return c.Node(3).ReplaceDisk },
	"snapshot": func(c *harness.TestCluster) func() {
		snapshot := c.Node(3).Disk.CrashClone(nil)
		return func() { c.Node(3).Disk = snapshot }
	},
	"snapshot after a clean shutdown": func(c *harness.TestCluster) func() {
		c.Stop(3)
		snapshot := c.Node(3).Disk.CrashClone(nil)
		c.Start(3)
		c.AwaitISR(1, "t", 3, time.Minute)
		return func() { c.Node(3).Disk = snapshot }
	},
	"missing directory": func(c *harness.TestCluster) func() {
		return func() { c.Must(vfs.RemoveAll(c.Node(3).Disk, "/data/t-0")) }
	},
	"missing segment": func(c *harness.TestCluster) func() {
		return func() { c.Must(c.Node(3).Disk.Remove("/data/t-0/00000000000000000000.log")) }
	},
}

// forEachLogLoss runs a test for each kind of loss, with and without ELR. Topic t has the values a, b and c on all replicas.
func forEachLogLoss(t *testing.T, start func(*testing.T, string) *harness.TestCluster, test func(c *harness.TestCluster, lose func())) {
	t.Parallel()
	for name, prepare := range logLosses {
		for _, v := range []struct {
			minISR int
			elr    bool
		}{{2, true}, {1, true}, {2, false}} {
			t.Run(fmt.Sprintf("%s %+v", name, v), func(t *testing.T) {
				testsize.SkipInShortUnless(t, name == "empty disk" || v.minISR == 2 && v.elr)
				bubble.Test(t, func(t *testing.T) {
					c := start(t, fmt.Sprint("min.insync.replicas=", v.minISR))
					if !v.elr {
						c.DisableELR()
					}
					c.Produce("t", "a")
					lose := prepare(c)
					c.Produce("t", "b", "c")
					time.Sleep(6 * time.Second) // the high watermarks are checkpointed
					test(c, lose)
					c.AwaitISR(1, "t", 3, 20*time.Second)
					c.WantValues("t", "a", "b", "c")
				})
			})
		}
	}
}

func TestBestLogAfterPowerLossInDurableMode(t *testing.T) {
	forEachLogLoss(t, func(t *testing.T, settings string) *harness.TestCluster {
		c := harness.Start(t, 3, settings, syncEveryRecord)
		c.CreateTopic("t", 3, 1, 2)
		return c
	}, func(c *harness.TestCluster, lose func()) {
		c.KillNow(1, 2, 3)
		for id := 1; id <= 3; id++ {
			c.Node(id).Crash(nil)
		}
		lose()
		c.Start(1, 2)
		c.AwaitISR(1, "t", 2, 20*time.Second)
		c.WantValues("t", "a", "b", "c")
		c.Start(3)
	})
}

func TestBestLogWhenLastLeaderReturnsLast(t *testing.T) {
	forEachLogLoss(t, startElectionCluster, func(c *harness.TestCluster, lose func()) {
		killOneByOne(c, 1, 2, 3)
		lose()
		for _, id := range []int{1, 2} { // as in an earlier release, so that they may have lost records
			c.Must(c.Node(id).Disk.Remove("/data/gregor-clean-state"))
		}
		c.Start(1, 2)
		time.Sleep(bestlog.AbsentWait + 10*time.Second)
		c.WantHealth(1, false, "the leader election of t-0 waits for broker 3,")
		c.Kill(9) // the brokers must repeat their reports
		c.Start(9)
		c.Start(3)
	})
}

func TestBestLogWhenLastLeaderReturnsFirst(t *testing.T) {
	forEachLogLoss(t, startElectionCluster, func(c *harness.TestCluster, lose func()) {
		killOneByOne(c, 1, 2, 3)
		lose()
		c.Start(3)
		time.Sleep(bestlog.AbsentWait / 2)
		c.Start(1, 2)
	})
}

func TestBestLogWhenRecordsAreLostAfterCleanShutdown(t *testing.T) {
	forEachLogLoss(t, startElectionCluster, func(c *harness.TestCluster, lose func()) {
		c.Stop(1, 2, 3)
		lose()
		c.Start(3)
		c.Start(1, 2)
		time.Sleep(15 * time.Second) // a leader that has kept its clean-shutdown marker repairs its log from the followers
	})
}

func TestBestLogWaitsOnlyBrieflyWhereKafkaElects(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startElectionCluster(t, harness.LeaderAlone)
		c.Produce("t", "a")
		killOneByOne(c, 1, 2, 3)
		c.Start(3)
		time.Sleep(time.Second)
		c.WantHealth(3, false, "s more for broker 1 and broker 2,")
		c.AwaitLeader(3, "t", 3, bestlog.AbsentWait+2*time.Second)
		c.WantValues("t", "a")
	})
}

// staggerLogs leaves topic t offline. The brokers 1 and 2 run with one and two records, and broker 3 is down with three.
func staggerLogs(c *harness.TestCluster) {
	for i, value := range []string{"a", "b", "c"} {
		c.Produce("t", value)
		killOneByOne(c, i+1)
	}
	c.Start(1, 2)
	time.Sleep(time.Second)
}

func TestBestLogInDurableModeWaitsForLeaderThatWroteAlone(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startElectionCluster(t, harness.LeaderAlone+" "+syncEveryRecord)
		staggerLogs(c)
		for range 2 {
			time.Sleep(bestlog.LongWait + time.Minute)
			c.Want("leader", c.FirstPartition(1, "t").Leader, -1)
			c.Kill(9)
			c.Start(9)
		}
		c.Start(3)
		c.AwaitISR(1, "t", 3, 20*time.Second)
		c.WantValues("t", "a", "b", "c")
	})
}

func TestBestLogInUncleanElections(t *testing.T) {
	t.Parallel()
	for name, elect := range map[string]func(*harness.TestCluster){
		"command": func(c *harness.TestCluster) {
			operator := c.Operator(1)
			plan, err := operator.PlanElections(c.Context(), true)
			c.Must(err)
			text := strings.Join(strings.Fields(render.ElectionPlan(plan)), " ")
			for _, row := range []string{"t-0 - 2 ", "t-0 3 - - nothing: it has all committed records, but the broker is down", "t-0 1 0 1 at least 1 offset", "t-0 2 0 2 nothing"} {
				if !strings.Contains(text, row) {
					c.Errorf("the plan lacks %q:\n%s", row, render.ElectionPlan(plan))
				}
			}
			c.Must(operator.ElectLeaders(c.Context(), plan))
		},
		"request to a new controller": func(c *harness.TestCluster) {
			c.Kill(9)
			c.Start(9)
			_, err := kadm.NewClient(c.ClientOf(1)).ElectLeaders(c.Context(), kadm.ElectLiveReplica, nil)
			c.Must(err)
		},
		"request before a fenced broker has found the new controller": func(c *harness.TestCluster) {
			c.Link(2, 9).Cut()
			c.AwaitFenced(1, 2, true, time.Minute)
			c.Kill(9)
			c.Start(9)
			time.AfterFunc(2*time.Second, c.Link(2, 9).Heal)
			_, err := kadm.NewClient(c.ClientOf(1)).ElectLeaders(c.Context(), kadm.ElectLiveReplica, nil)
			c.Must(err)
		},
		"config": func(c *harness.TestCluster) {
			c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "true")
		},
		"unregistration": func(c *harness.TestCluster) {
			c.WantCode("UnregisterBroker", harness.Request[*kmsg.UnregisterBrokerResponse](c, 1, 9092, 0, &kmsg.UnregisterBrokerRequest{BrokerID: 3}).ErrorCode, nil)
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startElectionCluster(t, harness.LeaderAlone)
				staggerLogs(c)
				elect(c)
				c.AwaitLeader(1, "t", 2, 2*time.Second)
				c.AwaitISR(1, "t", 2, 20*time.Second)
				c.WantValues("t", "a", "b")
			})
		})
	}
}

// Broker 2 reports the best log, and then returns without it.
func TestBestLogIgnoresReportOfEarlierBrokerEpoch(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startElectionCluster(t, harness.LeaderAlone)
		staggerLogs(c)
		killOneByOne(c, 2)
		c.Must(vfs.RemoveAll(c.Node(2).Disk, "/data/t-0"))
		c.Node(3).ReplaceDisk()
		c.Start(3)
		c.Start(2)
		c.AwaitISR(1, "t", 3, 20*time.Second)
		c.WantValues("t", "a")
	})
}

// BenchmarkBestLogElection measures the time from the end of the last broker's startup until a client sees leaders for 10,000
// partitions with three replicas. All nodes share one process, with disks and network in memory.
func BenchmarkBestLogElection(b *testing.B) {
	const topics, partitions = 10, 1000
	c := harness.Start(b, 3, "min.insync.replicas=2", "broker.session.timeout.ms=30000")
	await := func(done func(kmsg.MetadataResponseTopicPartition) bool) {
		c.Await(5*time.Minute, func() error {
			left := topics * partitions
			for _, t := range harness.Request[*kmsg.MetadataResponse](c, 1, 9092, 12, &kmsg.MetadataRequest{}).Topics {
				left -= len(t.Partitions) - len(slices.DeleteFunc(t.Partitions, done))
			}
			if left > 0 {
				return fmt.Errorf("%d partitions are left", left)
			}
			return nil
		})
	}
	var records []*kgo.Record
	for i := range topics {
		name := fmt.Sprint("t", i)
		c.WantCode("CreateTopics", c.CreateSpread(name, partitions, 3), nil)
		for n := range int32(partitions) {
			records = append(records, &kgo.Record{Topic: name, Partition: n, Value: []byte("a")})
		}
	}
	client := c.FastClient(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1))
	c.Must(client.ProduceSync(b.Context(), records...).FirstErr())
	client.Close()
	for b.Loop() {
		b.StopTimer()
		await(func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == 3 })
		c.KillNow(1, 2, 3)
		c.Kill(1, 2, 3)
		c.Start(1, 2)
		await(func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 })
		c.Start(3)
		b.StartTimer()
		await(func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader >= 0 })
	}
}
