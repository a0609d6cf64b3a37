package search

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// The timestamps with a special meaning in ListOffsets.
const (
	latest        = -1
	earliest      = -2
	earliestLocal = -4
)

// listOffsets returns an offset for each partition of a group with one leader. It leaves out the partitions that fail.
func (r *reader) listOffsets(ctx context.Context, group []*partition, timestamp int64, isolation int8) (map[*partition]int64, error) {
	if len(group) == 0 {
		return nil, nil
	}
	request := kmsg.NewPtrListOffsetsRequest()
	request.IsolationLevel, request.Topics = isolation, []kmsg.ListOffsetsRequestTopic{{Topic: r.q.Topic}}
	for _, p := range group {
		q := kmsg.NewListOffsetsRequestTopicPartition()
		q.Partition, q.Timestamp = p.id, timestamp
		request.Topics[0].Partitions = append(request.Topics[0].Partitions, q)
	}
	response, ok := r.request(ctx, group[0], request).(*kmsg.ListOffsetsResponse)
	if !ok {
		return nil, nil
	}
	listed := map[int32]kmsg.ListOffsetsResponseTopicPartition{}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			listed[p.Partition] = p
		}
	}
	const earliestLocalSince = 8 // the version that added tiered storage
	if timestamp == earliestLocal && response.Version < earliestLocalSince {
		return r.listOffsets(ctx, group, earliest, isolation)
	}
	offsets := map[*partition]int64{}
	for _, p := range group {
		l, ok := listed[p.id]
		err := kerr.ErrorForCode(l.ErrorCode)
		if !ok {
			err = errNoResponse
		}
		if err == nil {
			offsets[p] = l.Offset
		} else if err := r.failed(p, err); err != nil {
			return nil, err
		}
	}
	return offsets, nil
}

// resolve fixes the range of each partition of a group with one leader.
func (r *reader) resolve(ctx context.Context, group []*partition) (err error) {
	group = slices.Clone(group)
	list := func(timestamp int64, isolation int8) (offsets map[*partition]int64) {
		if err == nil {
			offsets, err = r.listOffsets(ctx, group, timestamp, isolation)
		}
		group = slices.DeleteFunc(group, func(p *partition) bool { _, ok := offsets[p]; return !ok })
		return offsets
	}
	listPosition := func(at *admin.Position) map[*partition]int64 {
		if timestamp, ok := at.Timestamp(); ok {
			return list(timestamp, 0)
		}
		return nil
	}
	starts, ends := list(earliest, 0), list(latest, r.isolation())
	watermarks := ends
	if r.q.ReadCommitted {
		watermarks = list(latest, 0)
	}
	from, to := listPosition(r.q.From), listPosition(r.q.To)
	for _, p := range group {
		p.log = span{starts[p], max(starts[p], ends[p])}
		within := func(at *admin.Position, listed, end int64) int64 {
			return max(p.log.start, min(at.Resolve(p.log.start, end, listed), end))
		}
		start := within(r.q.From, from[p], p.log.end)
		p.unread, p.resolved, p.attempts = span{start, endless}, true, 0
		if !r.follow {
			p.unread.end = max(start, within(r.q.To, to[p], p.log.end))
			p.unstable = span{max(p.log.end, within(r.q.From, from[p], watermarks[p])), within(r.q.To, to[p], watermarks[p])}.length()
			r.total += p.unread.length()
		}
	}
	return err
}
