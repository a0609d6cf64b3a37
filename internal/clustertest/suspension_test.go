package clustertest

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/quorum/rebuild"
)

func (c *testCluster) setRetention(ms string) {
	c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", ms)
}

// restoreShortRetention leaves all nodes stopped, with metadata by which the record "a" expires. Broker 1 cannot notice that.
func (c *testCluster) restoreShortRetention() {
	c.startSeparate(frequentRetention + "auto.leader.rebalance.enable=false")
	c.setRetention("30000")
	restore := c.backUpMetadataLogs()
	c.setRetention("-1")
	restore()
	c.Must(c.Node(1).Disk.Remove(appliedPath))
}

func (c *testCluster) wantLogStarts(want int64, nodes ...int32) {
	c.Helper()
	for _, node := range nodes {
		got := c.logStart("t", node)
		if got != want {
			c.Errorf("the log of broker %d starts at %d, want %d", node, got, want)
		}
	}
}

func TestSuspensionReachesAllBrokers(t *testing.T) {
	runSupervised(t, func(c *testCluster) {
		c.restoreShortRetention()
		c.Node(1).ReplaceDisk()
		c.startAllAndSettle()
		c.wantLogStarts(0, 1, 2, 3)

		c.Stop(2, 3)
		c.Stop(1, 4, 5, 6)
		c.Start(1, 4, 5, 6)
		time.Sleep(90 * time.Second)
		c.wantLogStarts(0, 1)
		c.wantHealth(1, false, "broker 2 has reported that the metadata has gone back")

		c.Start(2, 3)
		c.recoverAndSettle()
		c.setRetention("-1")
		c.wantHealth(1, true, "")
		c.wantLogStarts(0, 1, 2, 3)
		c.setRetention("30000")
		time.Sleep(time.Minute)
		c.wantLogStarts(1, 1, 2, 3)
	})
}

func TestOutdatedLogStartDoesNotSpread(t *testing.T) {
	f := func(name string, remedies ...func(*testCluster)) {
		t.Run(name, func(t *testing.T) {
			runSupervised(t, func(c *testCluster) {
				c.restoreShortRetention()
				c.Start(1, 4, 5, 6)
				time.Sleep(30 * time.Second)
				c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "true")
				time.Sleep(time.Minute)
				c.wantLogStarts(1, 1)
				c.Start(2, 3)
				time.Sleep(30 * time.Second)
				c.produce("t", "b")
				for _, remedy := range remedies {
					remedy(c)
					time.Sleep(20 * time.Second)
				}
				c.Must(c.electPreferred(1, "t"))
				time.Sleep(10 * time.Second)
				c.wantLogStarts(0, 1, 2, 3)
				c.wantValues("t", "a", "b")
			})
		})
	}
	keep := func(c *testCluster) {
		c.setRetention("-1")
	}
	clean := func(c *testCluster) {
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "false")
	}
	f("recovery first", clean, (*testCluster).recoverAndSettle, keep)
	f("settings first", clean, keep, (*testCluster).recoverAndSettle)
}

func TestOutdatedPolicyIsNotDemandedAfterRecovery(t *testing.T) {
	runSupervised(t, func(c *testCluster) {
		c.startSeparate(frequentRetention)
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "cleanup.policy", "compact")
		restore := c.backUpMetadataLogs()
		c.setConfig(kmsg.ConfigResourceTypeTopic, "t", "cleanup.policy", "delete")
		time.Sleep(5 * time.Second)
		newer := c.Node(6).Disk.CrashClone(nil)
		restore()
		c.Must(c.Node(1).Disk.Remove(appliedPath))
		c.Start(1, 2, 3, 4, 5)
		time.Sleep(time.Minute)
		c.wantHealth(1, false, "gregor configs set topic:t cleanup.policy=;")
		c.Node(6).Disk = newer
		c.beginStartup(6)
		time.Sleep(time.Minute)
		c.wantRecovery(1, rebuild.Request{Execute: true, From: new(int32(6))}, "")
		time.Sleep(time.Minute)
		h, err := c.operator(1).Health(c.Context())
		c.Must(err)
		out := render.Health(h) // it also lists the metadata logs that were set aside
		if strings.Contains(out, "suspended") {
			c.Errorf("health: got %q, want no suspension", out)
		}
	})
}
