package broker

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
	"github.com/gregor-kafka/gregor/vfs"
)

// startGoldenTier starts a broker on Kafka's tiered directory, with its folder or with one of the plugin's buckets.
func startGoldenTier(t *testing.T, variant string) *Broker {
	root := shortDir(t)
	golden.UnpackIf(t, vfs.OS, root, golden.TieredSet, func(path string) bool {
		return !hasIndex(path) && (variant == "folder" || strings.HasPrefix(path, "data/"))
	})
	const plugin = "io.aiven.kafka.tieredstorage."
	set := []string{
		"remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
		"rsm.config.dir=" + filepath.Join(root, "remote"),
	}
	if variant != "folder" {
		golden.UnpackIf(t, vfs.OS, root, golden.AivenSet, func(path string) bool {
			return strings.HasPrefix(path, variant+"/") || strings.HasPrefix(path, "keys/")
		})
		set = []string{
			"remote.log.storage.manager.class.name=" + plugin + "RemoteStorageManager", "rsm.config.chunk.size=700",
			"rsm.config.storage.backend.class=" + plugin + "storage.filesystem.FileSystemStorage",
			"rsm.config.storage.root=" + filepath.Join(root, variant),
		}
	}
	if strings.HasSuffix(variant, "encrypted") {
		set = append(set, "rsm.config.encryption.enabled=true", "rsm.config.encryption.key.pair.id=test", "rsm.config.encryption.key.pairs=test",
			"rsm.config.encryption.key.pairs.test.public.key.file="+filepath.Join(root, "keys", "test-public.pem"),
			"rsm.config.encryption.key.pairs.test.private.key.file="+filepath.Join(root, "keys", "test-private.pem"))
	}
	return start(t, filepath.Join(root, "data"), slices.Concat(asFound, set, []string{
		"remote.log.storage.system.enable=true", "rlmm.config.remote.log.metadata.topic.num.partitions=5",
		"log.initial.task.delay.ms=3600000", "remote.fetch.max.wait.ms=60000", "transactional.id.expiration.ms=2147483647",
	})...)
}

// The records and offsets of both tiers are those that Kafka served, except for Kafka's faults.
func TestGoldenTier(t *testing.T) {
	records, hidden := golden.Tiered().Records(t), golden.Tiered().Uncommitted(t)
	for _, variant := range append(golden.AivenVariants(), "folder") {
		t.Run(variant, func(t *testing.T) {
			t.Parallel()
			c := dial(t, startGoldenTier(t, variant))
			stored := func(name string) bool {
				return name == "txn" || (variant == "folder" || variant == "plain") && !strings.HasPrefix(name, "__")
			}
			for _, o := range golden.Tiered().Offsets(t) {
				if !stored(o.Topic) {
					continue
				}
				all := records[o.ID()]
				visible := slices.DeleteFunc(slices.Clone(all), func(r golden.Record) bool { return hidden[o.ID()][r.Offset] })
				for _, maxBytes := range []int32{500, 1 << 20} {
					wantGolden(t, c.consumeAll(o.ID(), 12, 0, maxBytes, o.LogStart, o.HighWatermark), all)
					wantGolden(t, c.consumeAll(o.ID(), 12, 1, maxBytes, o.LogStart, o.LastStable), visible)
				}
				for _, want := range o.ByTimestamp {
					c.wantListed(o.ID(), want.Query, want)
				}
				if o.Topic == "plain" {
					for version := range int16(12) {
						got := c.consumeAll(o.ID(), version, 0, 2000, o.LogStart, o.HighWatermark)
						if !slices.EqualFunc(got, all, func(a *kgo.Record, b golden.Record) bool {
							return a.Offset == b.Offset && string(a.Value) == string(b.Value)
						}) {
							t.Errorf("%v: version %d returned other records", o.ID(), version)
						}
					}
				}
			}
			for _, o := range golden.Tiered().TieredOffsets(t) {
				p := topic.Partition{Topic: o.Topic, Partition: o.Partition}
				if !stored(o.Topic) {
					continue
				}
				if o.Topic == "times" || o.Topic == "all-remote" { // KAFKA-17552
					r := records[p][map[string]int{"times": 119, "all-remote": 179}[o.Topic]]
					o.MaxTimestamp = golden.ListedOffset{Offset: r.Offset, Timestamp: r.Timestamp, LeaderEpoch: r.LeaderEpoch}
				}
				if o.Topic == "all-remote" {
					o.EarliestPendingUpload = o.Latest
				}
				for i, want := range []golden.ListedOffset{o.Latest, o.Earliest, o.MaxTimestamp, o.EarliestLocal, o.LatestTiered, o.EarliestPendingUpload} {
					if want.Offset == o.Latest.Offset {
						want.LeaderEpoch = nil // the epoch of the log end depends on the restarts
					}
					c.wantListed(p, int64(-1-i), want)
				}
			}
		})
	}
}

// consumeAll fetches the offsets [from, to) like a consumer.
func (c *wireClient) consumeAll(p topic.Partition, version int16, isolation int8, maxBytes int32, from, to int64) (list []*kgo.Record) {
	c.t.Helper()
	o := kgo.ProcessFetchPartitionOpts{Offset: from, IsolationLevel: kgo.ReadUncommitted()}
	if isolation == 1 {
		o.IsolationLevel = kgo.ReadCommitted()
	}
	for o.Offset < to {
		req := fetchRequest(p.Topic, o.Offset, maxBytes)
		req.IsolationLevel, req.Topics[0].Partitions[0].Partition = isolation, p.Partition
		got, next := kgo.ProcessFetchPartition(o, &call[*kmsg.FetchResponse](c, version, req).Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		if got.Err != nil || next <= o.Offset {
			c.t.Fatalf("%v: version %d: no records at offset %d: %v", p, version, o.Offset, got.Err)
		}
		list, o.Offset = append(list, got.Records...), next
	}
	return list
}

func wantGolden(t *testing.T, got []*kgo.Record, want []golden.Record) {
	t.Helper()
	if len(got) != len(want) {
		t.Fatalf("%s: got %d records, want %d", want[0].Topic, len(got), len(want))
	}
	for i, w := range want {
		r := got[i]
		a := fmt.Sprint(r.Offset, r.Timestamp.UnixMilli(), r.LeaderEpoch, r.Key, r.Value, r.Headers)
		if b := fmt.Sprint(w.Offset, w.Timestamp, *w.LeaderEpoch, w.Key, w.Value, w.Headers); a != b {
			t.Fatalf("%s-%d: got %s, want %s", w.Topic, w.Partition, a, b)
		}
	}
}

func (c *wireClient) listOffset(p topic.Partition, version int16, timestamp int64, timeoutMs int32) kmsg.ListOffsetsResponseTopicPartition {
	c.t.Helper()
	q := kmsg.ListOffsetsRequestTopicPartition{Partition: p.Partition, CurrentLeaderEpoch: -1, Timestamp: timestamp}
	req := &kmsg.ListOffsetsRequest{ReplicaID: -1, TimeoutMillis: timeoutMs}
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: p.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{q}}}
	return call[*kmsg.ListOffsetsResponse](c, version, req).Topics[0].Partitions[0]
}

func (c *wireClient) wantListed(p topic.Partition, timestamp int64, want golden.ListedOffset) {
	c.t.Helper()
	got := c.listOffset(p, 11, timestamp, 0)
	if epoch := *cmp.Or(want.LeaderEpoch, &got.LeaderEpoch); got.ErrorCode != 0 || got.Offset != want.Offset || got.Timestamp != want.Timestamp || got.LeaderEpoch != epoch {
		c.t.Errorf("%v at %d: got offset %d, timestamp %d, epoch %d, %v; want %d, %d, %d", p, timestamp,
			got.Offset, got.Timestamp, got.LeaderEpoch, kerr.ErrorForCode(got.ErrorCode), want.Offset, want.Timestamp, epoch)
	}
}
