package clustertest

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// offsetStates returns one character for each offset of t-0 on a node: r if a consumer can read it, ! if the consumer gets
// CORRUPT_MESSAGE, and - if it is skipped silently.
func (c *testCluster) offsetStates(node int) (states string) {
	for at := int64(0); ; at++ {
		req := fetchRequest(t0, at)
		req.UnknownTags.Set(extension.KeepsCopyTag, nil) // a consumer would skip lost offsets at the start
		p := request[*kmsg.FetchResponse](c, node, 9092, 12, req).Topics[0].Partitions[0]
		b, err := record.First(p.RecordBatches)
		switch {
		case p.ErrorCode == kerr.CorruptMessage.Code:
			states += "!"
		case err != nil:
			return states
		case b.BaseOffset() > at:
			states += "-"
		default:
			c.Must(b.Verify())
			states += "r"
		}
	}
}

// One offset is corrupt on all replicas. Each of the others is intact on at least one, also within the corrupt ranges of
// the other replicas.
func TestRepairRecoversWhatAnyReplicaHas(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		const settings = threeVoters + " log.roll.ms=10000 gregor.scrub.interval.ms=5000"
		c.start(settings, 1, 2, 3)
		c.createFilled(1, 2, 3)
		for range 4 {
			c.wantCode("Produce", c.produceBatch(1, 0), nil)
		}
		time.Sleep(20 * time.Second)
		c.wantCode("a record that rolls", c.produceBatch(1, 0), nil)
		for node, batches := range map[int][]int64{1: {1, 2, 3, 5}, 2: {0, 2, 3, 4}, 3: {0, 1, 2, 5}} {
			for _, batch := range batches {
				c.corruptBatch(node, batch)
			}
		}
		check := func(when string) {
			time.Sleep(time.Minute)
			for node := 1; node <= 3; node++ {
				c.want(when, c.offsetStates(node), "rr!rrrrr")
			}
			c.want("in-sync replicas", len(c.partition(1, "t").ISR), 3)
		}
		check("after the repair")
		c.Kill(1, 2, 3)
		c.start(settings, 1, 2, 3)
		check("after a crash")
	})
}

// A follower skips two lost offsets, and later lacks the last record. Its log must not win against the leader's.
func TestSkippedOffsetsCountInBestLogElection(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		const settings = "controller.quorum.voters=9@n9:9093"
		c.Must(c.tryStart(settings+controllerOnly, 9))
		c.Must(c.tryStart(settings+brokerOnly, 1, 2))
		c.createFilled(1)
		c.Stop(1)
		c.corruptBatch(1, 0)
		c.corruptBatch(1, 1)
		c.Start(1)
		c.Must(c.reassign(1, "t", []int32{2, 1}))
		time.Sleep(time.Minute)
		c.Kill(2)
		time.Sleep(15 * time.Second)
		for range 2 {
			c.wantCode("Produce", c.produceBatch(1, 0), nil)
		}
		c.Kill(1)
		c.Start(2)
		c.Start(1)
		time.Sleep(time.Minute)
		c.want("leader", c.partition(1, "t").Leader, 1)
		for node := 1; node <= 2; node++ {
			c.want("offsets", c.offsetStates(node), "!!rrr")
		}
	})
}

// The empty batch after a lost end is on the disks of both replicas as soon as the follower has it.
func TestEmptyBatchAfterLossIsSynced(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(threeVoters, 1, 2, 3)
		c.createFilled(1)
		c.Stop(1)
		c.corruptBatch(1, 2)
		c.start(threeVoters, 1)
		c.Must(c.reassign(1, "t", []int32{1, 2}))
		c.awaitISR(1, "t", 2, time.Minute)
		for node := 1; node <= 2; node++ {
			disk, synced := c.Node(node).Disk.CrashClone(nil), int64(0)
			for _, name := range []string{"00000000000000000000.log", "00000000000000000003.log"} {
				info, err := disk.Stat("/data/t-0/" + name)
				if err == nil {
					synced += info.Size()
				}
			}
			c.want("synced bytes in addition to the batches of 1,070 bytes", synced%1070, record.HeaderSize)
		}
	})
}
