package clustertest

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/objectstore/storetest"
)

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
