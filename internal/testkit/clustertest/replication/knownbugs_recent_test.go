package replication

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// The leader's disk can be written but not read. Consumers get the records from the next leader.
func TestKAFKA16304(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.TwoDirs, 1, 2, 3)
		c.CreateTopic("t", 1, 2, 3)
		c.Produce("t", "a", "b")
		c.Node(1).FailDisk(syscall.EIO, func(op vfs.Op) bool { return op.Kind == vfs.OpRead && strings.Contains(op.Name, "/t-0/") })
		c.Want("the first fetch", c.Fetched(harness.Request[*kmsg.FetchResponse](c, 1, 9092, 12, harness.FetchRequest(harness.T0, 0))), "[t:KAFKA_STORAGE_ERROR]")
		time.Sleep(5 * time.Second)
		c.WantValues("t", "a", "b")
		p := c.FirstPartition(3, "t")
		c.Want("leader and offline replicas", fmt.Sprint(p.Leader, p.OfflineReplicas), "2 [1]")
	})
}
