package clustertest

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/admin"
	"github.com/gregor-kafka/gregor/internal/objectstore/storetest"
)

func TestRebuildGivesUpNothingInAWrongPlace(t *testing.T) {
	runOwning(t, 1, "unmounted", func(c *owningCluster) {
		c.begin(catalogMayBeLost, "a", "b")
		c.dropCatalogTopic()
		c.mount(storetest.New())
		c.wantTierRebuild(admin.TierRebuildOptions{}, false, "cannot tell whether segments are missing: tiered storage is frozen")
		c.mount(c.volume)
		c.wantTierRebuild(admin.TierRebuildOptions{}, true, "")
		c.wantSettled("a", "b")
	})
}

func TestFrozenTierHasAMetric(t *testing.T) {
	runOwning(t, 1, "unmounted", func(c *owningCluster) {
		c.begin(withHTTP, "a")
		for i, volume := range []*storetest.Store{c.volume, storetest.New(), c.volume} {
			c.mount(volume)
			time.Sleep(time.Minute)
			c.want("gregor_tier_frozen", c.metric(1, "gregor_tier_frozen"), i%2)
		}
	})
}
