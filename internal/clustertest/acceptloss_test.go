package clustertest

import (
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum/rebuild"
	"github.com/gregor-kafka/gregor/vfs"
)

// backUp copies the disks of nodes. The result puts the copies back, and requires that the nodes are down.
func (c *testCluster) backUp(nodes ...int) (restore func()) {
	disks := map[int]*vfs.Mem{}
	for _, id := range nodes {
		disks[id] = c.Node(id).Disk.CrashClone(nil)
	}
	return func() {
		for id, disk := range disks {
			c.Node(id).Disk = disk
		}
	}
}

// All nodes but broker 3 are restored, and write another record at the same offset.
func TestAcceptedLossWaitsForRecovery(t *testing.T) {
	runSupervised(t, func(c *testCluster) {
		c.startSeparate("")
		for _, id := range []int{3, 2, 1} {
			c.Stop(id)
		}
		restore := c.backUp(1, 2, 4, 5, 6)
		c.start(recoveryBroker, 1, 2, 3)
		c.writeLate()
		c.Kill(4, 5, 6, 1, 2, 3)
		restore()
		c.start(recoveryController, 4, 5, 6)
		c.start(recoveryBroker, 1, 2)
		c.produce("t", "other")
		c.start(recoveryBroker+" gregor.accept.metadata.loss=true", 3)
		time.Sleep(time.Minute)
		c.want("brokers", c.liveBrokers(1), 2)
		c.want("logs set aside", c.metadataSetAside(3), 0)
		c.want("the log has the reason", strings.Contains(c.Node(3).Logged(), "no recovery has raised them"), true)

		c.wantRecovery(1, rebuild.Request{Execute: true, From: new(int32(1))}, "")
		time.Sleep(time.Minute)
		c.awaitISR(1, "t", 3, time.Minute)
		c.want("batches of broker 3", c.batches(3, t0), c.batches(1, t0))
	})
}
