package monitoring

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestStatusWithoutQuorum(t *testing.T) {
	t.Parallel()
	f := func(name string, fail, recover func(*cluster.Node)) {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, 3)
				c.CreateTopic("survivor", 1, 2, 3)
				c.CreateTopic("lost", 2, 3, 1)
				c.WantStatus(c.Operator(1), "survivor", admin.StatusOK, "")
				fail(c.Node(2))
				fail(c.Node(3))
				time.Sleep(3 * time.Second)

				began := time.Now()
				client, err := admin.Connect(c.Context(), admin.Brokers{Addresses: []string{cluster.Addr(2), cluster.Addr(3), cluster.Addr(1)}, Dial: c.Dial})
				c.Must(err)
				defer client.Close()
				h, err := client.Health(c.Context())
				c.Must(err)
				if h.Healthy() || h.Problems[0].Kind != admin.NoController || time.Since(began) > 5*time.Second {
					t.Errorf("got %+v after %v, want no controller within 5s", h, time.Since(began))
				}
				for _, p := range h.Problems {
					c.Want("cause and remedy of "+p.Message, p.Cause != "" && p.Remedy != "", true)
				}
				c.WantStatus(client, "survivor", admin.StatusUnknown, "broker 1 cannot confirm that it is still the leader")
				c.WantStatus(client, "lost", admin.StatusUnknown, ", does not respond")
				o, err := client.Overview(c.Context())
				c.Must(err)
				c.Want("the counts are unconfirmed", o.Unconfirmed, true)
				described, err := client.DescribeCluster(c.Context())
				c.Must(err)
				c.Want("the description marks them", strings.Count(render.Cluster(described), "unknown, last"), 6)
				began = time.Now()
				if _, err := client.FindHangingTransactions(c.Context(), func(string) {}); err == nil || time.Since(began) > 5*time.Second {
					t.Errorf("the search for hanging transactions: got %v after %v", err, time.Since(began))
				}
				if err := client.ExplainGroup(c.Context(), "g", new(any)); admin.NotFound(err) {
					t.Errorf("a group's coordinator may be unavailable, but: %v", err)
				}

				var recovering sync.WaitGroup
				recovering.Go(func() { recover(c.Node(2)) })
				recover(c.Node(3))
				recovering.Wait()
				time.Sleep(15 * time.Second)
				c.WantStatus(client, "lost", admin.StatusOK, "")
			})
		})
	}
	f("killed", (*cluster.Node).Kill, (*cluster.Node).Start)
	f("frozen", func(n *cluster.Node) { n.Host.Freeze() }, func(n *cluster.Node) { n.Host.Thaw() })
}

// Until replica.lag.time.max.ms has passed, the metadata does not show that a follower cannot reach its leader.
func TestStatusWhileFollowerIsCutOff(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.WithHTTP)
		c.AddBroker()
		c.AddBroker()
		c.CreateTopic("t", 4, 5)
		c.AwaitTopic("t", 4, 5)
		client := c.Operator(1)
		const sample = `gregor_health_problems{kind="replication",severity="warning"}`
		c.Link(5, 4).Cut()
		c.WantCode("Produce", c.ProduceBatch(4, 0), kerr.RequestTimedOut)
		time.Sleep(3 * time.Second)
		const reason = "the in-sync replica on broker 5 lags by more than 7s"
		c.WantStatus(client, "t", admin.StatusImpaired, reason)
		c.WantHealth(1, false, "broker 4: partitions whose writes with acks=all fail: 1, the first is t-0, because "+reason)
		c.AwaitBody(4, "/health", reason)
		c.Want("metric", c.Metric(4, sample), 1)

		c.Link(5, 4).Heal()
		time.Sleep(5 * time.Second)
		c.WantStatus(client, "t", admin.StatusOK, "")
		c.Want("metric", c.Metric(4, sample), 0)
	})
}

func TestStatusOnFullDisk(t *testing.T) {
	harness.WithSmallDisks(t, 1, "", func(c *harness.SmallCluster) {
		c.Flood(harness.SmallDiskSize)
		c.WantStatus(c.Operator(1), "t", admin.StatusImpaired, "the leader's disk is full")
	})
}

// A follower that min.insync.replicas requires stays in the ISR of an idle partition, although the next write will fail.
func TestStatusOnFullDiskOfFollower(t *testing.T) {
	harness.WithSmallDisks(t, 3, "", func(c *harness.SmallCluster) {
		c.CreateTopic("pair", 1, 2)
		c.AwaitTopic("pair", 1, 2)
		c.Disks[2].Fill(c.Node(2).Disk)
		time.Sleep(5 * time.Second)
		c.WantStatus(c.Operator(1), "pair", admin.StatusImpaired, "the disk of the follower on broker 2 is full")
		c.WantStatus(c.Operator(1), "t", admin.StatusUnderReplicated, "")
	})
}

// Broker 2 is online, but has not learned that broker 3 is fenced. franz-go chooses the brokers for its requests at random.
func TestQueryAvoidsBrokerThatOnlyStaleMetadataNames(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.StartDedicated(t, 1, "gregor.fast.failover.enable=false")
		c.CreateTopic("t", 1)
		c.Partition(3)
		defer c.Network.Heal()
		time.Sleep(6 * time.Second)
		c.Link(4, 2).Cut()
		c.AwaitFenced(1, 3, true, time.Minute)
		c.Want("brokers according to nodes 1 and 2", []int{c.LiveBrokers(1), c.LiveBrokers(2)}, []int{2, 3})
		var queries sync.WaitGroup
		for range 50 {
			time.Sleep(time.Millisecond) // the clock seeds that choice
			client := c.Operator(1)
			queries.Go(func() { c.WantStatus(client, "t", admin.StatusOK, "") })
		}
		queries.Wait()
	})
}

// No write has reached the new leader yet, but the next one would wait for broker 3.
func TestStatusOfIdleLeaderThatAFollowerCannotReach(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.StartDedicated(t, 1, "")
		c.CreateTopic("t", 1, 2, 3)
		c.Produce("t", "a")
		time.Sleep(time.Second)
		c.Link(3, 2).Cut()
		c.KillNow(1)
		c.AwaitLeader(2, "t", 2, time.Minute)
		described, err := c.Operator(2).DescribeTopics(c.Context(), "t")
		c.Must(err)
		c.Want("status after the election", described[0].Partitions[0].Status, admin.StatusUnknown)
		time.Sleep(2 * time.Second)
		c.WantStatus(c.Operator(2), "t", admin.StatusImpaired, "broker 3 has not fetched from the new leader")
		c.Link(3, 2).Heal()
		time.Sleep(10 * time.Second)
		c.WantStatus(c.Operator(2), "t", admin.StatusUnderReplicated, "")
	})
}

// The query first waits for a broker that is not online, and then for the quorum, which the other two cannot form.
func TestHealthCountsTheWaitForAFencedBroker(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		c.CreateTopic("t", 1, 2)
		client, err := admin.Connect(c.Context(), admin.Brokers{Addresses: []string{cluster.Addr(1), cluster.Addr(3)}, Dial: c.Dial})
		c.Must(err)
		defer client.Close()
		c.Partition(3)
		defer c.Network.Heal()
		c.AwaitFenced(1, 3, true, time.Minute)
		release := c.Node(2).HangDisk(func(op vfs.Op) bool { return op.Kind == vfs.OpSync })
		defer release()
		c.Link(1, 2).Cut()
		c.Link(2, 1).Cut()
		time.Sleep(10 * time.Second)
		began := time.Now()
		h, err := client.Health(c.Context())
		c.Must(err)
		if took := time.Since(began); h.Healthy() || took > 5*time.Second {
			t.Errorf("got the problems %v after %v, want some within 5s", h.Problems, took)
		}
	})
}
