package clustertest

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

const firstSegment = "/data/t-0/00000000000000000000.log"

// writeBack syncs the first segment of t-0 without the brokers' knowledge, as the kernel does.
func (c *testCluster) writeBack(ids ...int) {
	for _, id := range ids {
		f, err := c.Node(id).Disk.OpenFile(firstSegment, os.O_RDWR, 0)
		c.Must(err)
		c.Must(f.Sync())
		c.Must(f.Close())
	}
}

// cutPower waits until the high watermarks are checkpointed, and then makes nodes lose all that is not synced.
func (c *testCluster) cutPower(ids ...int) {
	time.Sleep(6 * time.Second)
	c.killNow(ids...)
	for _, id := range ids {
		c.Node(id).Crash(nil)
	}
}

// createCompacted creates topic t on all nodes.
func (c *testCluster) createCompacted() {
	client := c.client()
	defer client.Close()
	_, err := kadm.NewClient(client).CreateTopic(c.Context(), 1, int16(len(c.IDs())), map[string]*string{"cleanup.policy": new("compact")}, "t")
	c.Must(err)
}

// produceKeys writes records to topic t whose keys are their values, and returns the first offset.
func (c *testCluster) produceKeys(values ...string) (first int64) {
	client := c.client(kgo.DefaultProduceTopic("t"), kgo.UnknownTopicRetries(-1))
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
func (c *testCluster) consumeUntil(last string) (values []string) {
	c.Helper()
	client := c.client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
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
				c := startCluster(t, nodes, "offsets.topic.num.partitions=1", "log.cleaner.backoff.ms=1000")
				c.createCompacted()
				c.produceKeys("a", "b")
				c.writeBack(c.IDs()...)
				c.produceKeys("lost", "lost too")
				c.consumeUntil("lost too")
				c.cutPower(c.IDs()...)
				c.Start(c.IDs()...)
				c.want("offset after the power loss", c.produceKeys("a", "c"), 4)
				c.want("values", c.consumeUntil("c"), []string{"a", "b", "a", "c"})
				c.awaitISR(1, "t", nodes, time.Minute)
				c.awaitISR(1, topic.ConsumerOffsets, nodes, time.Minute)
				c.wantHealth(1, true, "offsets 2-3 of t-0")
				c.wantSetAside()

				client := c.client(kgo.DefaultProduceTopic("t"))
				_, err := kadm.NewClient(client).AlterTopicConfigs(c.Context(), []kadm.AlterConfig{{Name: "max.compaction.lag.ms", Value: new("1000")}}, "t")
				c.Must(err)
				time.Sleep(2 * time.Second)
				c.produceKeys("d")
				time.Sleep(10 * time.Second)
				c.wantValues("t", "b", "a", "c", "d")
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
				c := startCluster(t, 3, withHTTP, "min.insync.replicas=2")
				c.createCompacted()
				large := strings.Repeat("x", 200_000)
				c.produceKeys(large)
				c.writeBack(3)
				synced, err := c.Node(3).Disk.Stat(firstSegment)
				c.Must(err)
				c.produceKeys("a", "b", "c")
				if hole {
					c.writeBack(3)
				}
				c.cutPower(3)
				if hole {
					f, err := c.Node(3).Disk.OpenFile(firstSegment, os.O_RDWR, 0)
					c.Must(err)
					_, err = f.WriteAt(make([]byte, 40), synced.Size())
					c.Must(err)
				}
				c.Start(3)
				c.awaitISR(1, "t", 3, time.Minute)
				c.want("batches of node 3", c.batches(3, t0), c.batches(1, t0))
				if got := c.Node(3).Logged(); strings.Contains(got, "discarding the follower's log") || strings.Contains(got, "quarantined") {
					t.Errorf("node 3 has logged %s", got)
				}
				c.wantSetAside()
				c.wantHealth(1, true, "")
			})
		})
	}
}

// Node 3 is shut down at offset 2, and the others continue to offset 5. Whatever they keep of that, the next record gets offset 5.
func TestElectionRespectsKnownOffsets(t *testing.T) {
	t.Parallel()
	for name, v := range map[string]struct {
		lose func(*testCluster)
		want []string
	}{
		"retention has emptied their logs": {func(c *testCluster) {
			_, err := kadm.NewClient(c.client()).AlterTopicConfigs(c.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new("30000")}}, "t")
			c.Must(err)
			time.Sleep(45 * time.Second)
			c.killNow(1, 2)
			c.Kill(1, 2)
		}, []string{"new"}},
		"they lose their unsynced tails": {func(c *testCluster) { c.cutPower(1, 2) }, []string{"a", "b", "new"}},
		"they lose the ends of their files": {func(c *testCluster) {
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
				c := startCluster(t, 3, "min.insync.replicas=2", "log.retention.check.interval.ms=1000")
				c.createTopic("t", 3, 1, 2)
				c.produceKeys("a", "b")
				c.writeBack(1, 2)
				c.Stop(3)
				c.produceKeys("c", "d", "e")
				time.Sleep(6 * time.Second)
				v.lose(c)
				c.Start(1, 2, 3)
				c.want("offset of the next record", c.produceKeys("new"), 5)
				c.awaitISR(1, "t", 3, time.Minute)
				c.wantValues("t", v.want...)
				c.wantHealth(1, true, "")
			})
		})
	}
}

// Node 1 stops with a record that only it has, and a clean election replaces that record. A later power loss makes the next
// election unclean, but the record is still known never to have been committed.
func TestUncommittedTailOfAStoppedNodeAfterPowerLoss(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, "min.insync.replicas=2")
		c.createTopic("t", 1, 2, 3)
		c.produceKeys("a")
		time.Sleep(time.Second)
		client := c.client(kgo.DefaultProduceTopic("t"), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		c.Must(client.Ping(c.Context()))
		c.Link(1, 2).Cut()
		c.Link(1, 3).Cut()
		c.Must(client.ProduceSync(c.Context(), kgo.StringRecord("uncommitted")).FirstErr())
		client.Close()
		c.Kill(1)
		c.Link(1, 2).Heal()
		c.Link(1, 3).Heal()
		c.want("offset after the failover", c.produceKeys("b"), 1)
		c.writeBack(2, 3)
		c.cutPower(2, 3)
		c.Start(1, 2, 3)
		c.awaitISR(1, "t", 3, time.Minute)
		c.wantValues("t", "a", "b")
		c.wantSetAside()
		c.wantHealth(1, true, "")
	})
}
