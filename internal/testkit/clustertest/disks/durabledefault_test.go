package disks

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// forClusterSizes runs a test with one node and with three.
func forClusterSizes(t *testing.T, settings string, test func(c *harness.TestCluster)) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, nodes, harness.OneCoordinator, harness.WithHTTP, settings)
				createCompacted(c)
				test(c)
			})
		})
	}
}

// cutPowerNow is cutPower without the wait for the checkpoints. It starts the nodes again.
func cutPowerNow(c *harness.TestCluster) {
	c.KillNow(c.IDs()...)
	for _, id := range c.IDs() {
		c.Node(id).Crash(nil)
	}
	c.Start(c.IDs()...)
}

// wantSkipped checks that a new record is the given number of margins beyond the first offsets.
func wantSkipped(c *harness.TestCluster, offset, margins int64) {
	c.Helper()
	c.Want(fmt.Sprint("margins below offset ", offset), offset/topic.OffsetMargin, margins)
}

func TestPowerLossTakesNothingByDefault(t *testing.T) {
	forClusterSizes(t, "", func(c *harness.TestCluster) {
		produceKeys(c, "a", "b")
		consumeUntil(c, "b")
		cutPowerNow(c)
		c.Want("offset after the power loss", produceKeys(c, "c"), 2)
		c.Want("values after the committed offset", consumeUntil(c, "c"), []string{"c"})
		c.WantValues("t", "a", "b", "c")
		c.Want("messages about lost records", c.Logged(0, "the log continues after"), []string(nil))
	})
}

// No checkpoint knows of the lost records, so only the reservation keeps their offsets from being used again.
func TestPowerLossWithFlushKeyReusesNoOffset(t *testing.T) {
	forClusterSizes(t, harness.NoBackgroundSyncs, func(c *harness.TestCluster) {
		produceKeys(c, "a", "b")
		cutPowerNow(c)
		first := produceKeys(c, "c")
		if first < topic.OffsetMargin {
			c.Fatalf("the first record after the power loss has the offset %d", first)
		}
		cutPowerNow(c)
		if second := produceKeys(c, "d"); second <= first {
			c.Fatalf("the offset %d follows %d after the second power loss", second, first)
		}
		c.Want("values", consumeUntil(c, "d"), []string{"d"})
		c.AwaitISR(1, "t", len(c.IDs()), time.Minute)
		c.WantHealth(1, true, "may be lost without a trace")
	})
}

func TestKillWithFlushKeySkipsNoOffset(t *testing.T) {
	forClusterSizes(t, harness.NoBackgroundSyncs, func(c *harness.TestCluster) {
		produceKeys(c, "a", "b")
		c.KillNow(c.IDs()...)
		c.Kill(c.IDs()...)
		c.Start(c.IDs()...)
		c.Want("offset after the kill", produceKeys(c, "c"), 2)
	})
}

// A replica that stops cleanly before its election must still know that it may have lost records.
func TestReservedOffsetsOutlastRestart(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.NoBackgroundSyncs)
		c.CreateTopic("t", 1, 2)
		produceKeys(c, "a")
		c.KillNow(1, 2)
		c.Node(1).Crash(nil)
		c.Node(2).Crash(nil)
		c.Start(2)
		c.Stop(2)
		c.Start(2)
		data, err := vfs.ReadFile(c.Node(2).Disk, "/data/t-0/gregor-losses", 1<<10)
		c.Must(err)
		c.Want("gregor-losses", string(data), "1\n1\n0 1000000000 reserved\n")
		c.Start(1)
		if offset := produceKeys(c, "b"); offset < topic.OffsetMargin {
			t.Fatalf("the first record after the power loss has the offset %d", offset)
		}
	})
}

func TestRecoveryJudgesLogByHowItWasWritten(t *testing.T) {
	t.Parallel()
	const durable = "log.flush.interval.messages=1"
	restart := func(c *harness.TestCluster, settings ...string) {
		c.Configure(append(settings, "listeners=PLAINTEXT://n{id}:9092", harness.WithHTTP), 1)
		c.Start(1)
	}
	// loseLastRecord leaves a stored high watermark above the records.
	loseLastRecord := func(c *harness.TestCluster) {
		produceKeys(c, "kept")
		before, err := c.Node(1).Disk.Stat(firstSegment)
		c.Must(err)
		produceKeys(c, "lost")
		time.Sleep(6 * time.Second)
		c.Kill(1)
		c.Node(1).EmptyJournal()
		data, err := vfs.ReadFile(c.Node(1).Disk, firstSegment, 1<<20)
		c.Must(err)
		c.Must(vfs.WriteFileAtomic(c.Node(1).Disk, firstSegment, data[:before.Size()]))
	}
	wantGap := func(c *harness.TestCluster) {
		c.Helper()
		wantSkipped(c, produceKeys(c, "new"), 1)
		c.WantValues("t", "kept", "new")
		c.WantHealth(1, true, "offsets 1-1 of t-0")
	}
	const rareCheckpoints = "log.flush.offset.checkpoint.interval.ms=3600000"
	for name, test := range map[string]func(*testing.T){
		"unsynced, then durable": func(t *testing.T) {
			c := harness.Start(t, 1, harness.NoBackgroundSyncs)
			createCompacted(c)
			loseLastRecord(c)
			restart(c, durable)
			wantGap(c)
		},
		"unsynced by an earlier release, then the default": func(t *testing.T) {
			c := harness.Start(t, 1, harness.NoBackgroundSyncs)
			createCompacted(c)
			loseLastRecord(c)
			c.Must(vfs.WriteFileAtomic(c.Node(1).Disk, "/data/gregor-clean-state", nil))
			restart(c)
			wantGap(c)
		},
		"switched off while running": func(t *testing.T) {
			c := harness.Start(t, 1)
			createCompacted(c)
			c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "flush.ms", "3600000")
			time.Sleep(10 * time.Second)
			c.Stop(1)
			restart(c, rareCheckpoints)
			loseLastRecord(c)
			restart(c, durable)
			wantGap(c)
		},
		"durable, then unsynced": func(t *testing.T) {
			c := harness.Start(t, 1, rareCheckpoints)
			createCompacted(c)
			loseLastRecord(c)
			restart(c, harness.NoBackgroundSyncs)
			c.WantHealth(1, false, "offsets 1-1")
			wantSkipped(c, produceKeys(c, "new"), 1)
		},
	} {
		t.Run(name, func(t *testing.T) { bubble.Test(t, test) })
	}
}

func TestTopicSwitchesBetweenModes(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 1)
		createCompacted(c)
		c.CreateSpread("other", 1, 1)
		produceKeys(c, "a")
		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "flush.ms", "3600000")
		time.Sleep(time.Second)
		produceKeys(c, "lost")
		cutPowerNow(c)
		wantSkipped(c, produceKeys(c, "b"), 1)
		c.Produce("other", "x")
		c.Want("end of the durable topic", c.LogEnd("other", 1), 1)

		c.SetConfig(kmsg.ConfigResourceTypeTopic, "t", "flush.messages", "1")
		time.Sleep(10 * time.Second)
		last := produceKeys(c, "c")
		cutPowerNow(c)
		c.Want("offset after a power loss in durable mode", produceKeys(c, "d"), last+1)
		c.WantValues("t", "a", "b", "c", "d")
	})
}

func TestUncleanElectionReusesNoOffset(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, "unclean.leader.election.enable=true", harness.PeriodicTasks())
		c.AddBroker()
		c.CreateTopic("t", 4, 1)
		produceKeys(c, "a")
		c.Stop(1)
		produceKeys(c, "b", "c")
		c.Kill(4)
		c.Start(1)
		c.AwaitLeader(2, "t", 1, 2*harness.Period())
		c.Want("offset after the election", produceKeys(c, "d"), 1+2*topic.OffsetMargin)
		c.WantValues("t", "a", "d")
	})
}

// The partition is several margins beyond its start when its only disk is lost.
func TestLostOnlyReplicaReusesNoOffset(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, "unclean.leader.election.enable=true", harness.PeriodicTasks(), harness.NoBackgroundSyncs)
		node := c.AddBroker()
		c.CreateTopic("t", 4)
		var last int64
		for range 3 {
			produceKeys(c, "lost")
			time.Sleep(3 * time.Second)
			node.Crash(nil)
			node.Start()
			last = produceKeys(c, "old")
		}
		node.ReplaceDisk() // before it has reported its last margin
		time.Sleep(time.Minute)
		node.Start()
		c.AwaitLeader(2, "t", 4, 2*harness.Period())
		if offset := produceKeys(c, "new"); offset <= last || last < 3*topic.OffsetMargin {
			t.Errorf("the offset %d follows %d after the loss of the disk", offset, last)
		}
		c.WantValues("t", "new")
	})
}

func TestIdleConsumerStaysInRangeAfterReservedOffsets(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 1, harness.BackgroundSyncs, "log.retention.ms=60000 log.retention.check.interval.ms=1000")
		c.CreateFilled(1)
		time.Sleep(2 * time.Second)
		cutPowerNow(c)
		time.Sleep(5 * time.Minute)
		c.Want("log start", c.LogStart("t", 1), 3)
		c.Want("at the old end", consumerFetch(c, 1, 3), "[] of 3, waited true")
		wantSkipped(c, produceKeys(c, "new"), 1)
		time.Sleep(5 * time.Minute)
		c.Want("log start once that record has expired", c.LogStart("t", 1), topic.OffsetMargin+4)
	})
}

func TestShareGroupPassesReservedOffsets(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 1, harness.OneCoordinator, harness.BackgroundSyncs)
		c.CreateForShares("t", 1)
		c.SetConfig(kmsg.ConfigResourceTypeGroupConfig, "workers", "share.auto.offset.reset", "earliest")
		c.Produce("t", "a")
		c.WantShared("a")
		time.Sleep(2 * time.Second)
		cutPowerNow(c)
		wantSkipped(c, produceKeys(c, "b"), 1)
		later := []string{"c", "d", "e", "f", "g", "h", "i"} // enough batches for a read through the index
		produceKeys(c, later...)
		c.WantShared(append([]string{"b"}, later...)...)
	})
}
