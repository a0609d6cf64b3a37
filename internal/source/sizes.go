package source

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// Sizes returns the bytes that the leaders' replicas of each topic have on disk. It omits a topic unless it knows the size of
// every partition. After an error, the result still has the topics whose leaders have responded.
func (c *Cluster) Sizes(ctx context.Context, md *Metadata, topics []string) (map[string]int64, error) {
	byLeader := map[int32][]topic.Partition{}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(topics))) {
		if t := md.Topics[name]; t != nil {
			for i, p := range t.Partitions {
				if p.Leader >= 0 {
					byLeader[p.Leader] = append(byLeader[p.Leader], topic.Partition{Topic: name, Partition: int32(i)})
				}
			}
		}
	}
	type result struct {
		sizes map[topic.Partition]int64
		err   error
	}
	var firstErr error
	totals, counts := map[string]int64{}, map[string]int{}
	for _, r := range perBroker(byLeader, func(leader int32, led []topic.Partition) (r result) {
		r.sizes, r.err = c.sizesAt(ctx, leader, led)
		return r
	}) {
		firstErr = cmp.Or(firstErr, r.err)
		for tp, size := range r.sizes {
			if size >= 0 {
				totals[tp.Topic] += size
				counts[tp.Topic]++
			}
		}
	}
	for name, n := range counts {
		if n < len(md.Topics[name].Partitions) {
			delete(totals, name)
		}
	}
	return totals, firstErr
}

// sizesAt returns the size of each partition on a broker, or -1 if the broker does not report it. partitions are grouped by topic.
func (c *Cluster) sizesAt(ctx context.Context, broker int32, partitions []topic.Partition) (map[topic.Partition]int64, error) {
	req, sizes := kmsg.NewPtrDescribeLogDirsRequest(), map[topic.Partition]int64{}
	for i, tp := range partitions {
		if i == 0 || tp.Topic != partitions[i-1].Topic {
			req.Topics = append(req.Topics, kmsg.DescribeLogDirsRequestTopic{Topic: tp.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions, sizes[tp] = append(t.Partitions, tp.Partition), -1
	}
	received, err := c.Request(ctx, broker, req, 4)
	if err != nil {
		return nil, err
	}
	resp := received.(*kmsg.DescribeLogDirsResponse)
	if err := codeError(resp.ErrorCode, describeClusterRight); err != nil {
		return nil, err
	}
	if len(resp.Dirs) == 0 && resp.Version < 3 { // these versions have no error code
		return nil, denied(describeClusterRight)
	}
	for _, dir := range resp.Dirs {
		for _, t := range dir.Topics {
			for _, p := range t.Partitions {
				tp := topic.Partition{Topic: t.Topic, Partition: p.Partition}
				if _, requested := sizes[tp]; requested && !p.IsFuture {
					sizes[tp] = p.Size
				}
			}
		}
	}
	return sizes, nil
}
