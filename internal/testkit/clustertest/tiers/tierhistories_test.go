package tiers

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/offline/restore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

const flushedLosableCatalog = "log.flush.interval.messages=1 " + catalogMayBeLost

// takeOver stops the cluster, and returns a running node that is restored from its tier.
func (c *owningCluster) takeOver(uploadedBefore time.Time) *owningCluster {
	c.Stop(c.nodes...)
	next := newOwningCluster(c.TB, c.volume, 1)
	next.Node(1).Disk = vfs.NewMem()
	_, err := restore.Run(c.Context(), restore.Options{
		Source: restore.Bucket{Config: tierOf(c.TestCluster, quickTiering+"gregor.tier=file:///tier"), Storage: c.storage()},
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
	rollBack := c.BackUp(c.nodes...)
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
		dropCatalogTopic(c.TestCluster)
		time.Sleep(time.Minute)
		wantTierRebuild(c.TestCluster, admin.TierRebuildOptions{}, true, "discarded")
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
		harness.WithStore(t, func(c harness.StoreCluster) {
			c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.TieredTopic("first", 1)))
			c.CreateTopic("t", 2, 3)
			goBack := c.BackUpMetadataLogs()
			c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "true")
			c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "local.retention.bytes", "0")
			c.MoveToTier(2, "a", "b")
			goBack()
			for _, id := range c.IDs() {
				c.Must(c.Node(id).Disk.Remove(harness.AppliedPath))
			}
			c.Must(c.Store.Delete(c.Context(), c.Store.Keys("gregor-state/")...))
			for range 2 {
				c.Stop(1, 2, 3)
				c.Start(1, 2, 3)
				time.Sleep(time.Minute)
				c.WantValues("t", "a", "b")
				c.AwaitReport("its tiering config is lost")
			}
			c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", remedy, "true")
			time.Sleep(time.Minute)
			c.AwaitReport("")
			if remedy == "remote.storage.enable" {
				c.WantValues("t", "a", "b")
				c.AwaitUploaded(2)
			} else {
				c.AwaitUploaded(0)
			}
		})
	}
}

func TestTieringSwitchedOffWhileBrokerIsDown(t *testing.T) {
	harness.WithStore(t, func(c harness.StoreCluster) {
		c.CreateTiered(2, 3)
		c.MoveToTier(2, "a")
		c.AwaitBody(3, "/tier?topic=t", `"localStart": 1`)
		c.Stop(3)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.log.delete.on.disable", "true")
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "false")
		c.AwaitUploaded(0)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.log.delete.on.disable", "false")
		c.Start(3)
		time.Sleep(time.Minute)
		c.AwaitReport("")
		c.WantLogStarts(1, 2, 3)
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
			c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "-1")
			c.volume.Heal()
			time.Sleep(time.Minute)
			c.add("b")
			c.wantSettled("b")
		})
	}
	runOwning(t, 3, "one broker", func(c *owningCluster) {
		c.boot("")
		node := c.ActiveController(1)%3 + 1
		c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.TieredTopic("t", node)))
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
	harness.WithStore(t, func(c harness.StoreCluster) {
		if !elr {
			c.DisableELR()
		}
		c.CreateTiered(3)
		c.MoveToTier(3, "a")
		c.Stop(3)
		rollBack := c.BackUp(3)
		c.Start(3)
		c.Produce("t", "b")
		c.AwaitUploaded(2)
		time.Sleep(time.Second)
		c.Stop(3)
		rollBack()
		c.Store.Down() // delays the comparison
		time.AfterFunc(20*time.Second, c.Store.Heal)
		c.Start(3)
		c.ProduceWithin("t", "c", 2*time.Minute)
		time.Sleep(time.Minute)
		c.WantValues("t", "a", "b", "c")
		c.AwaitReport("")
	})
}
