package disks

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// One offset is corrupt on all replicas. Each of the others is intact on at least one, also within the corrupt ranges of
// the other replicas.
func TestRepairRecoversWhatAnyReplicaHas(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const settings = harness.ThreeVoters + " log.roll.ms=10000 gregor.scrub.interval.ms=5000"
		c.StartWith(settings, 1, 2, 3)
		c.CreateFilled(1, 2, 3)
		for range 4 {
			c.WantCode("Produce", c.ProduceBatch(1, 0), nil)
		}
		time.Sleep(20 * time.Second)
		c.WantCode("a record that rolls", c.ProduceBatch(1, 0), nil)
		for node, batches := range map[int][]int64{1: {1, 2, 3, 5}, 2: {0, 2, 3, 4}, 3: {0, 1, 2, 5}} {
			for _, batch := range batches {
				c.CorruptBatch(node, batch)
			}
		}
		check := func(when string) {
			time.Sleep(time.Minute)
			for node := 1; node <= 3; node++ {
				c.Want(when, c.OffsetStates(node), "rr!rrrrr")
			}
			c.Want("in-sync replicas", len(c.FirstPartition(1, "t").ISR), 3)
		}
		check("after the repair")
		c.Kill(1, 2, 3)
		c.StartWith(settings, 1, 2, 3)
		check("after a crash")
	})
}

// A follower skips two lost offsets, and later lacks the last record. Its log must not win against the leader's.
func TestSkippedOffsetsCountInBestLogElection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const settings = "controller.quorum.voters=9@n9:9093"
		c.Must(c.TryStartWith(settings+harness.ControllerOnly, 9))
		c.Must(c.TryStartWith(settings+harness.BrokerOnly, 1, 2))
		c.CreateFilled(1)
		c.Stop(1)
		c.CorruptBatch(1, 0)
		c.CorruptBatch(1, 1)
		c.Start(1)
		c.Must(c.Reassign(1, "t", []int32{2, 1}))
		time.Sleep(time.Minute)
		c.Kill(2)
		time.Sleep(15 * time.Second)
		for range 2 {
			c.WantCode("Produce", c.ProduceBatch(1, 0), nil)
		}
		c.Kill(1)
		c.Start(2)
		c.Start(1)
		time.Sleep(time.Minute)
		c.Want("leader", c.FirstPartition(1, "t").Leader, 1)
		for node := 1; node <= 2; node++ {
			c.Want("offsets", c.OffsetStates(node), "!!rrr")
		}
	})
}

// The empty batch after a lost end is on the disks of both replicas as soon as the follower has it.
func TestEmptyBatchAfterLossIsSynced(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.ThreeVoters, 1, 2, 3)
		c.CreateFilled(1)
		c.Stop(1)
		c.CorruptBatch(1, 2)
		c.StartWith(harness.ThreeVoters, 1)
		c.Must(c.Reassign(1, "t", []int32{1, 2}))
		c.AwaitISR(1, "t", 2, time.Minute)
		for node := 1; node <= 2; node++ {
			disk, synced := c.Node(node).Disk.CrashClone(nil), int64(0)
			for _, name := range []string{"00000000000000000000.log", "00000000000000000003.log"} {
				info, err := disk.Stat("/data/t-0/" + name)
				if err == nil {
					synced += info.Size()
				}
			}
			c.Want("synced bytes in addition to the batches of 1,070 bytes", synced%1070, record.HeaderSize)
		}
	})
}
