package clustertest

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestDeletionBySwitchingTieringOffSurvivesCrash(t *testing.T) {
	for _, crashFirst := range []bool{false, true} {
		t.Run(fmt.Sprint("crashFirst=", crashFirst), func(t *testing.T) {
			withStore(t, func(c storeCluster) {
				c.createTiered(3)
				c.moveToTier(3, "a", "b")
				c.store.Down()
				c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.log.delete.on.disable", "true")
				c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "false")
				time.Sleep(time.Second)
				c.produce("t", "c")
				if crashFirst {
					c.Kill(3)
					time.Sleep(15 * time.Second)
				}
				c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "remote.storage.enable", "true")
				time.Sleep(time.Second)
				c.Kill(3)
				c.store.Heal()
				c.Start(3)
				c.produceWithin("t", "d", time.Minute)
				c.wantLogStarts(2, 3)
				time.Sleep(2 * time.Minute)
				c.awaitReport("")
				c.wantValues("t", "c", "d")
			})
		})
	}
}
