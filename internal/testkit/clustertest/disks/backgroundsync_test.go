package disks

import (
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestPowerLossTakesOnlyTheLastSecond(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, nodes, harness.OneCoordinator, harness.BackgroundSyncs)
				createCompacted(c)
				produceKeys(c, "a", "b")
				consumeUntil(c, "b")
				time.Sleep(time.Second + time.Millisecond)
				c.KillNow(c.IDs()...)
				for _, id := range c.IDs() {
					c.Node(id).Crash(nil)
				}
				c.Start(c.IDs()...)
				c.Want("offset after the power loss", produceKeys(c, "c")%topic.OffsetMargin, 2)
				c.Want("values after the committed offset", consumeUntil(c, "c"), []string{"c"})
				c.WantValues("t", "a", "b", "c")
			})
		})
	}
}

func TestAgeOfUnsyncedRecords(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		const age = "gregor_log_oldest_unsynced_record_age_seconds"
		c := harness.Start(t, 1, harness.WithHTTP, "log.flush.interval.ms=60000")
		createCompacted(c)
		c.Want("age without records", c.Metric(1, age), 0)
		produceKeys(c, "a")
		time.Sleep(30 * time.Second)
		produceKeys(c, "b")
		c.Want("age of the first record", int(c.Metric(1, age)), 30)
		time.Sleep(30 * time.Second)
		c.Want("age after the sync", c.Metric(1, age), 0)
	})
}

// No checksum covers these fields, and a higher value in either would make node 1 look like the best replica.
func TestFlippedHeaderOfLastBatchIsRepaired(t *testing.T) {
	t.Parallel()
	type flip struct {
		position        int64
		mask            byte
		clean, newEpoch bool
	}
	for name, f := range map[string]flip{
		"high bit of the offset":             {position: 6, mask: 1},
		"low bit of the offset":              {position: 7, mask: 4},
		"epoch":                              {position: 14, mask: 1},
		"epoch after a clean shutdown":       {position: 15, mask: 1, clean: true},
		"epoch that only the last batch has": {position: 15, mask: 4, newEpoch: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, 3, harness.WithHTTP, "min.insync.replicas=2")
				c.CreateTopic("t", 1, 2, 3)
				produceKeys(c, "a", "b")
				if f.newEpoch {
					c.Stop(1)
					c.Start(1)
					c.AwaitISR(1, "t", 3, time.Minute)
				}
				before, err := c.Node(1).Disk.Stat(firstSegment)
				c.Must(err)
				position := before.Size() + f.position
				produceKeys(c, "c")
				if f.clean {
					time.Sleep(time.Second)
					c.Stop(3, 2, 1)
				} else {
					cutPower(c, c.IDs()...)
				}
				data, err := vfs.ReadFile(c.Node(1).Disk, firstSegment, 1<<20)
				c.Must(err)
				data[position] ^= f.mask
				c.Must(vfs.WriteFileAtomic(c.Node(1).Disk, firstSegment, data))

				c.Start(c.IDs()...)
				c.Want("offset after the restart", produceKeys(c, "d")%topic.OffsetMargin, 3)
				c.AwaitISR(1, "t", 3, time.Minute)
				time.Sleep(time.Minute) // for the repair and the sweeper
				wantSetAside(c)
				c.WantHealth(1, true, "")
				c.Want("batches of node 1", c.Batches(1, harness.T0), c.Batches(2, harness.T0))
				c.WantValues("t", "a", "b", "c", "d")
			})
		})
	}
}
