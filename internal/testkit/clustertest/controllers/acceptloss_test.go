package controllers

import (
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// All nodes but broker 3 are restored, and write another record at the same offset.
func TestAcceptedLossWaitsForRecovery(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartSeparate("")
		for _, id := range []int{3, 2, 1} {
			c.Stop(id)
		}
		restore := c.BackUp(1, 2, 4, 5, 6)
		c.StartWith(harness.RecoveryBroker, 1, 2, 3)
		writeLate(c)
		c.Kill(4, 5, 6, 1, 2, 3)
		restore()
		c.StartWith(harness.RecoveryController, 4, 5, 6)
		c.StartWith(harness.RecoveryBroker, 1, 2)
		c.Produce("t", "other")
		c.StartWith(harness.RecoveryBroker+" gregor.accept.metadata.loss=true", 3)
		time.Sleep(time.Minute)
		c.Want("brokers", c.LiveBrokers(1), 2)
		c.Want("logs set aside", metadataSetAside(c, 3), 0)
		c.Want("the log has the reason", strings.Contains(c.Node(3).Logged(), "no recovery has raised them"), true)

		c.WantRecovery(1, recoveryplan.Request{Execute: true, From: new(int32(1))}, "")
		time.Sleep(time.Minute)
		c.AwaitISR(1, "t", 3, time.Minute)
		c.Want("batches of broker 3", c.Batches(3, harness.T0), c.Batches(1, harness.T0))
	})
}
