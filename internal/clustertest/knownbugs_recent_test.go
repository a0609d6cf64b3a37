package clustertest

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/vfs"
)

// The leader's disk can be written but not read. Consumers get the records from the next leader.
func TestKAFKA16304(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(twoDirs, 1, 2, 3)
		c.createTopic("t", 1, 2, 3)
		c.produce("t", "a", "b")
		c.Node(1).FailDisk(syscall.EIO, func(op vfs.Op) bool { return op.Kind == vfs.OpRead && strings.Contains(op.Name, "/t-0/") })
		c.want("the first fetch", c.fetched(request[*kmsg.FetchResponse](c, 1, 9092, 12, fetchRequest(t0, 0))), "[t:KAFKA_STORAGE_ERROR]")
		time.Sleep(5 * time.Second)
		c.wantValues("t", "a", "b")
		p := c.partition(3, "t")
		c.want("leader and offline replicas", fmt.Sprint(p.Leader, p.OfflineReplicas), "2 [1]")
	})
}
