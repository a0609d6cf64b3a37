package disks

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// Each replica has a different corrupt batch. After a scrub, all are repaired from each other, without a leader change.
func TestReplicasHealEachOther(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.ThreeVoters+" log.roll.ms=10000 gregor.scrub.interval.ms=5000", 1, 2, 3)
		c.CreateFilled(1, 2, 3)
		time.Sleep(20 * time.Second)
		c.WantCode("a record that rolls", c.ProduceBatch(1, 0), nil)
		want := c.Batches(1, harness.T0)
		for id := 1; id <= 3; id++ {
			c.CorruptBatch(id, int64(id-1))
		}
		time.Sleep(2 * time.Minute)
		for id := 1; id <= 3; id++ {
			c.Want(fmt.Sprint("node ", id, " has every batch"), reflect.DeepEqual(c.Batches(id, harness.T0), want), true)
		}
		c.Want("leader epoch", c.FirstPartition(1, "t").LeaderEpoch, 0)
	})
}

// A follower that starts with a corrupt batch keeps the batches after it, one of which the leader has lost in the
// meantime. The follower does not rejoin the ISR until it is repaired.
func TestRestartedFollowerKeepsItsGoodBatches(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.ThreeVoters, 1, 2, 3)
		c.CreateFilled(1, 2)
		want := c.Batches(1, harness.T0)
		time.Sleep(time.Minute) // until the high watermark is checkpointed
		c.Kill(2)
		time.Sleep(15 * time.Second)
		c.Stop(1)
		c.CorruptBatch(1, 1)
		c.CorruptBatch(2, 0)
		c.StartWith(harness.ThreeVoters, 1)
		c.Must(c.TryStartWith(harness.ThreeVoters, 2))
		c.Poll(50*time.Millisecond, time.Minute, func() error {
			if isr := c.FirstPartition(1, "t").ISR; len(isr) != 2 {
				return fmt.Errorf("the ISR is still %v", isr)
			}
			return nil
		})
		c.Want("the follower has every batch when it joins the ISR", reflect.DeepEqual(c.Batches(2, harness.T0), want), true)
		time.Sleep(time.Minute)
		c.Want("the leader has every batch", reflect.DeepEqual(c.Batches(1, harness.T0), want), true)
	})
}

// New followers, added one after the other, skip a corrupt batch at the very end of the leader's log.
func TestFollowersPassALostEnd(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const file = harness.ThreeVoters + " min.insync.replicas=2"
		c.StartWith(file, 1, 2, 3)
		c.CreateFilled(1)
		c.Stop(1)
		c.CorruptBatch(1, 2)
		c.StartWith(file, 1)
		c.Must(c.Reassign(1, "t", []int32{1, 2}))
		time.Sleep(time.Minute)
		c.Want("ISR", c.FirstPartition(1, "t").ISR, "[1 2]")
		c.WantCode("acks=all", c.ProduceBatch(1, 0), nil)
		c.Must(c.Reassign(1, "t", []int32{1, 2, 3}))
		time.Sleep(time.Minute)
		c.Want("ISR", c.FirstPartition(1, "t").ISR, "[1 2 3]")
		c.Want("offsets of a follower", c.OffsetStates(3), "rr!rr")
	})
}

// A corrupt batch on the only replica does not keep a new follower from copying the other batches.
func TestFollowerPassesWhatIsLost(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.ThreeVoters, 1, 2, 3)
		c.CreateFilled(1)
		c.Stop(1)
		c.CorruptBatch(1, 1)
		c.StartWith(harness.ThreeVoters, 1)
		c.Must(c.Reassign(1, "t", []int32{1, 2}))
		time.Sleep(time.Minute)
		c.Want("ISR", c.FirstPartition(1, "t").ISR, "[1 2]")
		c.Want("offsets of the follower", c.OffsetStates(2), "r!r")
		c.WantCode("fetching the corrupt batch from the leader", harness.Request[*kmsg.FetchResponse](c, 1, 9092, 12, harness.FetchRequest(harness.T0, 1)).Topics[0].Partitions[0].ErrorCode, kerr.CorruptMessage)
	})
}
