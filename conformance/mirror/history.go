package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// codecs has the codec of each topic that is named after one.
var codecs = map[string]kgo.CompressionCodec{
	"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

// historyTopics are the topics that writeHistory creates for the main mirror.
var historyTopics = []string{"none", "gzip", "snappy", "lz4", "zstd", "transactions", "trimmed", "append-time", "compacted"}

// keys is the number of distinct keys that sample uses.
const keys = 40

// sample returns n records for the first partitions of a topic. Their values start with label, and some are tombstones.
func sample(topic, label string, partitions, n int) (records []*kgo.Record) {
	for i := range n {
		r := &kgo.Record{Topic: topic, Partition: int32(i % partitions), Key: fmt.Appendf(nil, "key-%d", i%keys)}
		if i%13 != 12 {
			r.Value = fmt.Appendf(nil, "%s %d %s", label, i, strings.Repeat("text ", i%50))
		}
		if i%7 == 0 {
			r.Headers = []kgo.RecordHeader{{Key: "label", Value: []byte(label)}, {Key: "null"}}
		}
		records = append(records, r)
	}
	return records
}

// produce writes records with a new idempotent producer.
func (c *cluster) produce(ctx context.Context, codec kgo.CompressionCodec, records ...*kgo.Record) error {
	client := c.client(kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(16<<10))
	defer client.Close()
	return client.ProduceSync(ctx, records...).FirstErr()
}

// begin writes records in a new transaction, and leaves it open.
func begin(ctx context.Context, client *kgo.Client, records ...*kgo.Record) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	return client.ProduceSync(ctx, records...).FirstErr()
}

// interleave writes overlapping transactions of two producers, each of which commits some and aborts others. The values of the
// aborted records start with "aborted". It returns when all markers are written.
func (c *cluster) interleave(ctx context.Context, topic string, partitions int) error {
	clients := []*kgo.Client{c.client(kgo.TransactionalID(topic + "-a")), c.client(kgo.TransactionalID(topic + "-b"))}
	defer clients[0].Close()
	defer clients[1].Close()
	for round := range 3 {
		commits := func(i int) kgo.TransactionEndTry { return (round+i)%2 == 0 }
		for i, client := range clients {
			label := map[kgo.TransactionEndTry]string{kgo.TryCommit: "committed", kgo.TryAbort: "aborted"}[commits(i)]
			if err := begin(ctx, client, sample(topic, label, partitions, 2*keys)...); err != nil {
				return err
			}
		}
		for i, client := range clients {
			if err := client.EndTransaction(ctx, commits(i)); err != nil {
				return err
			}
		}
	}
	return c.awaitMarkers(ctx, topic)
}

// awaitMarkers waits until a topic has no open transaction. A coordinator writes the markers after it has responded.
func (c *cluster) awaitMarkers(ctx context.Context, topic string) error {
	return eventually(ctx, func() error {
		stable, errStable := c.admin.ListCommittedOffsets(ctx, topic)
		ends, errEnds := c.admin.ListEndOffsets(ctx, topic)
		err := cmp.Or(errStable, errEnds, stable.Error(), ends.Error())
		ends.Each(func(end kadm.ListedOffset) {
			if err == nil && stable[topic][end.Partition].Offset != end.Offset {
				err = fmt.Errorf("%s-%d has an open transaction", topic, end.Partition)
			}
		})
		return err
	})
}

// compactedConfigs are the configs of a topic that is compacted only by compact, so that both sides keep the same records.
func compactedConfigs() map[string]*string {
	return map[string]*string{"cleanup.policy": new("compact"), "min.cleanable.dirty.ratio": new("1.0"), "segment.ms": new("1200000")}
}

// compact compacts all records of a topic with one partition, and checks that the latest committed record of each key remains.
// It rolls the segment with a record whose timestamp is that far ahead, which must be segment.ms after all others.
func (c *cluster) compact(ctx context.Context, topic string, ahead time.Duration) error {
	roll := &kgo.Record{Topic: topic, Key: fmt.Append(nil, "roll-", ahead), Value: []byte("roll"), Timestamp: time.Now().Add(ahead)}
	if err := c.produce(ctx, kgo.NoCompression(), roll); err != nil {
		return err
	}
	before, err := c.read(ctx, topic, committed)
	if err != nil {
		return err
	}
	latest := map[string]int64{}
	for _, e := range withoutMarkers(before) {
		latest[e.Key] = e.Offset
	}
	var want []entry
	for _, e := range withoutMarkers(before) {
		if latest[e.Key] == e.Offset {
			want = append(want, e)
		}
	}
	if len(want) == len(withoutMarkers(before)) {
		return fmt.Errorf("%s has nothing to compact", topic)
	}
	if err := c.setConfig(ctx, topic, "min.cleanable.dirty.ratio", "0"); err != nil {
		return err
	}
	err = eventually(ctx, func() error {
		after, err := c.read(ctx, topic, uncommitted)
		return cmp.Or(err, sameEntries(withoutMarkers(after), want))
	})
	if err != nil {
		return fmt.Errorf("compacting %s: %w", topic, err)
	}
	if err := c.setConfig(ctx, topic, "min.cleanable.dirty.ratio", "1.0"); err != nil {
		return err
	}
	return eventually(ctx, func() error { return c.hasConfig(ctx, topic, "min.cleanable.dirty.ratio", "1.0") })
}

// writeHistory creates historyTopics and fills them.
func (c *cluster) writeHistory(ctx context.Context) error {
	for _, topic := range historyTopics {
		partitions, configs := int32(2), map[string]*string{}
		switch topic {
		case "compacted":
			partitions, configs = 1, compactedConfigs()
		case "append-time":
			configs["message.timestamp.type"] = new("LogAppendTime")
		}
		if err := c.create(ctx, topic, partitions, configs); err != nil {
			return err
		}
	}
	if err := c.writeRound(ctx, "first"); err != nil {
		return err
	}
	if err := c.trim(ctx, 5); err != nil {
		return err
	}
	return c.compact(ctx, "compacted", 25*time.Minute)
}

// writeRound adds records to each of historyTopics.
func (c *cluster) writeRound(ctx context.Context, label string) error {
	for _, topic := range historyTopics {
		codec, partitions, err := kgo.Lz4Compression(), 2, error(nil)
		if own, ok := codecs[topic]; ok {
			codec = own
		}
		if topic == "compacted" {
			partitions = 1
		}
		if topic == "compacted" || topic == "transactions" {
			err = c.interleave(ctx, topic, partitions)
		}
		if err := cmp.Or(err, c.produce(ctx, codec, sample(topic, label, partitions, 600)...)); err != nil {
			return fmt.Errorf("%s: %w", topic, err)
		}
	}
	return nil
}

// trim deletes the records of trimmed-0 before an offset, which is inside a batch.
func (c *cluster) trim(ctx context.Context, offset int64) error {
	var offsets kadm.Offsets
	offsets.AddOffset("trimmed", 0, offset, -1)
	results, err := c.admin.DeleteRecords(ctx, offsets)
	return cmp.Or(err, results.Error())
}
