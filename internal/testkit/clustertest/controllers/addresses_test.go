package controllers

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// vanish kills a node without closing its connections, and gives it a new address for its next startup. Its old address
// drops all packets.
func vanish(c *harness.TestCluster, id int) {
	n := c.Node(id)
	old, _ := n.Host.Name()
	moved := c.Network.AddHost(old + "'")
	c.Network.Partition(old)
	n.Kill()
	n.Host = moved
	c.Network.SetName(n.Name, moved) // for the test's own requests
}

// startInBackground returns a function that waits for the startup.
func startInBackground(c *harness.TestCluster, settings string, ids ...int) (wait func()) {
	c.Configure(strings.Fields(harness.BothRoles+" "+settings), ids...)
	started := make(chan error, 1)
	go func() { started <- c.TryStart(ids...) }()
	return func() {
		c.Helper()
		c.Must(<-started)
	}
}

// A new cluster waits for its names without flooding the log, and does not take stale ones for its voters.
func TestNamesResolveLate(t *testing.T) {
	t.Parallel()
	for name, stale := range map[string][3]int{"one address twice": {1, 3, 3}, "swapped addresses": {1, 3, 2}} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.New(t)
				wait := startInBackground(c, harness.ThreeByName, 1, 2, 3)
				time.Sleep(12 * time.Second)
				c.Want("warnings of three nodes", len(c.Logged(0, "no such host")), 6)
				for i, to := range stale {
					c.Resolve(i+1, to)
				}
				time.Sleep(10 * time.Second)
				c.Want("nodes that name the stale entry", len(c.Logged(0, "pod2:9093 reaches node 3")), 3)
				c.Publish(1, 2, 3)
				wait()
				c.Want("voters", c.Voters(1), "[1 2 3]")
			})
		})
	}
}

// A list with two names of one controller forms a cluster in the end.
func TestControllerIsListedTwice(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.Publish(1)
		c.Must(c.TryStartWith(harness.OneByName+",n1:9093", 1))
		c.Want("voters", c.Voters(1), "[1]")
	})
}

// A follower connects while the name of its leader resolves to a stale address.
func TestOutdatedAddressOfPartitionLeader(t *testing.T) {
	t.Parallel()
	const otherBroker, blackHole = 1, 9
	for name, stale := range map[string]int{"another broker": otherBroker, "black hole": blackHole} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.New(t)
				c.Publish(1, 2, 3)
				c.Must(c.TryStartWith(harness.OneByName, 1))
				c.Must(c.TryStartWith(harness.OneByName+harness.BrokerByName, 2, 3))
				c.CreateTopic("t", 2, 3)
				c.Stop(3)
				c.Partition(blackHole)
				c.Resolve(2, stale)
				c.Start(3)
				time.Sleep(65 * time.Second)
				c.Want("replicas in sync", c.FirstPartition(1, "t").ISR, "[2]")
				c.Want("warnings", len(c.Logged(0, "replica fetch from the leader failed")), 1)
				c.Publish(2)
				c.AwaitISR(1, "t", 2, harness.NoticeMovedIn)
			})
		})
	}
}

// A node starts while the name of the active controller resolves to another controller.
func TestOutdatedAddressOfActiveController(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.Publish(1, 2, 3)
		c.Must(c.TryStartWith(harness.ThreeByName, 1, 2, 3))
		leader := int(c.ActiveController(1))
		restarted, other := leader%3+1, (leader+1)%3+1
		c.Stop(restarted)
		c.Resolve(leader, other)
		wait := startInBackground(c, harness.ThreeByName, restarted)
		time.Sleep(10 * time.Second)
		c.Publish(leader)
		began := time.Now()
		wait()
		c.Want("the startup continues soon", time.Since(began) < harness.NoticeMovedIn, true)
		time.Sleep(20 * time.Second)
		c.Want("failures of the controller's registration", c.Logged(0, "cannot join a working quorum"), "[]")
	})
}

// A node returns at another address, and its peers still have idle connections to the old one. It is the only
// controller and the transaction coordinator.
func TestNodeMoves(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const settings = harness.OneByName + " transaction.state.log.num.partitions=1 transaction.state.log.replication.factor=1 transaction.state.log.min.isr=1"
		c.Publish(1, 2)
		c.Must(c.TryStartWith(settings, 1))
		transact := func(topic string) {
			t.Helper()
			client := c.Client(kgo.SeedBrokers("n1:9092"), kgo.TransactionalID("x"))
			defer client.Close()
			c.Must(client.BeginTransaction())
			c.Must(client.ProduceSync(c.Context(), &kgo.Record{Topic: topic}).FirstErr())
			c.Must(client.EndTransaction(c.Context(), kgo.TryCommit))
		}
		forward := func(value string) {
			t.Helper()
			c.WantCode("a forwarded request", c.AlterConfig(2, 9092, kmsg.ConfigResourceTypeTopic, "t", "retention.ms", value), nil)
		}
		c.Request(1, 9092, 7, harness.CreateRequest(harness.Assigned("first", 1)))
		transact("first")
		c.Must(c.TryStartWith(settings+harness.BrokerByName, 2))
		c.Request(1, 9092, 7, harness.CreateRequest(harness.Assigned("t", 2, 1)))
		time.Sleep(time.Second)
		for range 8 { // opens all connections of the pool
			transact("t")
		}
		forward("1000000")

		vanish(c, 1)
		c.Start(1)
		time.Sleep(3 * time.Second)
		c.Publish(1)
		c.AwaitISR(1, "t", 2, 2*harness.NoticeMovedIn)
		time.Sleep(harness.NoticeMovedIn)
		began := time.Now()
		transact("t")
		forward("2000000")
		c.Want("no request waits for a timeout", time.Since(began) < harness.NoticeMovedIn, true)
	})
}

// The successor of a leader that is removed waits until it has heard from the other voter. The request is executed once,
// whichever node receives it.
func TestRemoveActiveControllerWithSlowVoter(t *testing.T) {
	t.Parallel()
	for via := 1; via <= 3; via++ {
		bubble.Test(t, func(t *testing.T) {
			c := harness.New(t)
			c.StartWith(harness.ThreeServers, 1, 2, 3)
			leader := int(c.ActiveController(1))
			a, b := leader%3+1, (leader+1)%3+1
			for _, link := range [][2]int{{a, b}, {b, a}} {
				c.Link(link[0], link[1]).SetDelay(func() time.Duration { return 100 * time.Millisecond })
			}
			c.WantCode("removal", removeVoter(c, (leader+via)%3+1, leader, directoryID(c, leader)), nil)
			c.Want("voters", c.Voters(a), []int{min(a, b), max(a, b)})
		})
	}
}
