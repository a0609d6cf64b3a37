package disks

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func purgeBefore(c *harness.TestCluster, offset int64) {
	c.Helper()
	deleted, err := kadm.NewClient(c.ClientOf(2)).DeleteRecords(c.Context(), kadm.OffsetsList{{Topic: "t", At: offset}}.Offsets())
	c.Must(errors.Join(err, deleted.Error()))
}

// Kafka Streams purges its repartition topics all the time, so a follower's records can be gone before it compares its log.
func TestPurgeAfterPowerLossNeedsNoOperator(t *testing.T) {
	t.Parallel()
	for _, v := range []struct {
		cuts   int
		purged int64
		lost   bool // only node 3 keeps its second record
	}{{1, 2, false}, {1, 3, false}, {3, 5, false}, {1, 3, true}} {
		t.Run(fmt.Sprintf("%+v", v), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, 3, harness.NoBackgroundSyncs, "min.insync.replicas=2")
				c.CreateTopic("t", 1, 2, 3)
				produceKeys(c, "a")
				writeBack(c, 1, 2)
				produceKeys(c, "b")
				if !v.lost {
					writeBack(c, 1, 2)
				}
				writeBack(c, 3)
				cutPower(c, 3)
				c.AwaitISR(1, "t", 2, time.Minute)
				for range v.cuts {
					cutPower(c, 1, 2)
					c.Start(1, 2)
					c.AwaitISR(1, "t", 2, 6*time.Minute)
					produceKeys(c, "c")
					writeBack(c, 1, 2)
				}
				purgeBefore(c, v.purged)
				c.Start(3)
				c.AwaitISR(1, "t", 3, time.Minute)
				if v.lost {
					wantSetAside(c, "3 t diverged")
					return
				}
				wantSetAside(c)
				c.WantHealth(1, true, "")
			})
		})
	}
}

// Node 1 has the longest log, but it was down during a DeleteRecords request.
func TestElectedLogAppliesMissedDeletion(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.NoBackgroundSyncs, "min.insync.replicas=2")
		c.CreateTopic("t", 1, 2, 3)
		produceKeys(c, "deleted", "kept")
		killLeaderWithTail(c)
		c.AwaitISR(2, "t", 2, time.Minute)
		time.Sleep(time.Second)
		purgeBefore(c, 1)
		writeBack(c, 2, 3)
		cutPower(c, 2, 3)
		c.Start(1, 2, 3)
		c.AwaitISR(1, "t", 3, time.Minute)
		c.WantValues("t", "kept", "uncommitted")
		wantSetAside(c)
		c.WantHealth(1, true, "")
	})
}

// killLeaderWithTail kills node 1 after it has appended a record to t that its followers lack.
func killLeaderWithTail(c *harness.TestCluster) {
	time.Sleep(time.Second)
	client := c.FastClient(kgo.DefaultProduceTopic("t"), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	c.Must(client.Ping(c.Context()))
	c.Link(1, 2).Cut()
	c.Link(1, 3).Cut()
	c.Must(client.ProduceSync(c.Context(), kgo.StringRecord("uncommitted")).FirstErr())
	client.Close()
	c.Kill(1)
	c.Link(1, 2).Heal()
	c.Link(1, 3).Heal()
}
