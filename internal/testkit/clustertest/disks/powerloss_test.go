package disks

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

const firstSegment = "/data/t-0/00000000000000000000.log"

// writeBack syncs the first segment of t-0 without the brokers' knowledge, as the kernel does.
func writeBack(c *harness.TestCluster, ids ...int) {
	for _, id := range ids {
		f, err := c.Node(id).Disk.OpenFile(firstSegment, os.O_RDWR, 0)
		c.Must(err)
		c.Must(f.Sync())
		c.Must(f.Close())
	}
}

// cutPower waits until the high watermarks are checkpointed, and then makes nodes lose all that is not synced.
func cutPower(c *harness.TestCluster, ids ...int) {
	time.Sleep(6 * time.Second)
	c.KillNow(ids...)
	for _, id := range ids {
		c.Node(id).Crash(nil)
	}
}

// tearAt makes the batch at a position in the first segment of t-0 look unwritten.
func tearAt(c *harness.TestCluster, id int, position int64) {
	f, err := c.Node(id).Disk.OpenFile(firstSegment, os.O_RDWR, 0)
	c.Must(err)
	_, err = f.WriteAt(make([]byte, 40), position)
	c.Must(err)
}

// createCompacted creates topic t on all nodes.
func createCompacted(c *harness.TestCluster) {
	client := c.FastClient()
	defer client.Close()
	_, err := kadm.NewClient(client).CreateTopic(c.Context(), 1, int16(len(c.IDs())), map[string]*string{"cleanup.policy": new("compact")}, "t")
	c.Must(err)
}

// produceKeys writes records to topic t whose keys are their values, and returns the first offset.
func produceKeys(c *harness.TestCluster, values ...string) (first int64) {
	client := c.FastClient(kgo.DefaultProduceTopic("t"), kgo.UnknownTopicRetries(-1))
	defer client.Close()
	for i, v := range values {
		r, err := client.ProduceSync(c.Context(), kgo.KeyStringRecord(v, v)).First()
		c.Must(err)
		if i == 0 {
			first = r.Offset
		}
	}
	return first
}

// consumeUntil returns what group g receives from topic t up to a value, and commits that.
func consumeUntil(c *harness.TestCluster, last string) (values []string) {
	c.Helper()
	client := c.FastClient(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.Context(), 2*time.Minute)
	defer cancel()
	for !slices.Contains(values, last) {
		fetches := client.PollFetches(ctx)
		c.Must(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	c.Must(client.CommitUncommittedOffsets(ctx))
	return values
}

func TestGroupResumesAfterPowerLoss(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, nodes, harness.NoBackgroundSyncs, "offsets.topic.num.partitions=1", "log.cleaner.backoff.ms=1000")
				createCompacted(c)
				produceKeys(c, "a", "b")
				writeBack(c, c.IDs()...)
				produceKeys(c, "lost", "lost too")
				consumeUntil(c, "lost too")
				cutPower(c, c.IDs()...)
				c.Start(c.IDs()...)
				c.Want("offset after the power loss", produceKeys(c, "a", "c")%topic.OffsetMargin, 4)
				c.Want("values", consumeUntil(c, "c"), []string{"a", "b", "a", "c"})
				c.AwaitISR(1, "t", nodes, time.Minute)
				c.AwaitISR(1, topic.ConsumerOffsets, nodes, time.Minute)
				c.WantHealth(1, true, "offsets 2-3 of t-0")
				wantSetAside(c)

				client := c.FastClient(kgo.DefaultProduceTopic("t"))
				_, err := kadm.NewClient(client).AlterTopicConfigs(c.Context(), []kadm.AlterConfig{{Name: "max.compaction.lag.ms", Value: new("1000")}}, "t")
				c.Must(err)
				time.Sleep(2 * time.Second)
				produceKeys(c, "d")
				time.Sleep(10 * time.Second)
				c.WantValues("t", "b", "a", "c", "d")
			})
		})
	}
}

// A replica of a compacted topic keeps its log, and fetches only what it has lost or what follows a hole.
func TestReplicaFetchesOnlyWhatPowerLossTook(t *testing.T) {
	t.Parallel()
	for _, hole := range []bool{false, true} {
		t.Run(fmt.Sprint("hole ", hole), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, 3, harness.NoBackgroundSyncs, harness.WithHTTP, "min.insync.replicas=2")
				createCompacted(c)
				large := strings.Repeat("x", 200_000)
				produceKeys(c, large)
				writeBack(c, 3)
				synced, err := c.Node(3).Disk.Stat(firstSegment)
				c.Must(err)
				produceKeys(c, "a", "b", "c")
				if hole {
					writeBack(c, 3)
				}
				cutPower(c, 3)
				if hole {
					tearAt(c, 3, synced.Size())
				}
				c.Start(3)
				c.AwaitISR(1, "t", 3, time.Minute)
				c.Want("batches of node 3", c.Batches(3, harness.T0), c.Batches(1, harness.T0))
				if got := c.Node(3).Logged(); strings.Contains(got, "discarding the follower's log") || strings.Contains(got, "quarantined") {
					t.Errorf("node 3 has logged %s", got)
				}
				wantSetAside(c)
				c.WantHealth(1, true, "")
			})
		})
	}
}

// Node 3 is shut down at offset 2, and the others continue to offset 5. Whatever they keep of that, the next record gets offset 5.
func TestElectionRespectsKnownOffsets(t *testing.T) {
	t.Parallel()
	for name, v := range map[string]struct {
		lose func(*harness.TestCluster)
		want []string
	}{
		"retention has emptied their logs": {func(c *harness.TestCluster) {
			_, err := kadm.NewClient(c.FastClient()).AlterTopicConfigs(c.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new("30000")}}, "t")
			c.Must(err)
			time.Sleep(45 * time.Second)
			c.KillNow(1, 2)
			c.Kill(1, 2)
		}, []string{"new"}},
		"they lose their unsynced tails": {func(c *harness.TestCluster) { cutPower(c, 1, 2) }, []string{"a", "b", "new"}},
		"they lose the ends of their files": {func(c *harness.TestCluster) {
			unsynced := []*vfs.Mem{c.Node(1).Disk.CrashClone(nil), c.Node(2).Disk.CrashClone(nil)}
			c.Stop(1, 2)
			for i, disk := range unsynced {
				short, err := vfs.ReadFile(disk, firstSegment, 1<<20)
				c.Must(err)
				c.Must(vfs.WriteFileAtomic(c.Node(i+1).Disk, firstSegment, short))
				c.Must(c.Node(i + 1).Disk.Remove("/data/.kafka_cleanshutdown"))
			}
		}, []string{"a", "b", "new"}},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, 3, harness.NoBackgroundSyncs, "min.insync.replicas=2", "log.retention.check.interval.ms=1000")
				c.CreateTopic("t", 3, 1, 2)
				produceKeys(c, "a", "b")
				writeBack(c, 1, 2)
				c.Stop(3)
				produceKeys(c, "c", "d", "e")
				time.Sleep(6 * time.Second)
				v.lose(c)
				c.Start(1, 2, 3)
				c.Want("offset of the next record", produceKeys(c, "new")%topic.OffsetMargin, 5)
				c.AwaitISR(1, "t", 3, time.Minute)
				c.WantValues("t", v.want...)
				c.WantHealth(1, true, "")
			})
		})
	}
}

// Node 1 stops with a record that only it has, and a clean election replaces that record. A later power loss makes the next
// election unclean, but the record is still known never to have been committed, whenever the node returns.
func TestUncommittedTailOfAStoppedNodeAfterPowerLoss(t *testing.T) {
	t.Parallel()
	for missed := range 3 {
		t.Run(fmt.Sprintf("%d missed elections", missed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startWithReplacedTail(t)
				for range missed {
					cutPower(c, 2, 3)
					c.Start(2, 3)
					c.AwaitISR(2, "t", 2, 2*time.Minute)
				}
				if missed == 0 {
					cutPower(c, 2, 3)
					c.Start(1, 2, 3)
				} else {
					c.Start(1)
				}
				c.AwaitISR(1, "t", 3, time.Minute)
				c.WantValues("t", "a", "b")
				wantSetAside(c)
				c.WantHealth(1, true, "")
			})
		})
	}
}

// startWithReplacedTail returns a cluster whose node 1 is down, and has an uncommitted record where the others have "b".
func startWithReplacedTail(t *testing.T) *harness.TestCluster {
	c := harness.Start(t, 3, harness.NoBackgroundSyncs, "min.insync.replicas=2")
	c.CreateTopic("t", 1, 2, 3)
	produceKeys(c, "a")
	killLeaderWithTail(c)
	c.Want("offset after the failover", produceKeys(c, "b"), 1)
	writeBack(c, 2, 3)
	return c
}

// The follower keeps its hole for as long as it cannot reach its leader.
func TestFollowerWithHoleSendsConsumersToLeader(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.StartDedicated(t, 1, harness.NoBackgroundSyncs)
		c.CreateTopic("t", 1, 2, 3)
		produceKeys(c, "a")
		before, err := c.Node(3).Disk.Stat(firstSegment)
		c.Must(err)
		produceKeys(c, "b", "c")
		writeBack(c, 3)
		cutPower(c, 3)
		tearAt(c, 3, before.Size())
		c.Link(3, 1).Cut()
		c.Start(3)
		resp := harness.Request[*kmsg.FetchResponse](c, 3, 9092, 12, harness.FetchRequest(harness.T0, 1))
		c.WantCode("fetching the lost offset", resp.Topics[0].Partitions[0].ErrorCode, kerr.NotLeaderForPartition)
		c.Link(3, 1).Heal()
		c.AwaitISR(1, "t", 3, time.Minute)
		c.Want("batches of node 3", c.Batches(3, harness.T0), c.Batches(1, harness.T0))
	})
}
