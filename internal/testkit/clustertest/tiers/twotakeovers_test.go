package tiers

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func TestSeparateTakeOversReportEachOther(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		const settings = harness.ThreeServers + harness.RecoveryCommon
		c.StartWith(settings, 1, 2, 3)
		c.Kill(1, 2, 3)
		c.StartWith(settings+harness.WithTakeOver, 1)
		c.Stop(1)
		c.StartWith(settings+harness.WithTakeOver, 2)
		c.Link(1, 2).Cut()
		c.StartWith(settings, 1)
		c.Link(1, 2).Heal()
		time.Sleep(time.Minute)
		c.WantHealth(1, false, "two clusters are running since a takeover")
		c.WantHealth(2, false, "two clusters are running since a takeover")

		c.WantRecovery(2, recoveryplan.Request{Execute: true, From: new(int32(2))}, "")
		time.Sleep(time.Minute)
		c.Want("brokers", c.LiveBrokers(2), 2)
	})
}
