package clustertest

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/random"
	"github.com/gregor-kafka/gregor/vfs"
)

const flushedLosableCatalog = "log.flush.interval.messages=1 " + catalogMayBeLost

// takeOver stops the cluster, and returns a running node that is restored from its tier.
func (c *owningCluster) takeOver(uploadedBefore time.Time) *owningCluster {
	c.Stop(c.nodes...)
	next := newOwningCluster(c.TB, c.volume, 1)
	next.Node(1).Disk = vfs.NewMem()
	_, err := restore.Run(c.Context(), restore.Options{
		Source: restore.Bucket{Config: c.tierOf(quickTiering + "gregor.tier=file:///tier"), Storage: c.storage()},
		FS:     next.Node(1).Disk, Dir: "/data", Brokers: []int32{1}, UploadedBefore: uploadedBefore,
		Random: random.Host(fmt.Sprint("restore", time.Now())), Now: time.Now,
	})
	c.Must(err)
	next.boot(flushedLosableCatalog)
	return next
}

// rollBackAndClaim leaves t with the record a, and the tier with two more segments of a later leader epoch.
func (c *owningCluster) rollBackAndClaim() {
	c.begin(flushedLosableCatalog, "a")
	rollBack := c.backUp(c.nodes...)
	if len(c.nodes) == 1 {
		c.Kill(1) // gives both histories the same leader epoch
	}
	c.boot(flushedLosableCatalog)
	c.add("x", "y")
	c.Kill(c.nodes...)
	rollBack()
	c.boot(flushedLosableCatalog)
	time.Sleep(time.Minute)
	c.claim()
	c.wantSettled("a")
}

// crashAndContinue causes a best-log election, whose leader searches the bucket.
func (c *owningCluster) crashAndContinue() {
	c.Kill(c.nodes...)
	c.boot(flushedLosableCatalog)
	time.Sleep(time.Minute)
	c.add("b")
	c.wantSettled("a", "b")
}

func TestDiscardedUploadsAreNotAdopted(t *testing.T) {
	t.Parallel()
	runOwning(t, 3, "election", func(c *owningCluster) {
		c.rollBackAndClaim()
		c.crashAndContinue()
		c.wantRemote(4)
	})
	runOwning(t, 1, "rebuild", func(c *owningCluster) {
		c.rollBackAndClaim()
		c.add("b", "c")
		c.dropCatalogTopic()
		time.Sleep(time.Minute)
		c.wantTierRebuild(admin.TierRebuildOptions{}, true, "discarded")
		c.wantSettled("a", "b", "c")
		c.wantRemote(5)
	})
	runOwning(t, 1, "restore", func(c *owningCluster) {
		c.rollBackAndClaim()
		next := c.takeOver(time.Time{})
		next.add("b")
		next.wantSettled("a", "b")
		c.wantRemote(4)
	})
	runOwning(t, 1, "left out by a restore", func(c *owningCluster) {
		c.begin("", "a")
		before := time.Now()
		c.add("x")
		c = c.takeOver(before)
		c.wantSettled("a")
		c = c.takeOver(time.Time{})
		c.wantSettled("a")
		c = c.takeOver(time.Now()) // takes the segment back
		c.wantSettled("a", "x")
		c.takeOver(time.Time{}).wantSettled("a", "x")
	})
	runOwning(t, 1, "clone", func(c *owningCluster) {
		c.begin(flushedLosableCatalog, "a")
		clone := c.clone()
		clone.boot("")
		clone.add("x")
		clone.Kill(1)
		c.wantRemote(2)
		time.Sleep(70 * time.Second)
		c.takeOver(time.Time{}).wantSettled("a")
	})
}

func TestLostTieringConfigWithoutAppliedMetadata(t *testing.T) {
	for _, remedy := range []string{"remote.storage.enable", "remote.log.delete.on.disable"} {
		withStore(t, func(c storeCluster) {
			c.Must(tryCreate(c.Context(), c.clientOf(1), tieredTopic("first", 1)))
			c.createTopic("t", 2, 3)
			goBack := c.backUpMetadataLogs()
			c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "true")
			c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "local.retention.bytes", "0")
			c.moveToTier(2, "a", "b")
			goBack()
			for _, id := range c.IDs() {
				c.Must(c.Node(id).Disk.Remove(appliedPath))
			}
			c.Must(c.store.Delete(c.Context(), c.store.Keys("gregor-state/")...))
			for range 2 {
				c.Stop(1, 2, 3)
				c.Start(1, 2, 3)
				time.Sleep(time.Minute)
				c.wantValues("t", "a", "b")
				c.awaitReport("its tiering config is lost")
			}
			c.setConfig(kmsg.ConfigResourceTypeTopic, "t", remedy, "true")
			time.Sleep(time.Minute)
			c.awaitReport("")
			if remedy == "remote.storage.enable" {
				c.wantValues("t", "a", "b")
				c.awaitUploaded(2)
			} else {
				c.awaitUploaded(0)
			}
		})
	}
}

func TestTieringSwitchedOffWhileBrokerIsDown(t *testing.T) {
	withStore(t, func(c storeCluster) {
		c.createTiered(2, 3)
		c.moveToTier(2, "a")
		c.awaitBody(3, "/tier?topic=t", `"localStart": 1`)
		c.Stop(3)
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.log.delete.on.disable", "true")
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "false")
		c.awaitUploaded(0)
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.log.delete.on.disable", "false")
		c.Start(3)
		time.Sleep(time.Minute)
		c.awaitReport("")
		c.wantLogStarts(1, 2, 3)
	})
}

func (c *owningCluster) fillStore() {
	c.volume.SetHook(func(r storetest.Request) (f storetest.Fault) {
		if r.Op == storetest.Put {
			f.Err = errors.New("quota exceeded")
		}
		return f
	})
}

func TestFullStoreAtStartup(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		runOwning(t, size, "all nodes", func(c *owningCluster) {
			c.begin("", "a")
			c.fillStore()
			c.boot("")
			c.expireAll()
			time.Sleep(time.Minute)
			c.wantRemote(1)
			c.claim()
			time.Sleep(time.Minute)
			c.wantRemote(0)
			c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "-1")
			c.volume.Heal()
			time.Sleep(time.Minute)
			c.add("b")
			c.wantSettled("b")
		})
	}
	runOwning(t, 3, "one broker", func(c *owningCluster) {
		c.boot("")
		node := c.activeController(1)%3 + 1
		c.Must(tryCreate(c.Context(), c.clientOf(1), tieredTopic("t", node)))
		c.add("a")
		c.wantRemote(1)
		c.fillStore()
		c.boot("", int(node))
		c.expireAll()
		time.Sleep(time.Minute)
		c.wantRemote(0)
	})
	runOwning(t, 1, "clone of a cluster that may delete", func(c *owningCluster) {
		c.begin(flushedLosableCatalog, "a")
		c.fillStore()
		c.boot("")
		time.Sleep(time.Minute)
		c.claim()
		clone := c.clone()
		clone.boot("")
		clone.expireAll()
		time.Sleep(2 * time.Minute)
		c.wantRemote(1)
	})
}

func TestOnlyReplicaReturnsToCleanSnapshot(t *testing.T) {
	for _, elr := range []bool{true, false} {
		t.Run(fmt.Sprint("elr=", elr), func(t *testing.T) { returnToCleanSnapshot(t, elr) })
	}
}

func returnToCleanSnapshot(t *testing.T, elr bool) {
	withStore(t, func(c storeCluster) {
		if !elr {
			c.disableELR()
		}
		c.createTiered(3)
		c.moveToTier(3, "a")
		c.Stop(3)
		rollBack := c.backUp(3)
		c.Start(3)
		c.produce("t", "b")
		c.awaitUploaded(2)
		time.Sleep(time.Second)
		c.Stop(3)
		rollBack()
		c.store.Down() // delays the comparison
		time.AfterFunc(20*time.Second, c.store.Heal)
		c.Start(3)
		c.produceWithin("t", "c", 2*time.Minute)
		time.Sleep(time.Minute)
		c.wantValues("t", "a", "b", "c")
		c.awaitReport("")
	})
}
