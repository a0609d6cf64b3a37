package replication

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func TestFetchNamesTheLeaderOnlyWithItsAddress(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		c.CreateTopic("t", 1)
		req := harness.FetchRequest(harness.T0, 0)
		req.Topics[0].TopicID = harness.Request[*kmsg.MetadataResponse](c, 1, 9092, 12, &kmsg.MetadataRequest{}).Topics[0].TopicID
		for version, want := range map[int16]string{12: "-1 0", 15: "-1 0", 16: "1 1"} {
			resp := harness.Request[*kmsg.FetchResponse](c, 2, 9092, version, req)
			c.Want(fmt.Sprint("leader and addresses in version ", version), fmt.Sprint(resp.Topics[0].Partitions[0].CurrentLeader.LeaderID, len(resp.Brokers)), want)
		}
	})
}

func TestPlannedStopRedirectsConnectedClients(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.StartDedicated(t, 1, harness.LeaderAlone)
		c.CreateTopic("t", 1, 2, 3)
		timeToStop := func(node int) time.Duration {
			began := time.Now()
			c.Stop(node)
			return time.Since(began).Truncate(time.Second)
		}
		c.Want("the stop of a broker without clients", timeToStop(3), time.Duration(0))

		consumer := c.Connect(1, 9092)
		defer consumer.Close()
		fetch := func() int16 {
			resp, err := consumer.Request(c.Context(), harness.FetchRequest(harness.T0, 0), 10)
			c.Must(err)
			return resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode
		}
		c.WantCode("before the stop", fetch(), nil)
		took := make(chan time.Duration)
		go func() { took <- timeToStop(1) }()
		time.Sleep(1500 * time.Millisecond)
		c.WantCode("after the handover", fetch(), kerr.NotLeaderForPartition)
		c.Want("the stop of a broker with a consumer", <-took, 2*time.Second)

		c.Produce("t", "a")
		last := c.Connect(2, 9092)
		defer last.Close()
		_, err := last.Request(c.Context(), harness.FetchRequest(harness.T0, 0), 10)
		c.Must(err)
		c.Want("the stop of the last broker", timeToStop(2), time.Duration(0))
	})
}

func TestSilentBrokerKeepsWhatNoOtherCanLead(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.StartDedicated(t, 1, "")
		c.CreateTopic("t", 1, 2, 3)
		c.CreateTopic("single", 1)
		time.Sleep(3 * time.Second)
		view := func(name string) string {
			resp := harness.Request[*kmsg.MetadataResponse](c, 2, 9092, 12, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}})
			p := resp.Topics[0].Partitions[0]
			return fmt.Sprintf("leader %d in epoch %d, %d brokers", p.Leader, p.LeaderEpoch, len(resp.Brokers))
		}
		c.CutFromNodes(1)
		time.Sleep(5 * time.Second)
		c.Want("the replicated topic", view("t"), "leader 2 in epoch 1, 2 brokers")
		c.Want("the topic with one replica", view("single"), "leader 1 in epoch 0, 3 brokers")
		c.Network.Heal()
		time.Sleep(20 * time.Second)
		c.Want("after a short silence", view("single"), "leader 1 in epoch 0, 3 brokers")

		c.CutFromNodes(1)
		time.Sleep(12 * time.Second)
		c.Want("after a whole session", view("single"), "leader -1 in epoch 1, 2 brokers")
	})
}

func TestRestartDuringMoveOfCompactedPartition(t *testing.T) {
	t.Parallel()
	f := func(name string, whileDown func(c *harness.TestCluster), copiesAgain bool) {
		bubble.Test(t, func(t *testing.T) {
			c := harness.StartDedicated(t, 1, "replica.fetch.max.bytes=20200 log.cleanup.policy=compact min.insync.replicas=1")
			c.CreateTopic("t", 1)
			client := c.FastClient(kgo.ProducerBatchCompression(kgo.NoCompression()))
			for i := range 100 {
				c.Must(client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Key: fmt.Append(nil, i), Value: make([]byte, 10_000)}).FirstErr())
			}
			c.Stop(1) // so that the records are from an earlier leader epoch
			c.Start(1)
			c.SetConfig(kmsg.ConfigResourceTypeBroker, "", "leader.replication.throttled.rate", "50000")
			c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "leader.replication.throttled.replicas", "*")
			c.Must(c.Reassign(1, "t", []int32{1, 2}))
			time.Sleep(10 * time.Second)
			c.Stop(2)
			whileDown(c)
			c.Start(2)
			c.AwaitReassigned(1, 2*time.Minute)
			c.Want(name+": copied again", len(c.Logged(0, "copy it from the leader again")) > 0, copiesAgain)
			time.Sleep(10 * time.Second)
			c.WantHolds()
			c.Want(name+": set aside", len(c.DirsWith(2, "-stray")), 0)
		})
	}
	f("a restart", func(*harness.TestCluster) {}, false)
	f("removed and added again", func(c *harness.TestCluster) {
		c.Must(c.Reassign(1, "t", nil))
		c.Must(c.Reassign(1, "t", []int32{1, 2}))
	}, true)
}

func TestLeaderServesConsumerThatCannotFollowRedirects(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, "broker.rack=rack{id} replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector")
		c.CreateFilled(1, 2, 3)
		consumer := c.Connect(1, 9092)
		defer consumer.Close()
		req := harness.FetchRequest(harness.T0, 0)
		req.Rack = "rack3"
		var preferred []int32
		for _, pause := range []time.Duration{0, time.Minute, 0, 0, 0, time.Minute} {
			time.Sleep(pause)
			resp, err := consumer.Request(c.Context(), req, 11)
			c.Must(err)
			p := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
			c.Want("records without a redirect", len(p.RecordBatches) > 0, p.PreferredReadReplica < 0)
			preferred = append(preferred, p.PreferredReadReplica)
		}
		c.Want("preferred replicas", fmt.Sprint(preferred), "[3 3 3 -1 -1 3]")
	})
}

func TestWaitingFetchLearnsThatItsPartitionHasMoved(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		c.CreateTopic("t", 1)
		req := harness.FetchRequest(harness.T0, 0)
		req.MinBytes, req.MaxWaitMillis = 1, 20_000
		code := make(chan int16)
		go func() {
			code <- harness.Request[*kmsg.FetchResponse](c, 1, 9092, 12, req).Topics[0].Partitions[0].ErrorCode
		}()
		time.Sleep(time.Second)
		c.Must(c.Reassign(1, "t", []int32{2}))
		c.WantCode("the waiting fetch", <-code, kerr.NotLeaderForPartition)
	})
}
