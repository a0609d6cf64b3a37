package harness

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
)

// This file has the helpers that produce and fetch records. Unless stated otherwise, a topic has one partition.

// versions keeps franz-go on Fetch versions that identify topics by name.
var versions = func() *kversion.Versions {
	v := kversion.Stable()
	v.SetMaxKeyVersion(int16(kmsg.Fetch), 12)
	return v
}()

// T0 is the partition that CreateFilled creates.
var T0 = topic.Partition{Topic: "t"}

// FastClient returns a franz-go client that bootstraps from all nodes and refreshes its metadata quickly.
func (c *TestCluster) FastClient(opts ...kgo.Opt) *kgo.Client {
	c.Helper()
	return c.Client(append(opts, kgo.MetadataMinAge(10*time.Millisecond), kgo.MaxVersions(versions))...)
}

// ClientOf returns a franz-go client that bootstraps from one node.
func (c *TestCluster) ClientOf(node int32) *kgo.Client {
	c.Helper()
	return c.Client(kgo.SeedBrokers(cluster.Addr(int(node))), kgo.MaxVersions(versions))
}

// Produce writes the values with acks=all, one batch each.
func (c *TestCluster) Produce(name string, values ...string) {
	c.Helper()
	client := c.FastClient(kgo.DefaultProduceTopic(name))
	defer client.Close()
	for _, v := range values {
		c.Must(client.ProduceSync(c.Context(), kgo.StringRecord(v)).FirstErr())
	}
}

// ProduceWithin writes a value with acks=all, and fails the test unless it is acknowledged within the timeout.
func (c *TestCluster) ProduceWithin(name, value string, timeout time.Duration) {
	c.Helper()
	client := c.FastClient(kgo.DefaultProduceTopic(name), kgo.RequestTimeoutOverhead(time.Second), kgo.ProduceRequestTimeout(time.Second),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }), kgo.UnknownTopicRetries(-1))
	defer client.Close()
	done := make(chan error, 1)
	client.Produce(c.Context(), kgo.StringRecord(value), func(_ *kgo.Record, err error) { done <- err })
	select {
	case err := <-done:
		c.Must(err)
	case <-time.After(timeout):
		c.Fatalf("after %v, a record for %s is still not acknowledged", timeout, name)
	}
}

// ProduceBatch sends one batch of 1,070 bytes for a partition of topic t to a node, with acks=all and without retries.
// It returns the error code.
func (c *TestCluster) ProduceBatch(node int, partition int32) int16 {
	b := record.NewBuilder(record.BuilderOptions{})
	c.Must(b.Append(record.Record{Timestamp: time.Now().UnixMilli(), Value: []byte(strings.Repeat("v", 1000))}))
	req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 5000, Topics: []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: b.Build()}}}}}
	return Request[*kmsg.ProduceResponse](c, node, 9092, 9, req).Topics[0].Partitions[0].ErrorCode
}

// ProduceInBackground writes a record every 10 ms until stop is called. stop returns the acknowledged values.
func (c *TestCluster) ProduceInBackground(name string) (stop func() []string) {
	client := c.FastClient(kgo.DefaultProduceTopic(name), kgo.RecordRetries(1000), kgo.UnknownTopicRetries(-1))
	ctx, cancel := context.WithCancel(c.Context())
	var acknowledged []string
	var running sync.WaitGroup
	running.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			value := fmt.Sprintf("record %d", n)
			if err := client.ProduceSync(c.Context(), kgo.StringRecord(value)).FirstErr(); err != nil {
				c.Error(err)
			} else {
				acknowledged = append(acknowledged, value)
			}
			time.Sleep(10 * time.Millisecond)
		}
	})
	return func() []string {
		cancel()
		running.Wait()
		return acknowledged
	}
}

// FetchRequest returns a consumer's request for everything in a partition from an offset on.
func FetchRequest(p topic.Partition, offset int64) *kmsg.FetchRequest {
	wanted, req := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = p.Partition, offset, math.MaxInt32
	req.Topics = []kmsg.FetchRequestTopic{{Topic: p.Topic, Partitions: []kmsg.FetchRequestTopicPartition{wanted}}}
	return req
}

// Batches returns the batches that a node serves from a partition, up to the first one that it does not serve.
func (c *TestCluster) Batches(node int, p topic.Partition) (batches []record.Batch) {
	for at := int64(0); ; {
		req := FetchRequest(p, at)
		req.UnknownTags.Set(extension.KeepsCopyTag, nil) // a consumer would not get placeholders
		set := Request[*kmsg.FetchResponse](c, node, 9092, 12, req).Topics[0].Partitions[0].RecordBatches
		if len(set) == 0 {
			return batches
		}
		for b, err := range record.Batches(set) {
			c.Must(err)
			c.Must(b.Verify())
			batches, at = append(batches, b), b.NextOffset()
		}
	}
}

// Values returns all values of a topic as its leader serves them. It skips corrupt offsets.
func (c *TestCluster) Values(client *kgo.Client, name string) (values []string) {
	c.Helper()
	starts, err := kadm.NewClient(client).ListStartOffsets(c.Context(), name)
	c.Must(errors.Join(err, starts.Error()))
	topics, err := kadm.NewClient(client).ListTopics(c.Context(), name)
	c.Must(err)
	leader := client.Broker(int(topics[name].Partitions[0].Leader))
	for offset := starts[name][0].Offset; ; {
		resp, err := leader.RetriableRequest(c.Context(), FetchRequest(topic.Partition{Topic: name}, offset))
		c.Must(err)
		p := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if p.ErrorCode == kerr.CorruptMessage.Code {
			offset++
			continue
		}
		c.Must(kerr.ErrorForCode(p.ErrorCode))
		if len(p.RecordBatches) == 0 {
			return values
		}
		for b, err := range record.Batches(p.RecordBatches) {
			c.Must(err)
			for r, err := range b.Records() {
				c.Must(err)
				if r.Offset >= offset {
					values = append(values, string(r.Value))
				}
			}
			offset = b.NextOffset()
		}
	}
}

// WantValues checks all values of a topic.
func (c *TestCluster) WantValues(name string, want ...string) {
	c.Helper()
	client := c.FastClient()
	defer client.Close()
	if got := c.Values(client, name); !slices.Equal(got, want) {
		c.Errorf("%s has %q, want %q", name, got, want)
	}
}

// LogEnd returns the log end offset of a node's replica, whether it is the leader or not.
func (c *TestCluster) LogEnd(name string, node int32) int64 { return c.listOffset(name, node, -1) }

// LogStart returns the log start offset of a node's replica, whether it is the leader or not.
func (c *TestCluster) LogStart(name string, node int32) int64 { return c.listOffset(name, node, -2) }

func (c *TestCluster) listOffset(name string, node int32, timestamp int64) int64 {
	c.Helper()
	req, wanted := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	req.ReplicaID, wanted.Timestamp = -2, timestamp // -2 is Kafka's debugging replica, which followers respond to
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{wanted}}}
	p := Request[*kmsg.ListOffsetsResponse](c, int(node), 9092, 7, req).Topics[0].Partitions[0]
	c.WantCode("ListOffsets", p.ErrorCode, nil)
	return p.Offset
}
