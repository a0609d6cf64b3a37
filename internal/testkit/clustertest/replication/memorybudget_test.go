package replication

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// withHeapLimit runs a test on three nodes with a heap limit. The test must not be parallel, because the budget for
// decompression belongs to the process.
func withHeapLimit(t *testing.T, heap int64, settings string, test func(harness.StoreCluster)) {
	withChangingHeapLimit(t, func() int64 { return heap }, settings, test)
}

func withChangingHeapLimit(t *testing.T, heap func() int64, settings string, test func(harness.StoreCluster)) {
	defer record.SetDecompressionMemory(record.DefaultDecompressionMemory)
	bubble.Test(t, func(t *testing.T) {
		c := harness.StoreCluster{TestCluster: new(harness.TestCluster), Store: storetest.New()}
		c.Cluster = cluster.New(t, func(ctx context.Context, env cluster.Env) (cluster.Broker, error) {
			parsed, _, err := config.Parse(nil, "", env.Settings)
			if err != nil {
				return nil, err
			}
			return broker.Start(ctx, broker.Options{Config: parsed, Logger: env.Logger, Env: broker.Env{
				FS: env.FS, Network: env.Network, TierStore: c.Store, Memory: heap,
			}})
		})
		c.StartWith(harness.ThreeVoters+" "+harness.WithHTTP+" gregor.tier=file:///tier rlmm.config.remote.log.metadata.topic.num.partitions=1 "+settings, 1, 2, 3)
		test(c)
	})
}

func poolUse(c *harness.TestCluster, node int, pool string) float64 {
	return c.Metric(node, fmt.Sprintf("gregor_memory_used_bytes{pool=%q}", pool))
}

// produceDistinctKeys writes n records with distinct keys to a topic.
func produceDistinctKeys(c *harness.TestCluster, name string, n, valueSize int) {
	client := c.FastClient(kgo.DefaultProduceTopic(name), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = kgo.KeySliceRecord([]byte(strconv.Itoa(i)), make([]byte, valueSize))
	}
	c.Must(client.ProduceSync(c.Context(), records...).FirstErr())
}

func TestMemoryPoolsFitInHeapLimit(t *testing.T) {
	const heap = 512 << 20
	withHeapLimit(t, heap, "", func(c harness.StoreCluster) {
		_, text := c.Get(1, "/metrics")
		var sum float64
		for line := range strings.Lines(text) {
			if strings.HasPrefix(line, "gregor_memory_limit_bytes{") {
				limit := c.Metric(1, strings.Fields(line)[0])
				sum += limit
				c.Want(line+" has a limit", limit > 0, true)
			}
		}
		if sum > heap || sum < heap/2 {
			c.Errorf("the pools have %.0f bytes of %d", sum, heap)
		}
	})
}

// One segment has more keys than fit in the offset map.
// poolLimits returns the limits of a node's pools, by their series.
func poolLimits(c *harness.TestCluster, node int) map[string]float64 {
	limits := map[string]float64{}
	_, text := c.Get(node, "/metrics")
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "gregor_memory_limit_bytes{") || strings.HasPrefix(line, "gregor_memory_heap_limit_bytes ") {
			series := strings.Fields(line)[0]
			limits[series] = c.Metric(node, series)
		}
	}
	return limits
}

func TestClusterFollowsItsMemoryLimit(t *testing.T) {
	const small, large = 16 << 20, 512 << 20
	var ofLarge map[string]float64
	withHeapLimit(t, large, "", func(c harness.StoreCluster) { ofLarge = poolLimits(c.TestCluster, 1) })

	var heap atomic.Int64
	heap.Store(small)
	withChangingHeapLimit(t, heap.Load, "", func(c harness.StoreCluster) {
		c.CreateTopic("t", 1, 2, 3)
		c.Produce("t", "a")
		ofSmall := poolLimits(c.TestCluster, 1)
		client := c.FastClient()
		defer client.Close()
		validate := func() int16 {
			req := kmsg.NewPtrCreateTopicsRequest()
			req.ValidateOnly, req.Topics = true, []kmsg.CreateTopicsRequestTopic{{Topic: "wide", NumPartitions: 2000, ReplicationFactor: 3}}
			resp, err := req.RequestWith(c.Context(), client)
			c.Must(err)
			return resp.Topics[0].ErrorCode
		}
		// A broker that is fenced or registers anew changes the epochs of its partitions.
		partition := func() string {
			resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}}).RequestWith(c.Context(), client)
			c.Must(err)
			p := resp.Topics[0].Partitions[0]
			return fmt.Sprint(p.Leader, p.LeaderEpoch, p.ISR)
		}
		before := partition()
		resize := func(limit int64, wantCode int16, wantPools map[string]float64) {
			heap.Store(limit)
			time.Sleep(15 * time.Second)
			c.Want("the error of a wide topic", validate(), wantCode)
			c.Want("the pools", fmt.Sprint(poolLimits(c.TestCluster, 1)), fmt.Sprint(wantPools))
			c.Want("the partition", partition(), before)
		}
		resize(small, kerr.PolicyViolation.Code, ofSmall)
		resize(large, 0, ofLarge)
		resize(small, kerr.PolicyViolation.Code, ofSmall)
		c.Produce("t", "b")
	})
}

func TestCompactionFollowsHeapLimit(t *testing.T) {
	withHeapLimit(t, 16<<20, "log.cleaner.backoff.ms=500 log.cleaner.io.max.bytes.per.second=2000000", func(c harness.StoreCluster) {
		topic := harness.Assigned("t", 1)
		topic.Configs = []kmsg.CreateTopicsRequestTopicConfig{
			{Name: "cleanup.policy", Value: new("compact")}, {Name: "segment.ms", Value: new("5000")}, {Name: "min.cleanable.dirty.ratio", Value: new("0")},
		}
		client := c.ClientOf(1)
		defer client.Close()
		c.Must(harness.TryCreate(c.Context(), client, topic))
		c.AwaitTopic("t", 1, 2, 3)
		const keys = 100_000
		produceDistinctKeys(c.TestCluster, "t", keys, 1)
		time.Sleep(6 * time.Second)
		produceDistinctKeys(c.TestCluster, "t", 1, 1) // rolls the segment
		var peak float64
		c.Poll(200*time.Millisecond, time.Minute, func() error {
			used := poolUse(c.TestCluster, 1, "offset_maps")
			peak = max(peak, used)
			if passes := c.Metric(1, `gregor_cleaner_cleanings_total{outcome="done"}`); passes != 2 || used > 0 {
				return fmt.Errorf("%v passes, %v bytes in use", passes, used)
			}
			return nil
		})
		if peak < 1<<20 || peak > 2<<20 {
			c.Errorf("the offset map had %.0f bytes, want nearly 2 MiB", peak)
		}
	})
}

func TestUploadsAndReplicationFollowHeapLimit(t *testing.T) {
	withHeapLimit(t, 16<<20, "remote.log.manager.task.interval.ms=1000 gregor.tier.upload.lag.max.ms=1000", func(c harness.StoreCluster) {
		names := []string{"t-a", "t-b", "t-c", "t-d"}
		client := c.ClientOf(1)
		defer client.Close()
		for _, name := range names {
			c.Must(harness.TryCreate(c.Context(), client, harness.TieredTopic(name, 1, 2)))
			c.AwaitTopic(name, 1, 2, 3)
		}
		c.Stop(2)
		c.Store.Slow(300 * time.Millisecond)
		for _, name := range names {
			produceDistinctKeys(c.TestCluster, name, 1, 900_000)
		}
		c.Start(2)
		var uploads, fetches float64
		c.Poll(200*time.Millisecond, 2*time.Minute, func() error {
			uploads, fetches = max(uploads, poolUse(c.TestCluster, 1, "tier_uploads")), max(fetches, poolUse(c.TestCluster, 2, "replica_fetch"))
			if keys := c.Store.Keys("t-"); len(keys) < 3*len(names) {
				return fmt.Errorf("got the objects %q", keys)
			}
			return nil
		})
		if uploads == 0 || uploads > 4<<20 || fetches == 0 || fetches > 2<<20 {
			c.Errorf("uploads used %.0f bytes and fetches %.0f, want at most 4 and 2 MiB", uploads, fetches)
		}
	})
}
