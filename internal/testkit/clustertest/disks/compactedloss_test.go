package disks

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// A new follower of a compacted topic records the offset that it skips, so the last intact copy is not redundant. It becomes so
// when the operator accepts the loss as docs/recovery.md describes.
func TestLossInCompactedTopic(t *testing.T) {
	withCompactedTopic(t, func(c *harness.TestCluster, produce func(key string)) {
		c.Stop(5)
		c.Must(c.Reassign(1, "t", []int32{4}))
		c.Stop(4)
		c.CorruptBatch(4, 1)
		c.Start(4)
		c.Must(c.Reassign(1, "t", []int32{4, 1, 2}))
		c.AwaitReassigned(1, time.Minute)
		time.Sleep(time.Minute)
		for _, node := range []int{4, 1, 2} {
			c.Want("before the loss is accepted", c.OffsetStates(node), "r!r")
		}
		c.Start(5)
		time.Sleep(time.Minute)
		wantSetAside(c, "5 t reassigned")
		c.Stop(2)
		c.Must(c.Node(2).Disk.Remove("/data/t-0/gregor-losses"))
		c.Start(2)
		time.Sleep(5 * time.Minute)
		for _, node := range []int{4, 1, 2} {
			c.Want("afterwards", c.OffsetStates(node), "r-r")
		}
		wantSetAside(c)
	})
}

// withCompactedTopic runs a test on the brokers 4 and 5, which have topic t with the keys a, b and c.
func withCompactedTopic(t *testing.T, test func(c *harness.TestCluster, produce func(key string))) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.WithHTTP, "log.cleanup.policy=compact min.insync.replicas=1")
		c.AddBroker()
		c.AddBroker()
		c.CreateTopic("t", 4, 5)
		produce := func(key string) {
			client := c.FastClient(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))
			defer client.Close()
			c.Must(client.ProduceSync(c.Context(), kgo.KeySliceRecord([]byte(key), make([]byte, 1000))).FirstErr())
		}
		produce("a")
		produce("b")
		produce("c")
		test(c, produce)
	})
}
