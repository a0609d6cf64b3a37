package search

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// listOffsets returns an offset for each partition of a group with one leader. It leaves out the partitions that fail.
func (r *reader) listOffsets(ctx context.Context, group []*partition, timestamp int64, isolation int8) (map[*partition]int64, error) {
	if len(group) == 0 {
		return nil, nil
	}
	ids := make([]topic.Partition, len(group))
	for i, p := range group {
		ids[i] = topic.Partition{Topic: r.q.Topic, Partition: p.id}
	}
	send := func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
		if response := r.request(ctx, group[0], request); response != nil {
			return response, nil
		}
		return nil, errNoResponse
	}
	listed, err := admin.ListOffsets(ctx, send, admin.OffsetQuery{Timestamp: timestamp, ReadCommitted: isolation == 1}, ids...)
	if err != nil {
		return nil, nil // request has recorded the failure for the leader's partitions
	}
	if timestamp == admin.EarliestLocalTimestamp && !listed.KnowsTiers() {
		return r.listOffsets(ctx, group, admin.EarliestTimestamp, isolation)
	}
	offsets := map[*partition]int64{}
	for i, p := range group {
		err := listed.Errors[ids[i]]
		if errors.Is(err, admin.ErrNotListed) {
			err = errNoResponse
		}
		if err == nil {
			offsets[p] = listed.Offsets[ids[i]]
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
	starts, ends := list(admin.EarliestTimestamp, 0), list(admin.LatestTimestamp, r.isolation())
	watermarks := ends
	if r.q.ReadCommitted {
		watermarks = list(admin.LatestTimestamp, 0)
	}
	from, to := listPosition(r.q.From), listPosition(r.q.To)
	for _, p := range group {
		p.log = span{starts[p], max(starts[p], ends[p])}
		within := func(at *admin.Position, listed, end int64) int64 {
			return max(p.log.start, min(at.Resolve(p.log.start, end, listed), end))
		}
		start := within(r.q.From, from[p], p.log.end)
		p.unread, p.resolved, p.attempts = span{start, endless}, true, 0
		r.logs = append(r.logs, admin.LogRange{Partition: topic.Partition{Topic: r.q.Topic, Partition: p.id}, Start: p.log.start, End: watermarks[p], At: from[p]})
		if r.follow {
			continue
		}
		p.unread.end = max(start, within(r.q.To, to[p], p.log.end))
		last := within(r.q.To, to[p], watermarks[p])
		if r.times.HasEnd() && !r.q.AssumeOrdered {
			p.addLate(lateOffsetsMax / int64(len(r.parts)))
			last = watermarks[p]
		}
		p.unstable = span{max(p.log.end, within(r.q.From, from[p], watermarks[p])), last}.length()
		r.total += p.unread.length() + p.late.length()
	}
	return err
}

// lateOffsetsMax limits the late offsets of all partitions that a search reads in its first pass.
const lateOffsetsMax = 10_000

// addLate extends the range to the end of the log. The added offsets wait for the second pass if they are more than limit.
func (p *partition) addLate(limit int64) {
	if late := (span{p.unread.end, p.log.end}); late.length() > limit {
		p.late = late
	} else {
		p.unread.end = p.log.end
	}
}

// startSecondPass makes the late offsets of the finished partitions unread, and reports whether there are any.
func (r *reader) startSecondPass() (started bool) {
	for _, p := range r.parts {
		if p.finished() && p.late.length() > 0 {
			p.unread, p.late, p.rank, started = p.late, span{}, firstRank, true
		}
	}
	return started
}

// checkPositions questions Query.From and Query.To in the first call of a search, and returns Result.Warning.
func (r *reader) checkPositions() (warning string, _ error) {
	if r.q.Cursor != "" {
		return "", nil
	}
	now := time.Now()
	if err := cmp.Or(r.q.From.Check(r.logs, now), r.q.To.Check(r.logs, now)); err != nil {
		return "", fmt.Errorf("%w: %w", ErrInvalidQuery, err)
	}
	return r.q.From.StartWarning(r.logs, now), nil
}
