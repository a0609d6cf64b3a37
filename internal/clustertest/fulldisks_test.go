package clustertest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/smalldisk"
)

const (
	smallDiskSize    = 20 << 20
	smallDiskReserve = smallDiskSize / 20
)

// A smallCluster has small disks, the topic t with the records a, b and c, and the empty topic big.
type smallCluster struct {
	*testCluster
	disks    [4]smalldisk.Disk // by node
	settings []string          // for the next startups
}

func withSmallDisks(t *testing.T, nodes int, settings string, test func(*smallCluster)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &smallCluster{testCluster: new(testCluster), settings: strings.Fields(settings)}
		c.Cluster = cluster.New(t, c.launch)
		common := bothRoles + " offsets.topic.num.partitions=1 log.segment.delete.delay.ms=1000 controller.quorum.voters=1@n1:9093 "
		if nodes == 3 {
			common += threeVoters + " min.insync.replicas=2"
		}
		replicas := []int32{1, 2, 3}[:nodes]
		for _, id := range replicas {
			c.disks[id].Size = smallDiskSize
			c.Configure(strings.Fields(common), int(id))
		}
		c.Start(c.IDs()...)
		for _, name := range []string{"t", "big"} {
			c.Must(tryCreate(c.Context(), c.clientOf(1), assigned(name, replicas...)))
			c.awaitTopic(name, c.IDs()...)
		}
		c.produce("t", "a", "b", "c")
		test(c)
	})
}

func (c *smallCluster) launch(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
	settings, _, err := config.Parse(nil, "", append(env.Settings, c.settings...))
	if err != nil {
		return nil, err
	}
	return broker.Start(ctx, broker.Options{Config: settings, Logger: env.Logger, Env: broker.Env{FS: c.disks[env.ID].Limit(env.FS), Network: env.Network}})
}

// flood offers bytes to the topic big, without any virtual time passing between its batches.
func (c *smallCluster) flood(bytes int) {
	client := c.client(kgo.DefaultProduceTopic("big"), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(70<<10))
	defer client.Close()
	value := make([]byte, 64<<10)
	for range bytes / len(value) {
		client.Produce(c.Context(), kgo.SliceRecord(value), nil)
	}
	time.Sleep(5 * time.Second)
}

// fill makes another program take the remaining space of all disks.
func (c *smallCluster) fill() {
	for _, id := range c.IDs() {
		c.disks[id].Fill(c.Node(id).Disk)
	}
}

// await repeats a request until it succeeds.
func (c *smallCluster) await(request func(context.Context, *kadm.Client) error) {
	c.Helper()
	c.Poll(time.Second, time.Minute, func() error {
		adm := kadm.NewClient(c.client())
		defer adm.Close()
		ctx, cancel := context.WithTimeout(c.Context(), 5*time.Second)
		defer cancel()
		return request(ctx, adm)
	})
}

func offsetOfT(offset int64) kadm.Offsets {
	return kadm.OffsetsList{{Topic: "t", At: offset, LeaderEpoch: -1}}.Offsets()
}

func commitOffsetOfT(ctx context.Context, adm *kadm.Client) error {
	return adm.CommitAllOffsets(ctx, "g", offsetOfT(1))
}

func (c *smallCluster) wantReadable() {
	c.Helper()
	c.await(func(ctx context.Context, adm *kadm.Client) error {
		ends, err := adm.ListEndOffsets(ctx, "t", "big")
		return errors.Join(err, ends.Error())
	})
	c.wantValues("t", "a", "b", "c")
}

// wantRecovery deletes records across a crash, and then a topic, after which writes must resume.
func (c *smallCluster) wantRecovery() {
	c.Helper()
	c.await(func(ctx context.Context, adm *kadm.Client) error {
		deleted, err := adm.DeleteRecords(ctx, offsetOfT(2))
		return errors.Join(err, deleted.Error())
	})
	c.Kill(c.IDs()...)
	c.Start(c.IDs()...)
	c.await(func(ctx context.Context, adm *kadm.Client) error {
		starts, err := adm.ListStartOffsets(ctx, "t")
		if start := starts["t"][0].Offset; start != 2 {
			return fmt.Errorf("the log starts at %d (%v), want 2", start, err)
		}
		return nil
	})
	c.await(func(ctx context.Context, adm *kadm.Client) error {
		_, err := adm.DeleteTopic(ctx, "big")
		return err
	})
	c.produceWithin("t", "d", time.Minute)
	c.awaitISR(1, "t", len(c.IDs()), time.Minute)
}

func TestProducersFillAllDisks(t *testing.T) {
	withSmallDisks(t, 3, "", func(c *smallCluster) {
		c.flood(smallDiskSize)
		for _, id := range c.IDs() {
			free := c.disks[id].Free(c.Node(id).Disk)
			if free < smallDiskReserve*3/4 || free > smallDiskReserve*5/4 {
				c.Errorf("node %d has %d bytes free, want about %d", id, free, smallDiskReserve)
			}
		}
		c.wantReadable()
		c.await(commitOffsetOfT)
		c.wantRecovery()
	})
}

// A replica that was withdrawn must also learn of the deletion.
func TestDeleteRecordsFreesAllFullDisks(t *testing.T) {
	withSmallDisks(t, 3, "log.retention.check.interval.ms=1000 log.initial.task.delay.ms=0", func(c *smallCluster) {
		c.flood(3 * smallDiskReserve)
		c.fill()
		time.Sleep(5 * time.Second)
		c.await(func(ctx context.Context, adm *kadm.Client) error {
			deleted, err := adm.DeleteRecords(ctx, kadm.OffsetsList{{Topic: "big", At: -1}}.Offsets())
			return errors.Join(err, deleted.Error())
		})
		c.produceWithin("t", "d", time.Minute)
		c.awaitISR(1, "t", 3, time.Minute)
	})
}

func TestAnotherProgramFillsAllDisks(t *testing.T) {
	withSmallDisks(t, 3, "", func(c *smallCluster) {
		c.flood(3 * smallDiskReserve)
		c.await(commitOffsetOfT)
		c.Kill(c.IDs()...)
		c.fill()
		c.Start(c.IDs()...)
		c.wantReadable()
		c.await(commitOffsetOfT)
		c.fill()
		c.wantRecovery()
	})
}

func TestFollowersOnFullDisksStayOutOfISR(t *testing.T) {
	withSmallDisks(t, 3, "", func(c *smallCluster) {
		for _, id := range []int{2, 3} {
			c.disks[id].Fill(c.Node(id).Disk)
		}
		time.Sleep(5 * time.Second)
		client := c.client(kgo.DefaultProduceTopic("t"), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		c.Must(client.ProduceSync(c.Context(), kgo.StringRecord("uncommitted")).FirstErr())
		time.Sleep(time.Minute)
		for range 10 {
			c.awaitISR(1, "t", 1, time.Second)
			time.Sleep(4 * time.Second)
		}
	})
}

// Kafka and earlier releases leave no reserve file.
func TestStartupOnFullDiskWithoutReserveFile(t *testing.T) {
	withSmallDisks(t, 1, "gregor.disk.reserve.bytes=0", func(c *smallCluster) {
		c.flood(3 * smallDiskReserve)
		c.Kill(1)
		c.fill()
		c.settings = nil
		c.Start(1)
		c.wantReadable()
		c.wantRecovery()
	})
}

func TestFullDiskDoesNotReloadCoordinator(t *testing.T) {
	withSmallDisks(t, 1, "", func(c *smallCluster) {
		c.await(commitOffsetOfT)
		c.Node(1).FillDisk()
		ctx, cancel := context.WithTimeout(c.Context(), 3*time.Second)
		defer cancel()
		if commitOffsetOfT(ctx, kadm.NewClient(c.client())) == nil {
			c.Error("an offset was committed without disk space")
		}
		if n := strings.Count(c.Node(1).Logged(), "coordinator is reloading"); n > 0 {
			c.Errorf("the coordinator reloaded %d times", n)
		}
		c.Node(1).RepairDisk()
		c.await(commitOffsetOfT)
	})
}

// A leader that has restarted with uncommitted records has no end offset until a follower has copied them.
func TestConsumeWithoutEndOffset(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, "min.insync.replicas=2")
		c.createTopic("t", 1, 2)
		c.produce("t", "a", "b", "c")
		c.Stop(2)
		client := c.client(kgo.DefaultProduceTopic("t"), kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
		c.Must(client.ProduceSync(c.Context(), kgo.StringRecord("uncommitted")).FirstErr())
		c.awaitISR(1, "t", 1, time.Minute)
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
