package disks

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// fill makes another program take the remaining space of all disks.
func fill(c *harness.SmallCluster) {
	for _, id := range c.IDs() {
		c.Disks[id].Fill(c.Node(id).Disk)
	}
}

// await repeats a request until it succeeds.
func await(c *harness.SmallCluster, request func(context.Context, *kadm.Client) error) {
	c.Helper()
	c.Poll(time.Second, time.Minute, func() error {
		adm := kadm.NewClient(c.FastClient())
		defer adm.Close()
		ctx, cancel := context.WithTimeout(c.Context(), 5*time.Second)
		defer cancel()
		return request(ctx, adm)
	})
}

func commitOffsetOfT(ctx context.Context, adm *kadm.Client) error {
	return adm.CommitAllOffsets(ctx, "g", harness.OffsetOfT(1))
}

func wantReadable(c *harness.SmallCluster) {
	c.Helper()
	await(c, func(ctx context.Context, adm *kadm.Client) error {
		ends, err := adm.ListEndOffsets(ctx, "t", "big")
		return errors.Join(err, ends.Error())
	})
	c.WantValues("t", "a", "b", "c")
}

// wantRecovery deletes records across a crash, and then a topic, after which writes must resume.
func wantRecovery(c *harness.SmallCluster) {
	c.Helper()
	await(c, func(ctx context.Context, adm *kadm.Client) error {
		deleted, err := adm.DeleteRecords(ctx, harness.OffsetOfT(2))
		return errors.Join(err, deleted.Error())
	})
	c.Kill(c.IDs()...)
	c.Start(c.IDs()...)
	await(c, func(ctx context.Context, adm *kadm.Client) error {
		starts, err := adm.ListStartOffsets(ctx, "t")
		if start := starts["t"][0].Offset; start != 2 {
			return fmt.Errorf("the log starts at %d (%v), want 2", start, err)
		}
		return nil
	})
	await(c, func(ctx context.Context, adm *kadm.Client) error {
		_, err := adm.DeleteTopic(ctx, "big")
		return err
	})
	c.ProduceWithin("t", "d", time.Minute)
	c.AwaitISR(1, "t", len(c.IDs()), time.Minute)
}

func TestProducersFillAllDisks(t *testing.T) {
	harness.WithSmallDisks(t, 3, "", func(c *harness.SmallCluster) {
		c.Flood(harness.SmallDiskSize)
		for _, id := range c.IDs() {
			free := c.Disks[id].Free(c.Node(id).Disk)
			if free < harness.SmallDiskReserve*3/4 || free > harness.SmallDiskReserve*5/4 {
				c.Errorf("node %d has %d bytes free, want about %d", id, free, harness.SmallDiskReserve)
			}
		}
		wantReadable(c)
		await(c, commitOffsetOfT)
		wantRecovery(c)
	})
}

// A replica that was withdrawn must also learn of the deletion.
func TestDeleteRecordsFreesAllFullDisks(t *testing.T) {
	harness.WithSmallDisks(t, 3, "log.retention.check.interval.ms=1000 log.initial.task.delay.ms=0", func(c *harness.SmallCluster) {
		c.Flood(3 * harness.SmallDiskReserve)
		fill(c)
		time.Sleep(5 * time.Second)
		await(c, func(ctx context.Context, adm *kadm.Client) error {
			deleted, err := adm.DeleteRecords(ctx, kadm.OffsetsList{{Topic: "big", At: -1}}.Offsets())
			return errors.Join(err, deleted.Error())
		})
		c.ProduceWithin("t", "d", time.Minute)
		c.AwaitISR(1, "t", 3, time.Minute)
	})
}

func TestAnotherProgramFillsAllDisks(t *testing.T) {
	harness.WithSmallDisks(t, 3, "", func(c *harness.SmallCluster) {
		c.Flood(3 * harness.SmallDiskReserve)
		await(c, commitOffsetOfT)
		c.Kill(c.IDs()...)
		fill(c)
		c.Start(c.IDs()...)
		wantReadable(c)
		await(c, commitOffsetOfT)
		fill(c)
		wantRecovery(c)
	})
}

// The blocks that a power loss has taken from the segments go to another program before the node starts.
func TestReplayUsesTheReserve(t *testing.T) {
	harness.WithSmallDisks(t, 1, "", func(c *harness.SmallCluster) {
		time.Sleep(time.Minute)
		c.Must(checkpoint.Sync(c.Node(1).Disk, "/data/gregor-reserve")) // as the kernel would have by now
		want := []string{"a", "b", "c"}
		for range 6 { // most of the reserve file
			want = append(want, strings.Repeat("v", harness.SmallDiskReserve/32))
		}
		client := c.FastClient(kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
		for _, value := range want[3:] {
			c.Must(client.ProduceSync(c.Context(), kgo.StringRecord(value)).FirstErr())
		}
		client.Close()
		c.Node(1).Crash(nil)
		segment, err := c.Node(1).Disk.Stat("/data/t-0/00000000000000000000.log")
		c.Must(err)
		c.Want("only the journal has the records", segment.Size() < 1<<10, true)
		fill(c)
		c.Start(1)
		c.WantValues("t", want...)
		c.Disks[1].Size *= 2 // for the shutdown
	})
}

func TestFollowersOnFullDisksStayOutOfISR(t *testing.T) {
	harness.WithSmallDisks(t, 3, "", func(c *harness.SmallCluster) {
		for _, id := range []int{2, 3} {
			c.Disks[id].Fill(c.Node(id).Disk)
		}
		time.Sleep(5 * time.Second)
		client := c.FastClient(kgo.DefaultProduceTopic("t"), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		c.Must(client.ProduceSync(c.Context(), kgo.StringRecord("uncommitted")).FirstErr())
		time.Sleep(time.Minute)
		for range 10 {
			c.AwaitISR(1, "t", 1, time.Second)
			time.Sleep(4 * time.Second)
		}
	})
}

// Kafka and earlier releases leave no reserve file.
func TestStartupOnFullDiskWithoutReserveFile(t *testing.T) {
	harness.WithSmallDisks(t, 1, "gregor.disk.reserve.bytes=0", func(c *harness.SmallCluster) {
		c.Flood(3 * harness.SmallDiskReserve)
		c.Kill(1)
		fill(c)
		c.Settings = nil
		c.Start(1)
		wantReadable(c)
		wantRecovery(c)
	})
}

func TestFullDiskDoesNotReloadCoordinator(t *testing.T) {
	harness.WithSmallDisks(t, 1, "", func(c *harness.SmallCluster) {
		await(c, commitOffsetOfT)
		c.Node(1).FillDisk()
		ctx, cancel := context.WithTimeout(c.Context(), 3*time.Second)
		defer cancel()
		if commitOffsetOfT(ctx, kadm.NewClient(c.FastClient())) == nil {
			c.Error("an offset was committed without disk space")
		}
		if n := strings.Count(c.Node(1).Logged(), "coordinator is reloading"); n > 0 {
			c.Errorf("the coordinator reloaded %d times", n)
		}
		c.Node(1).RepairDisk()
		await(c, commitOffsetOfT)
	})
}

// A leader that has restarted with uncommitted records has no end offset until a follower has copied them.
func TestConsumeWithoutEndOffset(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, "min.insync.replicas=2")
		c.CreateTopic("t", 1, 2)
		c.Produce("t", "a", "b", "c")
		c.Stop(2)
		client := c.FastClient(kgo.DefaultProduceTopic("t"), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		c.Must(client.ProduceSync(c.Context(), kgo.StringRecord("uncommitted")).FirstErr())
		c.AwaitISR(1, "t", 1, time.Minute)
		c.Stop(1)
		c.Start(1)
		o := records.ConsumeOptions{
			Brokers: admin.Brokers{Addresses: []string{cluster.Addr(1)}, Dial: c.Dial}, Topics: []string{"t"}, Count: 3, Timeout: 20 * time.Second,
		}
		c.Must(records.Consume(c.Context(), o, func([]*kgo.Record) error { return nil }))
		o.To = new(admin.End())
		if records.Consume(c.Context(), o, func([]*kgo.Record) error { return nil }) == nil {
			c.Error("read to an end offset that is unknown")
		}
	})
}
