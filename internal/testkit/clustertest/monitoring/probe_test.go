package monitoring

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// The check of "gregor health" describes one node, through a broker or controller listener.
func TestCheckNode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		lagging := c.AddBroker()
		leader := c.ActiveController(1)%3 + 1 // not the controller, which node 4 must reach
		c.CreateTopic("t", leader, 4)
		await := func(address string, check admin.NodeCheck, healthy bool, text string) {
			t.Helper()
			c.Poll(time.Second, 2*time.Minute, func() error {
				ctx, cancel := context.WithTimeout(c.Context(), 5*time.Second)
				defer cancel()
				h, err := admin.Brokers{Addresses: []string{address}, Dial: c.Dial}.CheckNode(ctx, check)
				if err != nil || h.Healthy != healthy || !strings.Contains(fmt.Sprint(h), text) {
					return fmt.Errorf("%s at %s: got %+v, %v, want %t and %q", check, address, h, err, healthy, text)
				}
				return nil
			})
		}
		await("n4:9092", admin.NodeInSync, true, "running")
		await("n2:9093", admin.NodeReady, true, "running")

		lagging.Stop()
		await("n4:9092", admin.NodeLive, false, "unreachable")
		c.Link(4, int(leader)).Cut()
		lagging.Start()
		await("n4:9092", admin.NodeInSync, false, "not in sync: 1 of 1, the first is t-0")
		await("n4:9092", admin.NodeReady, true, "running")
		c.Network.Heal()
		await("n4:9092", admin.NodeInSync, true, "running")

		c.Kill(2, 3)
		await("n4:9092", admin.NodeReady, false, "no active controller")
		await("n4:9092", admin.NodeLive, true, "running")
		c.Partition(4)
		await("n4:9092", admin.NodeLive, false, "unreachable")
		c.Network.Heal()
	})
}

// A node that is pointed at a broker listener learns where the controllers are, or that there are none.
func TestJoinAtBrokerListener(t *testing.T) {
	for nodes, want := range map[int]string{1: "Grow one node into three", 3: "are at n1:9093,n2:9093,n3:9093"} {
		bubble.Test(t, func(t *testing.T) {
			c := harness.Start(t, nodes)
			if err := c.TryStartWith("controller.quorum.bootstrap.servers=n1:9092"+harness.BrokerOnly, 4); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		})
	}
}

// /health/rejoined waits for a restarted node's replicas, but does not fail because of another node.
func TestRejoined(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.WithHTTP)
		follower := c.AddBroker()
		leader := c.AddBroker()
		await := func(path string, want int, text string) {
			t.Helper()
			c.Poll(time.Second, time.Minute, func() error {
				if status, body := c.Get(4, path); status != want || !strings.Contains(body, text) {
					return fmt.Errorf("%s: got %d %s, want %d and %q", path, status, body, want, text)
				}
				return nil
			})
		}
		c.CreateTopic("t", 5, 4)
		follower.Stop()
		c.Link(4, 5).Cut()
		follower.Start()
		await("/health/rejoined", 503, "still catching up: 1")
		c.Network.Heal()
		await("/health/rejoined", 200, "running")

		c.Link(4, 5).Cut()
		c.ProduceWithin("t", "x", time.Minute)
		await("/health/in-sync", 503, "not in sync")
		await("/health/rejoined", 200, "running")

		follower.Stop()
		leader.Stop()
		follower.Start()
		await("/health/in-sync", 503, "not in sync")
		await("/health/rejoined", 200, "running")
		c.Network.Heal()
	})
}

// What affects all nodes at once must not take them all out of a load balancer.
func TestRejoinedWhileReadsAreServed(t *testing.T) {
	harness.WithSmallDisks(t, 3, harness.WithHTTP, func(c *harness.SmallCluster) {
		await := func(id int, warning string) {
			c.Helper()
			c.Poll(time.Second, time.Minute, func() error {
				ready, _ := c.Get(id, "/health")
				status, body := c.Get(id, "/health/rejoined")
				if status != 200 || (ready == 200) != (warning == "") || !strings.Contains(body, warning) {
					return fmt.Errorf("node %d: got %d for /health, and %d %s", id, ready, status, body)
				}
				return nil
			})
		}
		await(1, "")
		c.Kill(2, 3)
		await(1, "controller")
		c.Start(2, 3)
		for id := 1; id <= 3; id++ {
			await(id, "")
		}
		c.Flood(harness.SmallDiskSize)
		c.Stop(3)
		c.Start(3)
		for id := 1; id <= 3; id++ {
			await(id, "full")
		}
	})
}

// A controller that joins by itself has rejoined only once it votes.
func TestRejoinedAsVoter(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const file = harness.OneByName + " controller.quorum.auto.join.enable=true " + harness.WithHTTP
		c.LogLevel = slog.LevelInfo
		c.Publish(1)
		c.Must(c.TryStartWith(file, 1))
		c.Must(c.TryStartWith(file+" process.roles=controller listeners=C://:9093 advertised.listeners=C://pod2:9093", 2))
		time.Sleep(3 * time.Second)
		status, body := c.Get(2, "/health/rejoined")
		c.Want(body, status == 503 && strings.Contains(body, "not a voter yet"), true)
		c.Want("lines about the name that does not resolve", len(c.Logged(0, "stopped replicating")), 1)
		c.Publish(2)
		time.Sleep(3 * time.Second)
		status, body = c.Get(2, "/health/rejoined")
		c.Want(body, status, 200)
	})
}

// A rollout must reach controllers that keep crashing, but must stop at a node that cannot reach running ones.
func TestRejoinedDoesNotWaitForDownVoters(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.WithHTTP, "initial.broker.registration.timeout.ms=600000")
		statusAfter := func(d time.Duration) int {
			time.Sleep(d)
			status, _ := c.Get(3, "/health/rejoined")
			return status
		}
		c.Kill(1, 2, 3)
		c.Link(3, 1).Cut()
		started := make(chan error)
		go func() { started <- c.TryStart(3) }()
		c.Want("while one voter may be running", statusAfter(time.Minute), 503)
		c.Network.Heal()
		c.Want("while the voters may be restarting", statusAfter(10*time.Second), 503)
		c.Want("while the voters are down", statusAfter(30*time.Second), 200)
		ready, _ := c.Get(3, "/health")
		c.Want("/health", ready, 503)
		c.Start(1, 2)
		c.Must(<-started)
		c.Want("with a quorum", statusAfter(15*time.Second), 200)
	})
}

func TestRejoinedDoesNotWaitForLostPartition(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.WithHTTP)
		c.CreateFilled(3)
		c.LoseDisks(3)
		c.Start(3)
		c.AwaitHealth(3, "disk-lost", time.Minute)
		time.Sleep(15 * time.Second)
		status, body := c.Get(3, "/health/rejoined")
		c.Want(body, status, 200)
	})
}
