package clustertest

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const bigSegment = "/data/big-0/00000000000000000000.log"

// withLargeCompactedLog runs a test after big has been made compacted and has filled more than half of each disk. Node 3 is stopped.
func withLargeCompactedLog(t *testing.T, test func(*smallCluster)) {
	withSmallDisks(t, 3, withHTTP, func(c *smallCluster) {
		c.setConfig(kmsg.ConfigResourceTypeTopic, "big", "cleanup.policy", "compact")
		client := c.client(kgo.DefaultProduceTopic("big"), kgo.ProducerBatchCompression(kgo.NoCompression()))
		for key := range 22 {
			c.Must(client.ProduceSync(c.Context(), kgo.KeySliceRecord(fmt.Append(nil, key), make([]byte, 512<<10))).FirstErr())
		}
		time.Sleep(time.Minute)
		c.Stop(3)
		test(c)
	})
}

// corruptBig overwrites bytes in one of the last batches of big on a node.
func (c *smallCluster) corruptBig(node int) {
	f, err := c.Node(node).Disk.OpenFile(bigSegment, os.O_RDWR, 0)
	c.Must(err)
	_, err = f.WriteAt([]byte("rot"), 20*(512<<10)+100_000)
	c.Must(errors.Join(err, f.Close()))
}

// startCopyingBig starts node 3 with a log of big that it has to copy again, because a reassignment has removed and added it.
// Node 2 is stopped, so the partition is not fully replicated even without node 3.
func (c *smallCluster) startCopyingBig() {
	c.Must(c.reassign(1, "big", []int32{1, 2}))
	c.awaitReassigned(1, time.Minute)
	c.Must(c.reassign(1, "big", []int32{1, 2, 3}))
	c.Stop(2)
	c.Start(3)
}

// wantCopiesOn3 checks how many directories node 3 has set aside after it has had time to remove them.
func (c *smallCluster) wantCopiesOn3(count int) {
	c.Helper()
	time.Sleep(time.Minute)
	c.want("directories that are set aside", len(c.dirsWith(3, "-stray")), count)
}

func (c *smallCluster) wasFull(node int) bool {
	return strings.Contains(c.Node(node).Logged(), "disk is full")
}

func TestRedundantCopyGivesWayBeforeTheDiskFills(t *testing.T) {
	withLargeCompactedLog(t, func(c *smallCluster) {
		c.startCopyingBig()
		c.awaitISR(1, "big", 2, time.Minute)
		c.want("a copy was set aside", strings.Contains(c.Node(3).Logged(), "data is set aside"), true)
		c.wantCopiesOn3(0)
		c.want("the disk was full", c.wasFull(3), false)
	})
}

// There is room for both copies at first, and then another program takes it.
func TestRedundantCopyGivesWayOnAFullDisk(t *testing.T) {
	withLargeCompactedLog(t, func(c *smallCluster) {
		c.disks[3].Size = 3 * smallDiskSize
		c.startCopyingBig()
		c.wantCopiesOn3(1)
		c.disks[3].Fill(c.Node(3).Disk)
		c.wantCopiesOn3(0)
		c.produceWithin("t", "d", time.Minute)
		c.awaitISR(1, "big", 2, time.Minute)
	})
}

func TestOnlyCopyStaysOnAFullDisk(t *testing.T) {
	withLargeCompactedLog(t, func(c *smallCluster) {
		c.Stop(2)
		c.Stop(1)
		c.corruptBig(1)
		c.corruptBig(2)
		c.Start(1, 2)
		c.awaitISR(1, "big", 2, time.Minute)
		c.startCopyingBig()
		time.Sleep(10 * time.Minute)
		c.want("the follower has tried to copy the log", c.wasFull(3), true)
		c.wantCopiesOn3(1)
	})
}
