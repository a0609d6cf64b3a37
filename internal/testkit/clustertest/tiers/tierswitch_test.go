package tiers

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func TestDeletionBySwitchingTieringOffSurvivesCrash(t *testing.T) {
	for _, crashFirst := range []bool{false, true} {
		t.Run(fmt.Sprint("crashFirst=", crashFirst), func(t *testing.T) {
			harness.WithStore(t, func(c harness.StoreCluster) {
				c.CreateTiered(3)
				c.MoveToTier(3, "a", "b")
				c.Store.Down()
				c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.log.delete.on.disable", "true")
				c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "false")
				time.Sleep(time.Second)
				c.Produce("t", "c")
				if crashFirst {
					c.Kill(3)
					time.Sleep(15 * time.Second)
				}
				c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "true")
				time.Sleep(time.Second)
				c.Kill(3)
				c.Store.Heal()
				c.Start(3)
				c.ProduceWithin("t", "d", time.Minute)
				c.WantLogStarts(2, 3)
				time.Sleep(2 * time.Minute)
				c.AwaitReport("")
				c.WantValues("t", "c", "d")
			})
		})
	}
}
