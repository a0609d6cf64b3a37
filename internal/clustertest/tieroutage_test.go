package clustertest

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/objectstore/storetest"
	"github.com/gregor-kafka/gregor/vfs"
)

// crashAll kills all nodes. With powerLoss, their disks keep only what was synced.
func (c *owningCluster) crashAll(powerLoss bool) {
	synced := map[int]*vfs.Mem{}
	if powerLoss {
		for _, id := range c.nodes {
			synced[id] = c.Node(id).Disk.CrashClone(nil)
		}
	}
	c.Kill(c.nodes...)
	for id, disk := range synced {
		c.Node(id).Disk = disk
	}
}

func TestCrashOfAllBrokersDuringStoreOutage(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]storetest.Fault{"down": {Err: storetest.ErrDown}, "hanging": {Hang: true}} {
		for _, size := range []int{1, 3} {
			for _, powerLoss := range []bool{false, true} {
				runOwning(t, size, fmt.Sprint(name, ",powerLoss=", powerLoss), func(c *owningCluster) {
					c.begin("", "a")
					c.Must(tryCreate(c.Context(), c.clientOf(1), tieredTopic("empty", []int32{1, 2, 3}[:size]...)))
					c.volume.SetFault(fault)
					c.add("b")
					c.crashAll(powerLoss)
					c.boot("")
					c.produceWithin("t", "c", 30*time.Second)
					c.produceWithin("empty", "a", 10*time.Second)
					c.volume.Heal()
					time.Sleep(time.Minute)
					c.wantSettled("a", "b", "c")
				})
			}
		}
	}
}

func TestLeaderThatLacksUploadWaitsForStore(t *testing.T) {
	withStore(t, func(c storeCluster) {
		c.createTiered(2, 3)
		c.moveToTier(2, "a")
		c.Stop(3)
		c.produce("t", "b")
		c.awaitUploaded(2)
		time.Sleep(time.Second)
		c.Stop(2)
		c.store.Down()
		c.Start(3)
		time.Sleep(15 * time.Second)
		c.electUncleanly()
		time.Sleep(time.Minute)
		c.wantCode("produce", c.produceBatch(3, 0), kerr.NotLeaderForPartition)
		c.store.Heal()
		c.produceWithin("t", "c", time.Minute)
		c.wantValues("t", "a", "b", "c")
	})
}
