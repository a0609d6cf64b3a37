package controllers

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/testsize"
)

// Three nodes form one cluster. Each of them can create a topic, the partitions are spread over all of them, and
// clients find the leaders.
func TestThreeNodes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		for id := 1; id <= 3; id++ {
			if got, want := c.Node(id).Broker().ClusterID(), c.Node(1).Broker().ClusterID(); got != want {
				t.Errorf("node %d has cluster ID %s, node 1 has %s", id, got, want)
			}
			topic := fmt.Sprintf("topic%d", id)
			if _, err := kadm.NewClient(c.ClientOf(int32(id))).CreateTopic(t.Context(), 6, 1, nil, topic); err != nil {
				t.Fatal(err)
			}
		}
		client := c.FastClient()
		leaders := map[int32]int{}
		time.Sleep(time.Second)
		topics, err := kadm.NewClient(client).ListTopics(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		topics.EachPartition(func(p kadm.PartitionDetail) { leaders[p.Leader]++ })
		if len(leaders) != 3 {
			t.Errorf("leaders are %v, want some on each of three nodes", leaders)
		}
		for n := range 30 {
			record := &kgo.Record{Topic: fmt.Sprintf("topic%d", n%3+1), Value: []byte{byte(n)}}
			c.Must(client.ProduceSync(t.Context(), record).FirstErr())
		}
	})
}

// The metadata survives a kill or a power loss of any node. Topics can be created while the node is down, and it knows
// them after its restart. The metadata also survives a shutdown of the whole cluster.
func TestMetadataOutlivesNodes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		for round := range 6 {
			id := round%3 + 1
			killed := c.Node(id)
			if round < 3 {
				killed.Kill()
			} else {
				killed.Crash(nil)
			}
			other := int32(id%3 + 1)
			topic := fmt.Sprintf("round%d", round)
			c.CreateFlushed(topic, other)
			c.AwaitTopic(topic, id%3+1, (id+1)%3+1)
			c.Produce(topic, "a")
			killed.Start()
			c.AwaitTopic(topic, 1, 2, 3)
			c.WantValues(topic, "a")
		}
		for id := 1; id <= 3; id++ {
			c.Node(id).Stop()
		}
		c.Start(1, 2, 3)
		for round := range 6 {
			topic := fmt.Sprintf("round%d", round)
			c.AwaitTopic(topic, 1, 2, 3)
			c.WantValues(topic, "a")
		}
	})
}

// While one node is cut off, the others continue to change the metadata. The node catches up when the network heals.
func TestMetadataOutlivesPartitions(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		for round := range testsize.Of(3, 6) {
			alone := round%3 + 1
			c.Partition(alone)
			other := int32(alone%3 + 1)
			topic := fmt.Sprintf("round%d", round)
			c.CreateFlushed(topic, other)
			c.AwaitTopic(topic, alone%3+1, (alone+1)%3+1)
			c.Produce(topic, "a")
			c.Network.Heal()
			c.CreateFlushed(topic+"-healed", int32(alone))
			c.AwaitTopic(topic, 1, 2, 3)
			c.AwaitTopic(topic+"-healed", 1, 2, 3)
			c.Produce(topic+"-healed", "b")
			c.WantValues(topic, "a")
			c.WantValues(topic+"-healed", "b")
		}
	})
}

// A node whose metadata disk hangs does not block later metadata changes, whatever its role in the quorum. Its broker
// gives up leadership while its metadata is frozen, and rejoins the ISR when the disk responds again.
func TestMetadataDiskHangs(t *testing.T) {
	t.Parallel()
	for _, role := range []string{"leader", "follower", "observer"} {
		t.Run(role, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, 3)
				leader := c.ActiveController(1)
				faulty, healthy := leader, leader%3+1
				switch role {
				case "follower":
					faulty = healthy%3 + 1
				case "observer":
					c.AddBroker()
					faulty = 4
				}
				c.CreateTopic("led", faulty, healthy)
				c.AwaitTopic("led", int(faulty))
				release := c.Node(int(faulty)).HangDisk(cluster.SyncOf("__cluster_metadata"))
				began := time.Now()
				if role == "leader" { // the change whose write hangs would be committed if the disk responded before an election
					err := harness.TryCreate(c.Context(), c.ClientOf(healthy), harness.Assigned("t", healthy))
					if !errors.Is(err, kerr.RequestTimedOut) {
						t.Errorf("the interrupted change: got %v, want REQUEST_TIMED_OUT", err)
					}
				}
				c.CreateFlushed("t", healthy)
				if time.Since(began) > 4*time.Second {
					t.Errorf("creating a topic took %v", time.Since(began))
				}
				c.AwaitLeader(int(healthy), "led", healthy, 8*time.Second)
				release()
				c.AwaitISR(int(healthy), "led", 2, 4*time.Second)
				c.AwaitTopic("t", int(faulty))
			})
		})
	}
}
