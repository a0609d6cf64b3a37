package clustertest

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
)

// wantStatus checks the status of the first partition of a topic in the description and in the list. Both must take less than
// five seconds.
func (c *testCluster) wantStatus(client *admin.Client, name string, want admin.PartitionStatus, reason string) {
	c.Helper()
	began := time.Now()
	described, err := client.DescribeTopics(c.Context(), name)
	c.Must(err)
	if p := described[0].Partitions[0]; p.Status != want || !strings.Contains(p.Reason, reason) || time.Since(began) > 5*time.Second {
		c.Errorf("%s is %s (%s) after %v, want %s (%s)", name, p.Status, p.Reason, time.Since(began), want, reason)
	}
	began = time.Now()
	list, _, err := client.SummarizeTopics(c.Context(), false)
	c.Must(err)
	listed := list[slices.IndexFunc(list, func(t admin.TopicSummary) bool { return t.Name == name })]
	if listed.Healthy() != (want == admin.StatusOK) || !strings.Contains(listed.Reason, reason) || time.Since(began) > 5*time.Second {
		c.Errorf("the list has %+v after %v, want %s (%s)", listed, time.Since(began), want, reason)
	}
}

func TestStatusWithoutQuorum(t *testing.T) {
	t.Parallel()
	f := func(name string, fail, recover func(*cluster.Node)) {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startCluster(t, 3)
				c.createTopic("survivor", 1, 2, 3)
				c.createTopic("lost", 2, 3, 1)
				c.wantStatus(c.operator(1), "survivor", admin.StatusOK, "")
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
					c.want("cause and remedy of "+p.Message, p.Cause != "" && p.Remedy != "", true)
				}
				c.wantStatus(client, "survivor", admin.StatusUnknown, "broker 1 cannot confirm that it is still the leader")
				c.wantStatus(client, "lost", admin.StatusUnknown, ", does not respond")
				o, err := client.Overview(c.Context())
				c.Must(err)
				c.want("the counts are unconfirmed", o.Unconfirmed, true)
				described, err := client.DescribeCluster(c.Context())
				c.Must(err)
				c.want("the description marks them", strings.Count(render.Cluster(described), "unknown, last"), 6)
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
				c.wantStatus(client, "lost", admin.StatusOK, "")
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
		c := startCluster(t, 3, withHTTP)
		c.addBroker()
		c.addBroker()
		c.createTopic("t", 4, 5)
		c.awaitTopic("t", 4, 5)
		client := c.operator(1)
		const sample = `gregor_health_problems{kind="replication",severity="warning"}`
		c.Link(5, 4).Cut()
		c.wantCode("Produce", c.produceBatch(4, 0), kerr.RequestTimedOut)
		time.Sleep(3 * time.Second)
		const reason = "the in-sync replica on broker 5 lags by more than 7s"
		c.wantStatus(client, "t", admin.StatusImpaired, reason)
		c.wantHealth(1, false, "broker 4: partitions whose writes with acks=all fail: 1, the first is t-0, because "+reason)
		c.awaitBody(4, "/health", reason)
		c.want("metric", c.metric(4, sample), 1)

		c.Link(5, 4).Heal()
		time.Sleep(5 * time.Second)
		c.wantStatus(client, "t", admin.StatusOK, "")
		c.want("metric", c.metric(4, sample), 0)
	})
}

func TestStatusOnFullDisk(t *testing.T) {
	withSmallDisks(t, 1, "", func(c *smallCluster) {
		c.flood(smallDiskSize)
		c.wantStatus(c.operator(1), "t", admin.StatusImpaired, "the leader's disk is full")
	})
}
