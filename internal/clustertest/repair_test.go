package clustertest

import (
	"errors"
	"fmt"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// corruptBatch overwrites bytes in one of the batches that createFilled has written.
func (c *testCluster) corruptBatch(node int, batch int64) {
	f, err := c.Node(node).Disk.OpenFile("/data/t-0/00000000000000000000.log", os.O_RDWR, 0)
	c.Must(err)
	_, err = f.WriteAt([]byte("rot"), 500+1070*batch)
	c.Must(errors.Join(err, f.Close()))
}

// Each replica has a different corrupt batch. After a scrub, all are repaired from each other, without a leader change.
func TestReplicasHealEachOther(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(threeVoters+" log.roll.ms=10000 gregor.scrub.interval.ms=5000", 1, 2, 3)
		c.createFilled(1, 2, 3)
		time.Sleep(20 * time.Second)
		c.wantCode("a record that rolls", c.produceBatch(1, 0), nil)
		want := c.batches(1, t0)
		for id := 1; id <= 3; id++ {
			c.corruptBatch(id, int64(id-1))
		}
		time.Sleep(2 * time.Minute)
		for id := 1; id <= 3; id++ {
			c.want(fmt.Sprint("node ", id, " has every batch"), reflect.DeepEqual(c.batches(id, t0), want), true)
		}
		c.want("leader epoch", c.partition(1, "t").LeaderEpoch, 0)
	})
}

// A follower that starts with a corrupt batch keeps the batches after it, one of which the leader has lost in the
// meantime. The follower does not rejoin the ISR until it is repaired.
func TestRestartedFollowerKeepsItsGoodBatches(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(threeVoters, 1, 2, 3)
		c.createFilled(1, 2)
		want := c.batches(1, t0)
		time.Sleep(time.Minute) // until the high watermark is checkpointed
		c.Kill(2)
		time.Sleep(15 * time.Second)
		c.Stop(1)
		c.corruptBatch(1, 1)
		c.corruptBatch(2, 0)
		c.start(threeVoters, 1)
		c.Must(c.tryStart(threeVoters, 2))
		c.Poll(50*time.Millisecond, time.Minute, func() error {
			if isr := c.partition(1, "t").ISR; len(isr) != 2 {
				return fmt.Errorf("the ISR is still %v", isr)
			}
			return nil
		})
		c.want("the follower has every batch when it joins the ISR", reflect.DeepEqual(c.batches(2, t0), want), true)
		time.Sleep(time.Minute)
		c.want("the leader has every batch", reflect.DeepEqual(c.batches(1, t0), want), true)
	})
}

// New followers, added one after the other, skip a corrupt batch at the very end of the leader's log.
func TestFollowersPassALostEnd(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		const file = threeVoters + " min.insync.replicas=2"
		c.start(file, 1, 2, 3)
		c.createFilled(1)
		c.Stop(1)
		c.corruptBatch(1, 2)
		c.start(file, 1)
		c.Must(c.reassign(1, "t", []int32{1, 2}))
		time.Sleep(time.Minute)
		c.want("ISR", c.partition(1, "t").ISR, "[1 2]")
		c.wantCode("acks=all", c.produceBatch(1, 0), nil)
		c.Must(c.reassign(1, "t", []int32{1, 2, 3}))
		time.Sleep(time.Minute)
		c.want("ISR", c.partition(1, "t").ISR, "[1 2 3]")
		c.want("offsets of a follower", c.offsetStates(3), "rr!rr")
	})
}

// A corrupt batch on the only replica does not keep a new follower from copying the other batches.
func TestFollowerPassesWhatIsLost(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(threeVoters, 1, 2, 3)
		c.createFilled(1)
		c.Stop(1)
		c.corruptBatch(1, 1)
		c.start(threeVoters, 1)
		c.Must(c.reassign(1, "t", []int32{1, 2}))
		time.Sleep(time.Minute)
		c.want("ISR", c.partition(1, "t").ISR, "[1 2]")
		c.want("offsets of the follower", c.offsetStates(2), "r!r")
		c.wantCode("fetching the corrupt batch from the leader", request[*kmsg.FetchResponse](c, 1, 9092, 12, fetchRequest(t0, 1)).Topics[0].Partitions[0].ErrorCode, kerr.CorruptMessage)
	})
}
