package disks

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// syncTime is the virtual time of a sync. Any number of them can run at once, so a duration counts the syncs in turn.
const syncTime = 10 * time.Millisecond

// wantSyncsInTurn runs do while all syncs outside the metadata log take syncTime.
func wantSyncsInTurn(c *harness.TestCluster, nodes int, what string, most int, do func()) {
	c.Helper()
	time.Sleep(200 * time.Millisecond)
	for id := 1; id <= nodes; id++ {
		c.Node(id).Disk.SetHook(func(op vfs.Op) error {
			if (op.Kind == vfs.OpSync || op.Kind == vfs.OpSyncDir) && !strings.Contains(op.Name, "__cluster_metadata") {
				time.Sleep(syncTime)
			}
			return nil
		})
	}
	began := time.Now()
	do()
	got := int(time.Since(began) / syncTime)
	for id := 1; id <= nodes; id++ {
		c.Node(id).RepairDisk()
	}
	c.Logf("%s: %d", what, got)
	if got < 1 || got > most {
		c.Errorf("%s has waited for %d syncs in turn, want 1 to %d", what, got, most)
	}
}

func TestSyncsInTurnOfAProduceRequest(t *testing.T) {
	t.Parallel()
	const partitions = 500
	f := func(nodes, first, later int) {
		t.Run(fmt.Sprint(nodes, " replicas"), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, nodes, "log.roll.ms=2000")
				topic := harness.Assigned("t", []int32{1, 2, 3}[:nodes]...)
				for p := range int32(partitions) {
					topic.ReplicaAssignment = append(topic.ReplicaAssignment[:p], topic.ReplicaAssignment[:1]...)
					topic.ReplicaAssignment[p].Partition = p
				}
				client := c.FastClient(kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing())
				c.Must(harness.TryCreate(t.Context(), client, topic))
				produce := func(count int32) func() {
					return func() {
						for p := range count {
							client.Produce(t.Context(), &kgo.Record{Partition: p}, func(_ *kgo.Record, err error) {
								if err != nil {
									t.Error(err)
								}
							})
						}
						c.Must(client.Flush(t.Context()))
					}
				}
				time.Sleep(time.Second)
				produce(1)()
				wantSyncsInTurn(c, nodes, "a write to one partition", 1, produce(1))
				wantSyncsInTurn(c, nodes, "the first write to all partitions", first, produce(partitions))
				produce(partitions)() // the followers learn that their syncs are quick again
				wantSyncsInTurn(c, nodes, "a write to all partitions", later, produce(partitions))
				time.Sleep(2 * time.Second)
				wantSyncsInTurn(c, nodes, "a write that rolls one partition", 2, produce(1))
			})
		})
	}
	f(1, 2, 1)
	f(3, 4, 2) // a follower's first response may have only some of the partitions
}

func TestSyncsInTurnOfATransaction(t *testing.T) {
	t.Parallel()
	f := func(name string, endTxnVersion int16, most int) {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, 1, "transaction.state.log.num.partitions=1")
				c.CreateSpread("t", 20, 1)
				versions := kversion.Stable()
				if endTxnVersion < 5 {
					versions = kversion.V3_9_0()
				}
				versions.SetMaxKeyVersion(int16(kmsg.EndTxn), endTxnVersion)
				client := c.FastClient(kgo.TransactionalID("x"), kgo.MaxVersions(versions), kgo.DefaultProduceTopic("t"),
					kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing())
				transact := func() {
					c.Must(client.BeginTransaction())
					for p := range int32(20) {
						client.Produce(t.Context(), &kgo.Record{Partition: p}, nil)
					}
					c.Must(client.Flush(t.Context()))
					c.Must(client.EndTransaction(t.Context(), kgo.TryCommit))
				}
				transact()
				wantSyncsInTurn(c, 1, "one transaction", 3, transact)
				wantSyncsInTurn(c, 1, "ten transactions", most, func() {
					for range 10 {
						transact()
					}
				})
			})
		})
	}
	f("version 1", 4, 39)
	f("version 2", 5, 39)
}
