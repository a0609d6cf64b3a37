package controllers

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// withClone returns a cluster whose node 7 is ready to start on an older copy of broker 1's disk.
func withClone(t *testing.T, settings, cloneSettings string) *harness.TestCluster {
	c := harness.StartDedicated(t, 3, settings)
	c.CreateFlushed("t", 1)
	c.Produce("t", "a")
	c.Node(7).Disk = c.Node(1).Disk.CrashClone(nil)
	c.Produce("t", "b")
	c.Configure(slices.Concat(c.Brokers, strings.Fields("node.id=1 initial.broker.registration.timeout.ms=20000 "+cloneSettings)), 7)
	time.Sleep(time.Second)
	return c
}

func TestCloneIsRejected(t *testing.T) {
	t.Parallel()
	for when, disturb := range map[string]func(*harness.TestCluster){
		"undisturbed":         func(*harness.TestCluster) {},
		"controller has died": func(c *harness.TestCluster) { c.KillNow(int(c.ActiveController(2))) },
		"controller dies": func(c *harness.TestCluster) {
			active := int(c.ActiveController(2))
			time.Sleep(5 * time.Second)
			c.KillNow(active)
		},
		"the original crashes": func(c *harness.TestCluster) {
			time.Sleep(6 * time.Second)
			c.Kill(1)
			time.Sleep(3 * time.Second)
			c.Start(1)
		},
	} {
		for how, settings := range map[string][2]string{
			"another address":  {},
			"the same address": {"", "advertised.listeners=PLAINTEXT://n1:9092"},
			"slow heartbeats":  {"gregor.fast.failover.enable=false", "advertised.listeners=PLAINTEXT://n1:9092"},
		} {
			t.Run(how+", "+when, func(t *testing.T) {
				testsize.SkipInShortUnless(t, how == "the same address" || when == "undisturbed")
				bubble.Test(t, func(t *testing.T) {
					c := withClone(t, settings[0], settings[1])
					result := make(chan error, 1)
					go func() { result <- c.TryStart(7) }()
					disturb(c)
					if err := <-result; err == nil || !strings.Contains(err.Error(), "a copy of") {
						t.Fatalf("starting the copy: %v", err)
					}
					c.Want("the records", c.Values(c.ClientOf(3), "t"), []string{"a", "b"})
				})
			})
		}
	}
}

func TestRestartDoesNotWaitForSession(t *testing.T) {
	t.Parallel()
	f := func(name, settings string, within time.Duration, end func(*harness.TestCluster)) {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.StartDedicated(t, 1, settings)
				c.CreateTopic("t", 1, 2, 3)
				time.Sleep(3 * time.Second)
				end(c)
				began := time.Now()
				c.Start(1)
				if took := time.Since(began); took > within {
					t.Errorf("the startup took %v, want at most %v", took, within)
				}
			})
		})
	}
	f("killed", "", 250*time.Millisecond, func(c *harness.TestCluster) { c.Kill(1) })
	f("killed with its peers", "", 250*time.Millisecond, func(c *harness.TestCluster) { c.KillNow(1, 2, 3); c.Kill(1) })
	f("killed with the controller", "", time.Second, func(c *harness.TestCluster) { c.Kill(4, 1); c.Start(4) })
	f("stopped without the controller", "", 250*time.Millisecond, func(c *harness.TestCluster) { c.Stop(4); c.Stop(1); c.Start(4) })
	f("killed, as in Kafka", "gregor.fast.failover.enable=false", 250*time.Millisecond, func(c *harness.TestCluster) { c.Kill(1) })
}

// A copy can register once the original's session has expired. The original then must not lead beside it.
func TestReplacedBrokerStopsLeading(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := withClone(t, "", "")
		rules := harness.Firewall{C: c}
		for id := 4; id <= 6; id++ {
			rules.Block(id, 9093, memnet.Drop, 1)
		}
		c.Start(7)
		rules.Clear()
		c.AwaitHealth(1, "so this broker leads no partition", 10*time.Second)
		time.Sleep(15 * time.Second)
		c.WantCode("a write to the original", c.ProduceBatch(1, 0), kerr.NotLeaderForPartition)

		c.Stop(7)
		c.AwaitHealth(1, "", 15*time.Second)
		c.AwaitLeader(1, "t", 1, 15*time.Second)
		c.Want("the records", c.Values(c.ClientOf(3), "t"), []string{"a", "b"})
	})
}

// A voter's former disk starts at another address. It must not take the vote from the voter that is running.
func TestAutoJoinLeavesRunningVoter(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const file = harness.ThreeServers + " controller.quorum.auto.join.enable=true"
		c := harness.New(t)
		c.StartWith(file, 1, 2, 3)
		c.Stop(3)
		c.Node(4).Disk = c.Node(3).Disk.CrashClone(nil)
		c.Node(3).ReplaceDisk()
		c.StartWith(file, 3)
		from := len(c.Captured.String())
		c.Configure(strings.Fields(harness.BothRoles+" "+file+" node.id=3 initial.broker.registration.timeout.ms=20000"), 4)
		c.Want("the former disk is rejected", c.TryStart(4) != nil, true)
		isOwn := func(v kmsg.DescribeQuorumResponseTopicPartitionReplicaState) bool {
			return v.ReplicaDirectoryID == directoryID(c, 3)
		}
		c.Want("the running disk votes", slices.ContainsFunc(c.Quorum(1).CurrentVoters, isOwn), true)
		c.Want("the reason is logged", c.Logged(from, "is still running at n3:9093") != nil, true)
		time.Sleep(10 * time.Second)
		c.WantHealth(1, true, "")
	})
}
