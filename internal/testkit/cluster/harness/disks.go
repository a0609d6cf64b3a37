package harness

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/client/admin/records"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/smalldisk"
	"github.com/gregor-kafka/gregor/vfs"
)

// CorruptSecondBatch overwrites the end of the second batch in partition 0 of a topic.
func (c *TestCluster) CorruptSecondBatch(node int, name string) {
	c.Helper()
	c.CorruptSecondBatchOf(node, "/data/"+name+"-0/"+segment.Name(0, segment.LogFile, ""))
}

func (c *TestCluster) CorruptSecondBatchOf(node int, path string) {
	c.Helper()
	disk := c.Node(node).Disk
	data, err := vfs.ReadFile(disk, path, 1<<20)
	c.Must(err)
	first, err := record.First(data)
	c.Must(err)
	second, err := record.First(data[first.Size():])
	c.Must(err)
	f, err := disk.OpenFile(path, os.O_RDWR, 0)
	c.Must(err)
	_, err = f.WriteAt([]byte("rot"), int64(first.Size()+second.Size()-3))
	c.Must(errors.Join(err, f.Close()))
}

const (
	SmallDiskSize    = 20 << 20
	SmallDiskReserve = SmallDiskSize / 20
)

// A SmallCluster has small disks, the topic t with the records a, b and c, and the empty topic big.
type SmallCluster struct {
	*TestCluster
	Disks    [4]smalldisk.Disk // by node
	Settings []string          // for the next startups
}

func WithSmallDisks(t *testing.T, nodes int, settings string, test func(*SmallCluster)) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &SmallCluster{TestCluster: new(TestCluster), Settings: strings.Fields(settings)}
		c.Cluster = cluster.New(t, c.launch)
		common := BothRoles + " offsets.topic.num.partitions=1 log.segment.delete.delay.ms=1000 controller.quorum.voters=1@n1:9093 "
		if nodes == 3 {
			common += ThreeVoters + " min.insync.replicas=2"
		}
		replicas := []int32{1, 2, 3}[:nodes]
		for _, id := range replicas {
			c.Disks[id].Size = SmallDiskSize
			c.Configure(strings.Fields(common), int(id))
		}
		c.Start(c.IDs()...)
		for _, name := range []string{"t", "big"} {
			c.Must(TryCreate(c.Context(), c.ClientOf(1), Assigned(name, replicas...)))
			c.AwaitTopic(name, c.IDs()...)
		}
		c.Produce("t", "a", "b", "c")
		test(c)
	})
}

func (c *SmallCluster) launch(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
	settings, _, err := config.Parse(nil, "", append(env.Settings, c.Settings...))
	if err != nil {
		return nil, err
	}
	return broker.Start(ctx, broker.Options{Config: settings, Logger: env.Logger, Env: broker.Env{FS: c.Disks[env.ID].Limit(env.FS), Network: env.Network}})
}

// Flood offers bytes to the topic big, without any virtual time passing between its batches.
func (c *SmallCluster) Flood(bytes int) {
	client := c.FastClient(kgo.DefaultProduceTopic("big"), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(70<<10))
	defer client.Close()
	value := make([]byte, 64<<10)
	for range bytes / len(value) {
		client.Produce(c.Context(), kgo.SliceRecord(value), nil)
	}
	time.Sleep(5 * time.Second)
}

func OffsetOfT(offset int64) kadm.Offsets {
	return kadm.OffsetsList{{Topic: "t", At: offset, LeaderEpoch: -1}}.Offsets()
}

// Logged returns the lines of the cluster's log, from position from on, that contain any of the texts.
func (c *TestCluster) Logged(from int, texts ...string) (lines []string) {
	for line := range strings.Lines(c.Captured.String()[from:]) {
		for _, text := range texts {
			if strings.Contains(line, text) {
				lines = append(lines, line)
				break
			}
		}
	}
	return lines
}

// TwoDirs gives each node the log directories /a and /b, and a third directory for its metadata.
const TwoDirs = ThreeVoters + " log.dirs=/a,/b metadata.log.dir=/m"

// OffsetStates returns one character for each offset of t-0 on a node: r if a consumer can read it, ! if the consumer gets
// CORRUPT_MESSAGE, and - if it is skipped silently.
func (c *TestCluster) OffsetStates(node int) (states string) {
	for at := int64(0); ; at++ {
		req := FetchRequest(T0, at)
		req.UnknownTags.Set(extension.KeepsCopyTag, nil) // a consumer would skip lost offsets at the start
		p := Request[*kmsg.FetchResponse](c, node, 9092, 12, req).Topics[0].Partitions[0]
		b, err := record.First(p.RecordBatches)
		switch {
		case p.ErrorCode == kerr.CorruptMessage.Code:
			states += "!"
		case err != nil:
			return states
		case b.BaseOffset() > at:
			states += "-"
		default:
			c.Must(b.Verify())
			states += "r"
		}
	}
}

// CorruptBatch overwrites bytes in one of the batches that CreateFilled has written.
func (c *TestCluster) CorruptBatch(node int, batch int64) {
	f, err := c.Node(node).Disk.OpenFile("/data/t-0/00000000000000000000.log", os.O_RDWR, 0)
	c.Must(err)
	_, err = f.WriteAt([]byte("rot"), 500+1070*batch)
	c.Must(errors.Join(err, f.Close()))
}

func (c *TestCluster) CreateForShares(name string, replicas ...int32) {
	c.Helper()
	c.Must(TryCreate(c.Context(), c.ClientOf(1), Assigned(name, replicas...)))
	c.AwaitTopic(name, 1)
}

// WorkOn runs a share consumer until it is idle, and returns the values that it got.
func (c *TestCluster) WorkOn(name, group string, ack records.Ack) (values []string) {
	c.Helper()
	c.Must(records.ConsumeShare(c.Context(), records.ShareOptions{
		Brokers: admin.Brokers{Addresses: []string{cluster.Addr(1)}, Dial: c.Dial}, Group: group, Topics: []string{name}, Ack: ack, IdleTimeout: 8 * time.Second,
	}, func(r *kgo.Record) error {
		values = append(values, string(r.Value))
		return nil
	}))
	return values
}

func (c *TestCluster) WantShared(want ...string) {
	c.Helper()
	c.Want("delivered", fmt.Sprint(c.WorkOn("t", "workers", records.Accept)), fmt.Sprint(want))
}

const ShortStallTimeout = "gregor.disk.stall.timeout.ms=2000"
