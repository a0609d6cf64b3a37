package clustertest

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/quorum/rebuild"
)

func TestSeparateTakeOversReportEachOther(t *testing.T) {
	runSupervised(t, func(c *testCluster) {
		const settings = threeServers + recoveryCommon
		c.start(settings, 1, 2, 3)
		c.Kill(1, 2, 3)
		c.start(settings+withTakeOver, 1)
		c.Stop(1)
		c.start(settings+withTakeOver, 2)
		c.Link(1, 2).Cut()
		c.start(settings, 1)
		c.Link(1, 2).Heal()
		time.Sleep(time.Minute)
		c.wantHealth(1, false, "two clusters are running since a takeover")
		c.wantHealth(2, false, "two clusters are running since a takeover")

		c.wantRecovery(2, rebuild.Request{Execute: true, From: new(int32(2))}, "")
		time.Sleep(time.Minute)
		c.want("brokers", c.liveBrokers(2), 2)
	})
}
