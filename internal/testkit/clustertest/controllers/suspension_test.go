package controllers

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/quorum/recoveryplan"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func setRetention(c *harness.TestCluster, ms string) {
	c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", ms)
}

// restoreShortRetention leaves all nodes stopped, with metadata by which the record "a" expires. Broker 1 cannot notice that.
func restoreShortRetention(c *harness.TestCluster) {
	c.StartSeparate(harness.FrequentRetention + "auto.leader.rebalance.enable=false")
	setRetention(c, "30000")
	restore := c.BackUpMetadataLogs()
	setRetention(c, "-1")
	restore()
	c.Must(c.Node(1).Disk.Remove(harness.AppliedPath))
}

func TestSuspensionReachesAllBrokers(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		restoreShortRetention(c)
		c.Node(1).ReplaceDisk()
		startAllAndSettle(c)
		c.WantLogStarts(0, 1, 2, 3)

		c.Stop(2, 3)
		c.Stop(1, 4, 5, 6)
		c.Start(1, 4, 5, 6)
		time.Sleep(90 * time.Second)
		c.WantLogStarts(0, 1)
		c.WantHealth(1, false, "broker 2 has reported that the metadata has gone back")

		c.Start(2, 3)
		c.RecoverAndSettle()
		setRetention(c, "-1")
		c.WantHealth(1, true, "")
		c.WantLogStarts(0, 1, 2, 3)
		setRetention(c, "30000")
		time.Sleep(time.Minute)
		c.WantLogStarts(1, 1, 2, 3)
	})
}

func TestOutdatedLogStartDoesNotSpread(t *testing.T) {
	f := func(name string, remedies ...func(*harness.TestCluster)) {
		t.Run(name, func(t *testing.T) {
			harness.RunSupervised(t, func(c *harness.TestCluster) {
				restoreShortRetention(c)
				c.Start(1, 4, 5, 6)
				time.Sleep(30 * time.Second)
				c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "true")
				time.Sleep(time.Minute)
				c.WantLogStarts(1, 1)
				c.Start(2, 3)
				time.Sleep(30 * time.Second)
				c.Produce("t", "b")
				for _, remedy := range remedies {
					remedy(c)
					time.Sleep(20 * time.Second)
				}
				c.Must(c.ElectPreferred(1, "t"))
				time.Sleep(10 * time.Second)
				c.WantLogStarts(0, 1, 2, 3)
				c.WantValues("t", "a", "b")
			})
		})
	}
	keep := func(c *harness.TestCluster) {
		setRetention(c, "-1")
	}
	clean := func(c *harness.TestCluster) {
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "unclean.leader.election.enable", "false")
	}
	f("recovery first", clean, (*harness.TestCluster).RecoverAndSettle, keep)
	f("settings first", clean, keep, (*harness.TestCluster).RecoverAndSettle)
}

func TestOutdatedPolicyIsNotDemandedAfterRecovery(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		c.StartSeparate(harness.FrequentRetention)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "cleanup.policy", "compact")
		restore := c.BackUpMetadataLogs()
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "cleanup.policy", "delete")
		time.Sleep(5 * time.Second)
		newer := c.Node(6).Disk.CrashClone(nil)
		restore()
		c.Must(c.Node(1).Disk.Remove(harness.AppliedPath))
		c.Start(1, 2, 3, 4, 5)
		time.Sleep(time.Minute)
		c.WantHealth(1, false, "gregor configs set topic:t cleanup.policy=;")
		c.Node(6).Disk = newer
		beginStartup(c, 6)
		time.Sleep(time.Minute)
		c.WantRecovery(1, recoveryplan.Request{Execute: true, From: new(int32(6))}, "")
		time.Sleep(time.Minute)
		h, err := c.Operator(1).Health(c.Context())
		c.Must(err)
		out := render.Health(h) // it also lists the metadata logs that were set aside
		if strings.Contains(out, "suspended") {
			c.Errorf("health: got %q, want no suspension", out)
		}
	})
}

func TestLostRetentionHoldsOnlyItsTopic(t *testing.T) {
	harness.RunSupervised(t, func(c *harness.TestCluster) {
		restoreShortRetention(c)
		startAllAndSettle(c)
		c.RecoverAndSettle()
		c.CreateTopic("other", 1, 2, 3)
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "other", "retention.ms", "1000")
		c.Produce("other", "a")
		time.Sleep(time.Minute)
		c.Want("the log start of another topic", c.LogStart("other", 1), 1)
		c.WantLogStarts(0, 1, 2, 3)

		c.Must(c.TryAccept("retention-went-back t"))
		c.Stop(2)
		c.Start(2)
		time.Sleep(time.Minute)
		c.WantLogStarts(1, 1, 2, 3)
		c.WantHealth(1, true, "")
	})
}
