package disks

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func TestPowerLossTakesOnlyTheLastSecond(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, nodes, harness.OneCoordinator)
				createCompacted(c)
				produceKeys(c, "a", "b")
				consumeUntil(c, "b")
				time.Sleep(time.Second + time.Millisecond)
				c.KillNow(c.IDs()...)
				for _, id := range c.IDs() {
					c.Node(id).Crash(nil)
				}
				c.Start(c.IDs()...)
				c.Want("offset after the power loss", produceKeys(c, "c"), 2)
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
	for field, position := range map[string]int64{"base offset": 6, "leader epoch": 14} {
		t.Run(field, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, 3, harness.WithHTTP, "min.insync.replicas=2")
				c.CreateTopic("t", 1, 2, 3)
				produceKeys(c, "a", "b")
				before, err := c.Node(1).Disk.Stat(firstSegment)
				c.Must(err)
				lastBatch := before.Size()
				produceKeys(c, "c")
				cutPower(c, c.IDs()...)
				f, err := c.Node(1).Disk.OpenFile(firstSegment, os.O_RDWR, 0)
				c.Must(err)
				_, err = f.WriteAt([]byte{1}, lastBatch+position)
				c.Must(err)

				c.Start(c.IDs()...)
				c.Want("offset after the crash", produceKeys(c, "d"), 3)
				c.AwaitISR(1, "t", 3, time.Minute)
				c.AwaitHealth(1, "", time.Minute)
				time.Sleep(time.Second) // until the followers know the high watermark
				c.Want("batches of node 1", c.Batches(1, harness.T0), c.Batches(2, harness.T0))
				c.WantValues("t", "a", "b", "c", "d")
			})
		})
	}
}
