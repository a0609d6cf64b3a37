package monitoring

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// The controllers are restored from before broker 2 joined.
func TestUnregisteredStoppedNodeIsReported(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartWith(harness.RecoveryController, 4, 5, 6)
		c.StartWith(harness.RecoveryBroker, 1)
		restore := c.BackUp(1, 4, 5, 6)
		c.StartWith(harness.RecoveryBroker, 2)
		c.Must(harness.TryCreate(c.Context(), c.ClientOf(2), harness.Assigned("late", 2)))
		c.AwaitTopic("late", 2)
		c.Kill(4, 5, 6, 1, 2)
		restore()
		c.StartWith(harness.RecoveryController, 4, 5, 6)
		c.StartWith(harness.RecoveryBroker, 1)
		c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.Assigned("other", 1))) // prevents an automatic recovery
		c.StartWith(harness.RecoveryBroker, 2)
		time.Sleep(30 * time.Second)
		c.WantHealth(1, false, "node 2 at n2:9092: stopped until a recovery")

		c.Stop(2)
		time.Sleep(15 * time.Second)
		c.WantHealth(1, true, "1 broker")

		c.StartWith(harness.RecoveryBroker, 2)
		time.Sleep(30 * time.Second)
		c.Want("source", c.WantRecovery(1, recoveryplan.Request{Execute: true, From: new(int32(2))}, "").Source, 2)
		time.Sleep(time.Minute)
		c.Want("leader", c.FirstPartition(1, "late").Leader, 2)
		for _, controller := range []string{"n4", "n5", "n6"} {
			c.WantHealth(1, false, controller+":9093: data is set aside")
		}
	})
}
