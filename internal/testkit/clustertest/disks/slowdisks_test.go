package disks

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// All replicas roll at the same moment, and the sync of the sealed segment is slow on each of them.
func TestSlowBackgroundSyncStopsNoWrites(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.WithHTTP, harness.ShortStallTimeout, "min.insync.replicas=2", "log.roll.ms=500",
			"log.flush.interval.ms=1000")
		c.CreateTopic("t", 1, 2, 3)
		c.Produce("t", "first")
		for id := 1; id <= 3; id++ {
			c.Node(id).HangDisk(cluster.SyncOf("/t-0/00000000000000000000.log"))
		}
		for range 8 {
			time.Sleep(time.Second)
			c.ProduceWithin("t", "rolls", 500*time.Millisecond)
			c.AwaitISR(1, "t", 3, 0)
		}
		c.AwaitLeader(1, "t", 1, 0)
		status, health := c.Get(1, "/health")
		_, metrics := c.Get(1, "/metrics")
		if status != 200 || !strings.Contains(health, "/data is slow") || !strings.Contains(metrics, `gregor_log_directory_slow{logdirectory="/data"} 1`) {
			t.Errorf("got %d %s, want a ready node with a warning and the metric", status, health)
		}
	})
}

// Clients of one topic wait for a sync on every broker. Another topic keeps min.insync.replicas.
func TestAllDisksStalled(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.WithHTTP, harness.ShortStallTimeout, "min.insync.replicas=2", "log.flush.interval.messages=1")
		c.CreateTopic("t", 1, 2, 3)
		for id := range int32(3) {
			c.CreateTopic(fmt.Sprint("lone", id+1), id+1)
			c.Produce(fmt.Sprint("lone", id+1), "first")
		}
		for id := 1; id <= 3; id++ {
			c.Node(id).HangLog(fmt.Sprint("lone", id))
			c.FastClient(kgo.DefaultProduceTopic(fmt.Sprint("lone", id))).Produce(t.Context(), kgo.StringRecord("x"), nil)
		}
		for range 12 {
			time.Sleep(500 * time.Millisecond)
			c.ProduceWithin("t", "x", 2*time.Second)
		}
		c.AwaitISR(1, "t", 2, 0)
		for id := 1; id <= 3; id++ {
			c.AwaitHealth(id, "has stalled", 0)
		}
	})
}

// A leader whose disk hangs is replaced even if min.insync.replicas keeps it in the ISR.
func TestStalledLeaderAtMinISR(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.ShortStallTimeout, "min.insync.replicas=2")
		c.CreateTopic("t", 1, 2)
		c.Produce("t", "before")
		time.Sleep(time.Second) // the follower learns the high watermark
		release := c.Node(1).HangDisk(func(op vfs.Op) bool { return op.Kind == vfs.OpMkdir })
		c.Must(harness.TryCreate(t.Context(), c.ClientOf(2).Broker(2), harness.Assigned("new", 1)))
		c.AwaitLeader(2, "t", 2, 4*time.Second)
		c.AwaitISR(2, "t", 2, 0)
		c.WantValues("t", "before")
		release()
		c.ProduceWithin("t", "after", 2*time.Second)
	})
}
