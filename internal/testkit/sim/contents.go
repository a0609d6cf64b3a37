package sim

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// copiedPartitions are compared record by record between the cluster and its copies.
var copiedPartitions = []topic.Partition{
	{Topic: topicName}, {Topic: topicName, Partition: 1}, {Topic: topicName, Partition: 2}, {Topic: txnTopic}, {Topic: txnTopic, Partition: 1}, {Topic: deadLetterTopic},
}

// contents are what read_committed consumers get from a cluster.
type contents struct {
	records     map[topic.Partition][]*kgo.Record
	table       map[string]string
	offsets     [transactors]int64 // of the group, in txnTopic
	shareStarts [transactors]int64
}

// readContents reads the cluster that has the addresses. Any goroutine may call it.
func (s *simulation) readContents(ctx context.Context, addresses []string) (*contents, error) {
	ctx, cancel := context.WithTimeout(ctx, serviceTimeout/2)
	defer cancel()
	c := new(client)
	for _, address := range addresses {
		to := s.connectTo(address)
		defer to.Close()
		c.nodes = append(c.nodes, to)
	}
	all := &contents{records: map[topic.Partition][]*kgo.Record{}}
	for _, p := range append([]topic.Partition{{Topic: tableTopic}}, copiedPartitions...) {
		start, ok := c.logStart(ctx, p)
		if ok {
			all.records[p], ok = c.readFrom(ctx, p, start, 10, true)
		}
		if !ok {
			return nil, fmt.Errorf("%v cannot be read from %s", p, addresses)
		}
	}
	all.table = tableOf(all.records[topic.Partition{Topic: tableTopic}])
	find := &kmsg.FindCoordinatorRequest{CoordinatorKey: groupName} // a copy may not have the coordinator's topic yet
	retry(ctx, c, find, 1, func(r *kmsg.FindCoordinatorResponse) int16 { return r.ErrorCode })
	for c.partition = range transactors {
		offset, ok := c.committed(ctx, txnTopic)
		if !ok {
			return nil, fmt.Errorf("the group's offsets cannot be read from %s", addresses)
		}
		all.offsets[c.partition] = offset
	}
	var err error
	all.shareStarts, err = c.shareStartOffsets(ctx)
	return all, err
}

func (c *client) logStart(ctx context.Context, p topic.Partition) (int64, bool) {
	req, wanted := kmsg.NewPtrListOffsetsRequest(), kmsg.NewListOffsetsRequestTopicPartition()
	wanted.Partition, wanted.Timestamp = p.Partition, commitlog.Earliest
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: p.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{wanted}}}
	resp, ok := retry(ctx, c, req, 7, func(r *kmsg.ListOffsetsResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	if !ok {
		return 0, false
	}
	return resp.Topics[0].Partitions[0].Offset, true
}

// shareStartOffsets returns -1 for a partition in which the share group has no start offset.
func (c *client) shareStartOffsets(ctx context.Context) (starts [transactors]int64, _ error) {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
		GroupID: shareGroupName, Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: txnTopic, Partitions: []int32{0, 1}}},
	}}}
	resp, ok := retry(ctx, c, req, 1, func(r *kmsg.DescribeShareGroupOffsetsResponse) int16 { return r.Groups[0].ErrorCode })
	if !ok || len(resp.Groups[0].Topics) != 1 || len(resp.Groups[0].Topics[0].Partitions) != transactors {
		return starts, fmt.Errorf("DescribeShareGroupOffsets returns %+v", resp)
	}
	for _, p := range resp.Groups[0].Topics[0].Partitions {
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return starts, fmt.Errorf("the start offset of share partition %d: %w", p.Partition, err)
		}
		starts[p.Partition] = p.StartOffset
	}
	return starts, nil
}

// difference returns an error unless a copy has the same contents.
func (c *contents) difference(copied *contents) error {
	for _, p := range copiedPartitions {
		if want, got := c.records[p], copied.records[p]; !slices.EqualFunc(want, got, isSameRecord) {
			return fmt.Errorf("%v has the records %v, but the copy has %v", p, offsetsOf(want), offsetsOf(got))
		}
	}
	switch {
	case !maps.Equal(c.table, copied.table):
		return fmt.Errorf("in the compacted topic, the original alone has %q, and the copy alone %q", onlyIn(c.table, copied.table), onlyIn(copied.table, c.table))
	case c.offsets != copied.offsets:
		return fmt.Errorf("the group has the offsets %v, but %v in the copy", c.offsets, copied.offsets)
	case c.shareStarts != copied.shareStarts:
		return fmt.Errorf("the share group has the start offsets %v, but %v in the copy", c.shareStarts, copied.shareStarts)
	}
	return nil
}

func isSameRecord(a, b *kgo.Record) bool {
	return a.Offset == b.Offset && a.ProducerID == b.ProducerID && a.Timestamp.Equal(b.Timestamp) && string(a.Key) == string(b.Key) && string(a.Value) == string(b.Value)
}
