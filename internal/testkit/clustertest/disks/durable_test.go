package disks

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

const flushEach = "log.flush.interval.messages=1"

func isRecordSync(op vfs.Op) bool { return op.Kind == vfs.OpSync && cluster.HoldsRecords(op.Name) }

// slowSyncs makes each sync of records on the node take the time that delay returns.
func slowSyncs(c *harness.TestCluster, node int, delay func() time.Duration) {
	c.Node(node).Disk.SetHook(func(op vfs.Op) error {
		if isRecordSync(op) {
			time.Sleep(delay())
		}
		return nil
	})
}

// promises holds what the clients of a cluster have been told, and must therefore survive.
type promises struct {
	sync.Mutex
	records      map[string]string // the value at each topic, partition and offset that was acknowledged or consumed
	offset       atomic.Int64      // the last committed offset of group g
	transactions atomic.Int64      // the number of committed transactions
}

func placeOf(r *kgo.Record) string { return fmt.Sprint(r.Topic, "-", r.Partition, "@", r.Offset) }

func (p *promises) add(records ...*kgo.Record) {
	p.Lock()
	defer p.Unlock()
	for _, r := range records {
		p.records[placeOf(r)] = string(r.Value)
	}
}

// startLoad produces, consumes, commits offsets and runs transactions until stop is called.
func (p *promises) startLoad(c *harness.TestCluster) (stop func()) {
	ctx, cancel := context.WithCancel(c.Context())
	var all sync.WaitGroup
	var clients []*kgo.Client
	repeat := func(step func(client *kgo.Client, n int64) error, opts ...kgo.Opt) {
		client := c.FastClient(append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))...)
		clients = append(clients, client)
		all.Go(func() {
			for n := int64(1); ctx.Err() == nil && step(client, n) == nil; n++ {
			}
		})
	}
	recordsOf := func(name string, n int64) (list []*kgo.Record) {
		for partition := range int32(3) {
			list = append(list, &kgo.Record{Topic: name, Partition: partition, Value: fmt.Append(nil, n)})
		}
		return list
	}
	for _, acks := range []kgo.Acks{kgo.AllISRAcks(), kgo.AllISRAcks(), kgo.LeaderAck()} {
		repeat(func(client *kgo.Client, n int64) error {
			results := client.ProduceSync(ctx, recordsOf("t", n)...)
			for _, r := range results {
				if r.Err == nil && acks == kgo.AllISRAcks() {
					p.add(r.Record)
				}
			}
			return results.FirstErr()
		}, kgo.RequiredAcks(acks), kgo.DisableIdempotentWrite())
	}
	repeat(func(client *kgo.Client, _ int64) error {
		p.add(client.PollFetches(ctx).Records()...)
		return nil
	}, kgo.ConsumeTopics("t"))
	repeat(func(client *kgo.Client, n int64) error {
		err := kadm.NewClient(client).CommitAllOffsets(ctx, "g", kadm.Offsets{"t": {0: {Topic: "t", At: n, LeaderEpoch: -1}}})
		if err == nil {
			p.offset.Store(n)
		}
		return err
	})
	repeat(func(client *kgo.Client, n int64) error {
		records := recordsOf("txn", n)
		err := errors.Join(client.BeginTransaction(), client.ProduceSync(ctx, records...).FirstErr())
		if err == nil {
			err = client.EndTransaction(ctx, kgo.TryCommit)
		}
		if err == nil {
			p.add(records...)
			p.transactions.Store(n)
		}
		return err
	}, kgo.TransactionalID("x"))
	return func() {
		cancel()
		for _, client := range clients {
			client.Close()
		}
		all.Wait()
	}
}

// check reads the topics with read_committed and compares them and the group's offset with the promises.
func (p *promises) check(c *harness.TestCluster) {
	client := c.FastClient(kgo.ConsumeTopics("t", "txn"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	for len(p.records) > 0 && ctx.Err() == nil {
		for _, r := range client.PollFetches(ctx).Records() {
			if p.records[placeOf(r)] == string(r.Value) {
				delete(p.records, placeOf(r))
			}
		}
	}
	if len(p.records) > 0 {
		c.Errorf("t has lost or replaced these records: %v", p.records)
	}
	c.Await(time.Minute, func() error {
		offsets, err := kadm.NewClient(client).FetchOffsets(c.Context(), "g")
		if got, _ := offsets.Lookup("t", 0); err == nil && got.At < p.offset.Load() {
			c.Errorf("t has the committed offset %d, want at least %d", got.At, p.offset.Load())
		}
		return err
	})
}

// All nodes lose power in the middle of a load, while syncs of different lengths are running. Acknowledged and consumed
// records, committed offsets and committed transactions survive.
func TestFlushMessagesSurvivesPowerLossUnderLoad(t *testing.T) {
	t.Parallel()
	for slow := 1; slow <= 3; slow++ {
		bubble.Test(t, func(t *testing.T) {
			c := harness.Start(t, 3, flushEach, "min.insync.replicas=2", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1")
			c.CreateSpread("t", 3, 3)
			c.CreateSpread("txn", 3, 3)
			for id := 1; id <= 3; id++ {
				longest := 40 * time.Millisecond
				if id == slow {
					longest *= 4
				}
				slowSyncs(c, id, func() time.Duration { return rand.N(longest) })
			}
			p := &promises{records: map[string]string{}}
			stop := p.startLoad(c)
			c.Poll(time.Millisecond, time.Minute, func() error {
				if p.transactions.Load() < 2 || p.offset.Load() < 2 {
					return errors.New("the load makes no progress")
				}
				return nil
			})
			var synced [4]*vfs.Mem // Crash would first let the running syncs finish
			for id := 1; id <= 3; id++ {
				c.Node(id).Machine.Kill()
			}
			for id := 1; id <= 3; id++ {
				synced[id] = c.Node(id).Disk.CrashClone(nil)
			}
			for id := 1; id <= 3; id++ {
				c.Node(id).Kill()
				c.Node(id).Disk = synced[id]
			}
			stop()
			c.Start(1, 2, 3)
			p.check(c)
		})
	}
}

// A process that crashes leaves unsynced records in the page cache. They are synced before a consumer sees them.
func TestFlushMessagesSyncsRecoveredRecords(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 1, flushEach)
		c.Must(harness.TryCreate(t.Context(), c.FastClient(), harness.Assigned("t", 1)))
		c.Produce("t", "first")
		time.Sleep(time.Minute) // until the journal is empty, because its replay would sync the segment
		c.Node(1).Disk.SetHook(func(op vfs.Op) error {
			if isRecordSync(op) {
				return syscall.EIO
			}
			return cluster.RefuseJournal(op)
		})
		c.ProduceBatch(1, 0)
		c.Node(1).Kill()
		c.Node(1).RepairDisk()
		slowSyncs(c, 1, func() time.Duration { return time.Minute })
		c.Start(1)
		seen := c.Values(c.FastClient(), "t")
		if len(seen) != 2 {
			t.Fatalf("t has %q after the crash of the process, want two records", seen)
		}
		synced := c.Node(1).Disk.CrashClone(nil) // Crash would first let a running sync finish
		c.Node(1).Kill()
		c.Node(1).Disk = synced
		c.Start(1)
		c.WantValues("t", seen...)
	})
}

// A sync that fails once is not repeated, because a second one could succeed without writing the records. The replica
// leaves the ISR, and the others take over.
func TestFailedSyncIsNotRetried(t *testing.T) {
	t.Parallel()
	for _, node := range []int{1, 2} { // the leader and a follower
		bubble.Test(t, func(t *testing.T) {
			c := harness.Start(t, 3, flushEach, "min.insync.replicas=2")
			c.CreateTopic("t", 1, 2, 3)
			c.Produce("t", "first")
			var syncs atomic.Int32
			c.Node(node).Disk.SetHook(func(op vfs.Op) error {
				if isRecordSync(op) && syncs.Add(1) == 1 {
					return syscall.ENOMEM
				}
				return cluster.RefuseJournal(op)
			})
			c.Produce("t", "second")
			c.Await(time.Minute, func() error {
				if isr := c.FirstPartition(3, "t").ISR; slices.Contains(isr, int32(node)) {
					return fmt.Errorf("the ISR is %v", isr)
				}
				return nil
			})
			if got := syncs.Load(); got != 1 {
				t.Errorf("node %d has begun %d syncs, want only the one that failed", node, got)
			}
			c.Node(node).Kill() // a clean shutdown would report the failure
			c.WantValues("t", "first", "second")
		})
	}
}

// After a failed sync the content of the journal is unknown, so its directory goes offline. The other replicas take over.
func TestFailedSyncOfTheJournal(t *testing.T) {
	t.Parallel()
	for _, node := range []int{1, 2} { // the leader and a follower
		bubble.Test(t, func(t *testing.T) {
			c := harness.New(t)
			c.StartWith(harness.TwoDirs+" min.insync.replicas=2", 1, 2, 3)
			c.CreateTopic("t", 1, 2, 3)
			c.Produce("t", "first")
			time.Sleep(2 * time.Second) // until the controller knows the directory
			c.Node(node).FailDisk(syscall.EIO, cluster.SyncOf("gregor-journal"))
			c.Produce("t", "second")
			c.AwaitISR(3, "t", 2, 10*time.Second)
			c.Node(node).Crash(nil)
			c.Start(node)
			c.AwaitISR(3, "t", 3, time.Minute)
			c.WantValues("t", "first", "second")
		})
	}
}

func TestMissingJournalIsNotHealthy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 1)
		c.CreateSpread("t", 1, 1)
		c.Produce("t", "lost")
		c.Node(1).Crash(nil)
		c.Must(c.Node(1).Disk.Remove("/data/gregor-journal"))
		c.Start(1)
		time.Sleep(time.Minute)
		c.WantHealth(1, false, "the file is missing")
	})
}
