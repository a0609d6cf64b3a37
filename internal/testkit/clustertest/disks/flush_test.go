package disks

import (
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/journal"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

// With flush.messages=1, every replica has each acknowledged record on disk, so it does not matter which one leads
// after all nodes have lost power.
func TestFlushMessagesSurvivesPowerLossEverywhere(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, "log.flush.interval.messages=1", "min.insync.replicas=2")
		c.CreateTopic("t", 1, 2, 3)
		var want []string
		for round := range 3 {
			for i := range 4 {
				want = append(want, fmt.Sprint(round, "-", i))
			}
			c.Produce("t", want[len(want)-4:]...)
			for id := 1; id <= 3; id++ {
				c.Node(id).Crash(nil)
			}
			c.Start(1, 2, 3)
			c.AwaitISR(1, "t", 3, time.Minute)
			time.Sleep(time.Second) // followers report their log ends to the new leader
			c.WantValues("t", want...)
		}
	})
}

// An election of the best log would hide a follower that has not synced, so this test reads the disks.
func TestFlushMessagesSyncsEachReplica(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, "log.flush.interval.messages=1")
		c.CreateTopic("t", 1, 2, 3)
		c.Produce("t", "first")
		c.Produce("t", "second")
		for _, id := range c.IDs() {
			disk := c.Node(id).Disk.CrashClone(nil)
			_, err := journal.Replay(disk, "/data", time.Now())
			c.Must(err)
			b, err := vfs.ReadFile(disk, "/data/t-0/00000000000000000000.log", 1<<26)
			if !strings.Contains(string(b), "second") {
				t.Errorf("node %d has not synced an acknowledged record (error: %v)", id, err)
			}
		}
	})
}

// The high watermark does not wait for replica.lag.time.max.ms when one log directory of a follower has failed.
func TestOfflineFollowerIsNotAwaited(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, "log.dirs=/a,/b", "metadata.log.dir=/meta")
		c.CreateTopic("t", 1, 2, 3)
		c.Produce("t", "first")
		time.Sleep(2 * time.Second) // until the controller knows the directory
		c.Node(3).FailDisk(syscall.EIO, func(op vfs.Op) bool { return strings.Contains(op.Name, "/t-0") })
		c.ProduceWithin("t", "second", 5*time.Second)
	})
}

// Consumers do not see a record before the leader has synced it, because its offset would be reused after a power loss.
// With acks=0 no request waits for the sync, but it still happens.
func TestFlushMessagesHoldsBackHighWatermark(t *testing.T) {
	t.Parallel()
	for _, replicas := range [][]int32{{1}, {1, 2, 3}} {
		bubble.Test(t, func(t *testing.T) {
			c := harness.Start(t, 3, "log.flush.interval.messages=1")
			c.CreateTopic("t", replicas...)
			c.Produce("t", "first")
			var syncs atomic.Int32
			release := make(chan struct{})
			c.Node(1).Disk.SetHook(func(op vfs.Op) error {
				if cluster.SyncOf("gregor-journal")(op) {
					syncs.Add(1)
				}
				if isRecordSync(op) { // the background flush too
					<-release
				}
				return nil
			})
			client := c.FastClient(kgo.DefaultProduceTopic("t"), kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
			if err := client.ProduceSync(t.Context(), kgo.StringRecord("second")).FirstErr(); err != nil {
				t.Error(err)
			}
			time.Sleep(time.Second)
			if got := syncs.Load(); got != 1 {
				t.Errorf("replicas %v: the leader has begun %d syncs, want 1", replicas, got)
			}
			c.WantValues("t", "first")
			close(release)
			time.Sleep(time.Second)
			c.WantValues("t", "first", "second")
		})
	}
}

// A request that waits for a sync gets an error as soon as the partition has another leader, so that it is retried there.
func TestHangingSyncDoesNotOutlastLeadership(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, "log.flush.interval.messages=1", "gregor.disk.stall.timeout.ms=2000")
		c.CreateTopic("t", 1, 2, 3)
		c.Produce("t", "first")
		c.CreateTopic("u", 1, 2, 3) // for acks=1, whose retries may store a record twice
		c.Produce("u", "first")
		c.Node(1).HangDisk(isRecordSync)
		began, done := time.Now(), make(chan error, 1)
		leaderOnly := c.FastClient(kgo.DefaultProduceTopic("u"), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		leaderOnly.Produce(t.Context(), kgo.StringRecord("second"), func(_ *kgo.Record, err error) { done <- err })
		c.Produce("t", "second")
		c.Must(<-done)
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("the record was acknowledged after %v of virtual time, want it soon after the stall timeout", took)
		}
		c.WantValues("t", "first", "second")
	})
}

// A request whose items each need a sync takes about as long as one sync.
func TestItemsOfARequestSyncConcurrently(t *testing.T) {
	t.Parallel()
	const partitions, syncTime = 10, 100 * time.Millisecond
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 1, "log.flush.interval.messages=1", fmt.Sprint("offsets.topic.num.partitions=", partitions))
		client := c.FastClient(kgo.RequiredAcks(kgo.AllISRAcks()))
		admin := kadm.NewClient(client)
		if _, err := admin.CreateTopic(t.Context(), partitions, 1, nil, "t"); err != nil {
			t.Fatal(err)
		}
		produce := &kmsg.ProduceRequest{Topics: []kmsg.ProduceRequestTopic{{Topic: "t"}}}
		produce.Topics[0].TopicID = mustTopicID(t, admin, "t")
		var groups []string
		for n := range int32(partitions) {
			set := logtest.Values(t, record.BuilderOptions{}, "v")
			produce.Topics[0].Partitions = append(produce.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: n, Records: set})
			groups = append(groups, fmt.Sprint("g", n))
			if err := admin.CommitAllOffsets(t.Context(), groups[n], kadm.Offsets{"t": {0: {Topic: "t", LeaderEpoch: -1}}}); err != nil {
				t.Fatal(err)
			}
		}
		c.Node(1).Disk.SetHook(func(op vfs.Op) error {
			if isRecordSync(op) {
				time.Sleep(syncTime)
			}
			return nil
		})
		defer c.Node(1).RepairDisk()
		f := func(req kmsg.Request, syncs time.Duration, errorCode func(kmsg.Response) int16) {
			began := time.Now()
			resp, err := client.Broker(1).Request(t.Context(), req)
			if took := time.Since(began); err != nil || errorCode(resp) != 0 || took < syncTime || took > syncs*syncTime {
				t.Errorf("%s took %v: %+v, %v", kmsg.NameForKey(req.Key()), took, resp, err)
			}
		}
		f(produce, 1, func(r kmsg.Response) int16 {
			return r.(*kmsg.ProduceResponse).Topics[0].Partitions[partitions-1].ErrorCode
		})
		// Each shard commits twice, and each commit can find the journal in the sync for another shard.
		f(&kmsg.DeleteGroupsRequest{Groups: groups}, 4, func(r kmsg.Response) int16 {
			return r.(*kmsg.DeleteGroupsResponse).Groups[partitions-1].ErrorCode
		})
	})
}

func mustTopicID(t *testing.T, admin *kadm.Client, name string) kadm.TopicID {
	t.Helper()
	topics, err := admin.ListTopics(t.Context(), name)
	if err != nil {
		t.Fatal(err)
	}
	return topics[name].ID
}
