package replication

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// While a follower's write to one partition hangs, its fetcher serves the others. Their responses must not overwrite the
// records of that write.
func TestHangingAppendDelaysNoOtherPartition(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, "")
		for _, name := range []string{"slow", "hot"} {
			c.CreateTopic(name, 1, 2, 3)
			c.Produce(name, "first")
		}
		c.Node(2).Disk.SetHook(func(op vfs.Op) error {
			if op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, "/slow-0/00000000000000000000.log") {
				time.Sleep(3 * time.Second)
			}
			return nil
		})
		client := c.FastClient(kgo.DefaultProduceTopic("slow"), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		defer client.Close()
		c.Must(client.ProduceSync(t.Context(), kgo.StringRecord("second")).FirstErr())
		began := time.Now()
		c.Produce("hot", "a", "b", "c")
		if took := time.Since(began); took > 500*time.Millisecond {
			t.Errorf("writes to another topic took %v, want at most 500ms", took)
		}
		c.Want("the follower's log end during the write", c.LogEnd("slow", 2), int64(1))
		time.Sleep(4 * time.Second)
		c.WantValues("slow", "first", "second")
		slow := topic.Partition{Topic: "slow"}
		c.Want("the follower's second batch", string(c.Batches(2, slow)[1]), string(c.Batches(1, slow)[1]))
	})
}
