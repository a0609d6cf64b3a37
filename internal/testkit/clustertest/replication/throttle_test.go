package replication

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// 100 batches of 10 KB are copied from broker 1 to broker 3 at 100 KB/s if the topic's throttle names the right
// replica. Broker 2 is in sync, so it is never throttled.
func TestThrottledReplicas(t *testing.T) {
	t.Parallel()
	f := func(side, replicas string, want time.Duration) {
		bubble.Test(t, func(t *testing.T) {
			c := harness.Start(t, 3, "replica.fetch.max.bytes=20200")
			c.CreateTopic("t", 1, 2)
			client := c.FastClient(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
			admin, key := kadm.NewClient(client), side+".replication.throttled."
			_, rateErr := admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: key + "rate", Value: new("100000")}}, 1, 2, 3)
			_, err := admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: key + "replicas", Value: &replicas}}, "t")
			time.Sleep(time.Second)
			began := time.Now()
			for range 100 {
				err = errors.Join(err, client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 10_000)}).FirstErr())
			}
			c.Must(errors.Join(rateErr, err, c.Reassign(1, "t", []int32{1, 2, 3})))
			c.AwaitReassigned(1, time.Minute)
			if took := time.Since(began); (took - want).Abs() > time.Second {
				t.Errorf("%sreplicas=%s: copied in %v, want %v", key, replicas, took, want)
			}
		})
	}
	f("leader", "*", 10*time.Second)
	f("leader", "1:2, 0:1", 10*time.Second)
	f("leader", "0:3,1:1", 0)
	f("follower", "0:2,0:3", 10*time.Second)
	f("follower", "0:1,0:2", 0)
}

// A move that is throttled to one byte a second finishes soon after the throttle is raised or removed, on either side.
func TestThrottleLifted(t *testing.T) {
	t.Parallel()
	f := func(side, what string, op kadm.IncrementalOp) {
		bubble.Test(t, func(t *testing.T) {
			c := harness.Start(t, 2, "replica.fetch.max.bytes=1")
			c.CreateFlushed("t", 1)
			client := c.FastClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
			admin, key := kadm.NewClient(client), side+".replication.throttled."
			var err error
			alter := func(what string, op kadm.IncrementalOp, value string) {
				var failed error
				change := []kadm.AlterConfig{{Op: op, Name: key + what, Value: &value}}
				if what == "rate" {
					_, failed = admin.AlterBrokerConfigs(t.Context(), change, 1, 2)
				} else {
					_, failed = admin.AlterTopicConfigs(t.Context(), change, "t")
				}
				err = errors.Join(err, failed)
			}
			for range 3 {
				err = errors.Join(err, client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, 4000)}).FirstErr())
			}
			alter("rate", kadm.SetConfig, "1")
			alter("replicas", kadm.SetConfig, "*")
			err = errors.Join(err, c.Reassign(1, "t", []int32{1, 2}))
			time.Sleep(5 * time.Second)
			if isr := c.FirstPartition(1, "t").ISR; len(isr) != 1 {
				t.Fatalf("%s: the ISR is %v under the throttle", side, isr)
			}
			alter(what, op, "1000000")
			if err != nil {
				t.Fatal(err)
			}
			c.AwaitReassigned(1, 2*time.Second)
		})
	}
	for _, side := range []string{"follower", "leader"} {
		f(side, "rate", kadm.SetConfig)
		f(side, "rate", kadm.DeleteConfig)
		f(side, "replicas", kadm.DeleteConfig)
	}
}

func TestEmptyDiskIsFilledUnderThrottle(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const file = harness.ThreeVoters + " replica.fetch.max.bytes=1100"
		c.StartWith(file, 1, 2, 3)
		c.CreateFilled(1, 2, 3)
		c.SetConfig(kmsg.ConfigResourceTypeBroker, "1", "leader.replication.throttled.rate", "40")
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "leader.replication.throttled.replicas", "*")
		c.Node(3).ReplaceDisk()
		c.StartWith(file, 3)
		c.Want("replicas in sync after 15 s of 3 KB at 40 bytes a second", len(c.FirstPartition(1, "t").ISR), 2)
		time.Sleep(time.Minute)
		c.Want("replicas in sync a minute later", len(c.FirstPartition(1, "t").ISR), 3)
	})
}

// The high watermark waits for a follower that has caught up, before it is in the ISR. The copy of the large topic
// uses up the quota, so a throttle on that follower would stall the producer of the small topic.
func TestThrottleDoesNotDelayProducers(t *testing.T) {
	t.Parallel()
	f := func(t *testing.T, side string) {
		bubble.Test(t, func(t *testing.T) {
			c := harness.Start(t, 3, "replica.fetch.max.bytes=100000")
			c.Link(3, 1).SetDelay(func() time.Duration { return 150 * time.Millisecond }) // records arrive between fetches
			c.CreateTopic("large", 1, 2)
			c.CreateTopic("t", 1, 2)
			client := c.FastClient(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
			produce := func(topic string, size int) time.Duration {
				began := time.Now()
				c.Must(client.ProduceSync(t.Context(), &kgo.Record{Topic: topic, Value: make([]byte, size)}).FirstErr())
				return time.Since(began)
			}
			for range 10 {
				produce("large", 90_000)
			}
			produce("t", 10)
			key := side + ".replication.throttled."
			rate := []kadm.AlterConfig{{Name: key + "rate", Value: new("10000")}}
			_, err := kadm.NewClient(client).AlterBrokerConfigs(t.Context(), rate, 1, 3)
			c.Must(err)
			c.SetConfig(kmsg.ConfigResourceTypeTopic, "large", key+"replicas", "*")
			c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", key+"replicas", "*")
			time.Sleep(time.Second)
			c.Must(errors.Join(c.Reassign(1, "large", []int32{1, 2, 3}), c.Reassign(1, "t", []int32{1, 2, 3})))

			var slowest time.Duration
			for end := time.Now().Add(40 * time.Second); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
				slowest = max(slowest, produce("t", 10))
			}
			if slowest > 2*time.Second {
				t.Errorf("with a throttle on the %s, a write took %v", side, slowest)
			}
			c.Want("in-sync replicas of the small topic", len(c.FirstPartition(1, "t").ISR), 3)
			c.Want("in-sync replicas of the large topic", len(c.FirstPartition(1, "large").ISR), 2)
		})
	}
	for _, side := range []string{"leader", "follower"} {
		t.Run(side, func(t *testing.T) { f(t, side) })
	}
}
