package disks

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// On a real file system, each call that blocks would occupy a thread.
func TestWaitingFetchesOccupyFewThreads(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const consumers, blockedMax = 60, 16
		c := harness.Start(t, 3)
		c.CreateTopic("cold", 1)
		c.CreateTopic("hot", 1)
		c.Produce("cold", "a")
		c.Produce("cold", "b")
		c.WantValues("cold", "a", "b")
		var blocked atomic.Int32
		release := c.Node(1).HangDisk(func(op vfs.Op) bool {
			return op.Kind == vfs.OpRead && strings.Contains(op.Name, "/cold-0/") && blocked.Add(1) > 0
		})
		var polls sync.WaitGroup
		for range consumers {
			client := c.FastClient(kgo.ConsumeTopics("cold"))
			polls.Go(func() {
				fetches := client.PollFetches(t.Context())
				if fetches.NumRecords() == 0 {
					t.Errorf("a consumer got no records: %v", fetches.Err())
				}
			})
		}
		time.Sleep(2 * time.Second)
		if blocked.Load() == 0 || blocked.Load() > blockedMax {
			t.Errorf("%d reads are blocked, want 1 to %d", blocked.Load(), blockedMax)
		}
		c.ProduceWithin("hot", "x", time.Second)
		c.WantValues("hot", "x")
		release()
		polls.Wait()
	})
}
