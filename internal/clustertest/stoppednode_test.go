package clustertest

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum/rebuild"
)

// The controllers are restored from before broker 2 joined.
func TestUnregisteredStoppedNodeIsReported(t *testing.T) {
	runSupervised(t, func(c *testCluster) {
		c.start(recoveryController, 4, 5, 6)
		c.start(recoveryBroker, 1)
		restore := c.backUp(1, 4, 5, 6)
		c.start(recoveryBroker, 2)
		c.Must(tryCreate(c.Context(), c.clientOf(2), assigned("late", 2)))
		c.awaitTopic("late", 2)
		c.Kill(4, 5, 6, 1, 2)
		restore()
		c.start(recoveryController, 4, 5, 6)
		c.start(recoveryBroker, 1, 2)
		time.Sleep(30 * time.Second)
		c.wantHealth(1, false, "node 2 at n2:9092: stopped until a recovery")

		c.Stop(2)
		time.Sleep(15 * time.Second)
		c.wantHealth(1, true, "1 broker")

		c.start(recoveryBroker, 2)
		time.Sleep(30 * time.Second)
		c.want("source", c.wantRecovery(1, rebuild.Request{Execute: true}, "").Source, 2)
		time.Sleep(time.Minute)
		c.want("leader", c.partition(1, "late").Leader, 2)
		for _, controller := range []string{"n4", "n5", "n6"} {
			c.wantHealth(1, false, controller+":9093: data is set aside")
		}
	})
}
