package disks

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

const bigSegment = "/data/big-0/00000000000000000000.log"

// withLargeCompactedLog runs a test after big has been made compacted and has filled more than half of each disk. Node 3 is stopped.
func withLargeCompactedLog(t *testing.T, test func(*harness.SmallCluster)) {
	harness.WithSmallDisks(t, 3, harness.WithHTTP, func(c *harness.SmallCluster) {
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "big", "cleanup.policy", "compact")
		client := c.FastClient(kgo.DefaultProduceTopic("big"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		for key := range 22 {
			c.Must(client.ProduceSync(c.Context(), kgo.KeySliceRecord(fmt.Append(nil, key), make([]byte, 512<<10))).FirstErr())
		}
		time.Sleep(time.Minute)
		c.Stop(3)
		test(c)
	})
}

// corruptBig overwrites bytes in one of the last batches of big on a node.
func corruptBig(c *harness.SmallCluster, node int) {
	f, err := c.Node(node).Disk.OpenFile(bigSegment, os.O_RDWR, 0)
	c.Must(err)
	_, err = f.WriteAt([]byte("rot"), 20*(512<<10)+100_000)
	c.Must(errors.Join(err, f.Close()))
}

// startCopyingBig starts node 3 with a log of big that it has to copy again, because a reassignment has removed and added it.
// Node 2 is stopped, so the partition is not fully replicated even without node 3.
func startCopyingBig(c *harness.SmallCluster) {
	c.Must(c.Reassign(1, "big", []int32{1, 2}))
	c.AwaitReassigned(1, time.Minute)
	c.Must(c.Reassign(1, "big", []int32{1, 2, 3}))
	c.Stop(2)
	c.Start(3)
}

// wantCopiesOn3 checks how many directories node 3 has set aside after it has had time to remove them.
func wantCopiesOn3(c *harness.SmallCluster, count int) {
	c.Helper()
	time.Sleep(time.Minute)
	c.Want("directories that are set aside", len(c.DirsWith(3, "-stray")), count)
}

func wasFull(c *harness.SmallCluster, node int) bool {
	return strings.Contains(c.Node(node).Logged(), "disk is full")
}

func TestRedundantCopyGivesWayBeforeTheDiskFills(t *testing.T) {
	withLargeCompactedLog(t, func(c *harness.SmallCluster) {
		startCopyingBig(c)
		c.AwaitISR(1, "big", 2, time.Minute)
		c.Want("a copy was set aside", strings.Contains(c.Node(3).Logged(), "data is set aside"), true)
		wantCopiesOn3(c, 0)
		c.Want("the disk was full", wasFull(c, 3), false)
	})
}

// There is room for both copies at first, and then another program takes it.
func TestRedundantCopyGivesWayOnAFullDisk(t *testing.T) {
	withLargeCompactedLog(t, func(c *harness.SmallCluster) {
		c.Disks[3].Size = 3 * harness.SmallDiskSize
		startCopyingBig(c)
		wantCopiesOn3(c, 1)
		c.Disks[3].Fill(c.Node(3).Disk)
		wantCopiesOn3(c, 0)
		c.ProduceWithin("t", "d", time.Minute)
		c.AwaitISR(1, "big", 2, time.Minute)
	})
}

func TestOnlyCopyStaysOnAFullDisk(t *testing.T) {
	withLargeCompactedLog(t, func(c *harness.SmallCluster) {
		c.Stop(2)
		c.Stop(1)
		corruptBig(c, 1)
		corruptBig(c, 2)
		c.Start(1, 2)
		c.AwaitISR(1, "big", 2, time.Minute)
		startCopyingBig(c)
		time.Sleep(10 * time.Minute)
		c.Want("the follower has tried to copy the log", wasFull(c, 3), true)
		wantCopiesOn3(c, 1)
	})
}
