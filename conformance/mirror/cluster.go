package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// A cluster is the source or the target. Each has one broker, with the ID 1.
type cluster struct {
	address string
	reader  *kgo.Client
	admin   *kadm.Client
}

func newCluster(address string) *cluster {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), 12) // topics by name
	c := &cluster{address: address}
	c.reader = c.client(kgo.MaxVersions(versions))
	c.admin = kadm.NewClient(c.reader)
	return c
}

// client returns a new client, which produces to the partition that a record names.
func (c *cluster) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.address), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.DisableClientMetrics(), kgo.UnknownTopicRetries(-1), kgo.TransactionTimeout(3*stepTimeout))...)
	if err != nil {
		log.Fatal(err)
	}
	return client
}

// create creates a topic and waits until its partitions can be read.
func (c *cluster) create(ctx context.Context, topic string, partitions int32, configs map[string]*string) error {
	if _, err := c.admin.CreateTopic(ctx, partitions, 1, configs, topic); err != nil {
		return fmt.Errorf("creating %s: %w", topic, err)
	}
	return eventually(ctx, func() error {
		_, err := c.read(ctx, topic, uncommitted)
		return err
	})
}

func (c *cluster) setConfig(ctx context.Context, topic, key, value string) error {
	results, err := c.admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: key, Value: &value}}, topic)
	if err != nil {
		return err
	}
	return results[0].Err
}

// hasConfig returns an error unless a topic's config has the value.
func (c *cluster) hasConfig(ctx context.Context, topic, key, want string) error {
	results, err := c.admin.DescribeTopicConfigs(ctx, topic)
	if err != nil {
		return err
	}
	if !slices.ContainsFunc(results[0].Configs, func(c kadm.Config) bool { return c.Key == key && c.MaybeValue() == want }) {
		return fmt.Errorf("%s of %s is not %s", key, topic, want)
	}
	return nil
}

// The isolation levels.
const (
	uncommitted int8 = iota
	committed
)

// An entry is everything that a consumer learns about a record or a transaction marker.
type entry struct {
	Partition, LeaderEpoch        int32
	Offset, Timestamp, ProducerID int64
	ProducerEpoch                 int16
	TimestampType                 int8
	Codec                         uint8
	Transactional, Marker         bool
	Key, Value, Headers           string
	Tombstone                     bool
}

func entryOf(r *kgo.Record) entry {
	e := entry{
		Partition: r.Partition, LeaderEpoch: r.LeaderEpoch, Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(), ProducerID: r.ProducerID,
		ProducerEpoch: r.ProducerEpoch, TimestampType: r.Attrs.TimestampType(), Codec: r.Attrs.CompressionType(),
		Transactional: r.Attrs.IsTransactional(), Marker: r.Attrs.IsControl(),
		Key: string(r.Key), Value: string(r.Value), Headers: fmt.Sprint(r.Headers), Tombstone: r.Value == nil,
	}
	if e.Marker {
		e.Key, e.Value = fmt.Sprintf("%x", r.Key), fmt.Sprintf("%x", r.Value)
	}
	return e
}

func withoutMarkers(entries []entry) []entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e entry) bool { return e.Marker })
}

// read returns all that a consumer can read of a topic, ordered by partition and offset.
func (c *cluster) read(ctx context.Context, topic string, isolation int8) (entries []entry, _ error) {
	starts, err := c.admin.ListStartOffsets(ctx, topic)
	if err := cmp.Or(err, starts.Error()); err != nil {
		return nil, fmt.Errorf("%s at %s: %w", topic, c.address, err)
	}
	for _, partition := range slices.Sorted(maps.Keys(starts[topic])) {
		options := kgo.ProcessFetchPartitionOpts{KeepControlRecords: true, Topic: topic, Partition: partition, Offset: starts[topic][partition].Offset}
		if isolation == committed {
			options.IsolationLevel = kgo.ReadCommitted()
		}
		for {
			fetched, err := c.fetch(ctx, topic, partition, options.Offset, isolation)
			if err != nil {
				return nil, fmt.Errorf("%s-%d at %s: %w", topic, partition, c.address, err)
			}
			p, next := kgo.ProcessFetchPartition(options, fetched, kgo.DefaultDecompressor(), nil)
			if p.Err != nil {
				return nil, fmt.Errorf("%s-%d at %s: %w", topic, partition, c.address, p.Err)
			}
			for _, r := range p.Records {
				entries = append(entries, entryOf(r))
			}
			if next == options.Offset {
				break
			}
			options.Offset = next
		}
	}
	return entries, nil
}

func (c *cluster) fetch(ctx context.Context, topic string, partition int32, offset int64, isolation int8) (*kmsg.FetchResponseTopicPartition, error) {
	req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1<<20
	req.IsolationLevel, req.Topics = isolation, []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := req.RequestWith(ctx, c.reader.Broker(1))
	if err != nil {
		return nil, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return nil, fmt.Errorf("the response lacks the partition, with error code %d", resp.ErrorCode)
	}
	fetched := &resp.Topics[0].Partitions[0]
	return fetched, kerr.ErrorForCode(fetched.ErrorCode)
}

// contents has the entries of topics at both isolation levels.
type contents map[string][2][]entry

func (c *cluster) contents(ctx context.Context, topics ...string) (contents, error) {
	all := contents{}
	for _, topic := range topics {
		everything, errUncommitted := c.read(ctx, topic, uncommitted)
		stable, errCommitted := c.read(ctx, topic, committed)
		if err := cmp.Or(errUncommitted, errCommitted); err != nil {
			return nil, err
		}
		all[topic] = [2][]entry{slices.DeleteFunc(everything, isPlaceholder), slices.DeleteFunc(stable, isPlaceholder)}
	}
	return all, nil
}

// isPlaceholder reports whether an entry is a promotion's marker that ends no transaction. Kafka sends those, and gregor may not.
func isPlaceholder(e entry) bool { return e.Marker && e.Timestamp < 0 }

// serves returns an error unless the cluster has exactly these contents.
func (c *cluster) serves(ctx context.Context, want contents) error {
	got, err := c.contents(ctx, slices.Sorted(maps.Keys(want))...)
	if err != nil {
		return err
	}
	for topic := range want {
		for isolation, level := range []string{"read_uncommitted", "read_committed"} {
			if err := sameEntries(got[topic][isolation], want[topic][isolation]); err != nil {
				return fmt.Errorf("%s with %s: %w", topic, level, err)
			}
		}
	}
	return nil
}

func sameEntries(got, want []entry) error {
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			return fmt.Errorf("got %+v\nwant %+v", got[i], want[i])
		}
	}
	if len(got) != len(want) {
		return fmt.Errorf("got %d records, want %d", len(got), len(want))
	}
	return nil
}

// positions returns the committed offsets of a group, by topic and partition.
func (c *cluster) positions(ctx context.Context, group string) (map[string]int64, error) {
	offsets, err := c.admin.FetchOffsets(ctx, group)
	positions := map[string]int64{}
	offsets.Each(func(o kadm.OffsetResponse) { positions[fmt.Sprintf("%s-%d", o.Topic, o.Partition)] = o.At })
	return positions, cmp.Or(err, offsets.Error())
}
