package tiers

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func TestRebuildGivesUpNothingInAWrongPlace(t *testing.T) {
	runOwning(t, 1, "unmounted", func(c *owningCluster) {
		c.begin(catalogMayBeLost, "a", "b")
		dropCatalogTopic(c.TestCluster)
		c.mount(storetest.New())
		wantTierRebuild(c.TestCluster, admin.TierRebuildOptions{}, false, "cannot tell whether segments are missing: tiered storage is frozen")
		c.mount(c.volume)
		wantTierRebuild(c.TestCluster, admin.TierRebuildOptions{}, true, "")
		c.wantSettled("a", "b")
	})
}

func TestBrokerThatMissesAMoveOfTheTierFreezes(t *testing.T) {
	runOwning(t, 3, "old place", func(c *owningCluster) {
		c.begin("", "a")
		c.Stop(c.nodes...)
		moved := c.copyVolume()
		c.mount(moved)
		c.mounts[1].volume.Store(c.volume)
		c.boot("")
		time.Sleep(10 * time.Second)
		c.WantHealth(1, false, "is not shared with the brokers")
		c.add("b")
		c.wantRemote(1)
		c.mount(moved)
		c.wantSettled("a", "b")
	})
}

func TestMissingObjectsOfADeletedTopicFreezeNothing(t *testing.T) {
	runOwning(t, 1, "removed by hand", func(c *owningCluster) {
		c.begin("", "a", "b", "c", "d")
		c.Kill(1)
		c.boot("") // deletions wait after a crash
		_, err := c.Operator(1).DeleteTopics(c.Context(), "t")
		c.Must(err)
		c.removeObjects("t-")
		c.begin("", "e")
		c.wantSettled("e")
	})
}

func TestCloneDoesNotWinWhileTheOriginalIsInterrupted(t *testing.T) {
	t.Parallel()
	for name, interrupt := range map[string]func(*owningCluster){
		"store down":      func(c *owningCluster) { c.volume.Down() },
		"writes rejected": func(c *owningCluster) { c.volume.SetFault(storetest.Fault{Err: storetest.ErrDown}, storetest.Put) },
		"crash":           func(c *owningCluster) { c.Kill(1); c.boot("") },
	} {
		runOwning(t, 1, name, func(c *owningCluster) {
			c.begin("log.flush.interval.messages=1", "a")
			clone := c.clone()
			clone.boot("")
			time.Sleep(3 * time.Second)
			_, err := clone.Operator(1).DeleteTopics(c.Context(), "t")
			c.Must(err)
			interrupt(c)
			time.Sleep(70 * time.Second)
			c.volume.Heal()
			time.Sleep(3 * time.Minute)
			c.Stop(1)
			time.Sleep(time.Minute)
			c.boot("")
			c.wantRemote(1)
			clone.WantHealth(1, false, "copy")
			clone.Stop(1)
			c.add("b")
			if name == "crash" {
				c.claim()
			}
			c.wantSettled("a", "b")
		})
	}
}

func TestFrozenTierHasAMetric(t *testing.T) {
	runOwning(t, 1, "unmounted", func(c *owningCluster) {
		c.begin(harness.WithHTTP, "a")
		for i, volume := range []*storetest.Store{c.volume, storetest.New(), c.volume} {
			c.mount(volume)
			time.Sleep(time.Minute)
			c.Want("gregor_tier_frozen", c.Metric(1, "gregor_tier_frozen"), i%2)
		}
	})
}
