package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

// A GroupPartition names a partition in which a group has an offset.
type GroupPartition struct {
	Topic     string
	Partition int32
}

// A GroupOffset is a committed offset, or the start offset of a share partition.
type GroupOffset struct {
	GroupPartition
	Offset   int64
	Metadata string
}

// GroupOffsets are the offsets of one group. With an error, some may be missing or about to change.
type GroupOffsets struct {
	Offsets []GroupOffset
	Err     error
	Failed  []string // the topics that Err concerns; nil if it concerns the whole group
}

// ErrOffsetsPending means that an open transaction has offsets of the group.
var ErrOffsetsPending = errors.New("an open transaction is committing offsets")

// The number of times that GroupOffsets asks for a group's offsets, and the first interval. A transaction usually holds
// offsets for a few milliseconds.
const (
	offsetAttempts = 5
	offsetBackoff  = 20 * time.Millisecond
)

// GroupOffsets returns the offsets of each group in the wanted topics. A group's Coordinator may be AnyBroker if it is not
// known. A group that does not exist has no offsets and no error. wanted is called concurrently.
func (c *Cluster) GroupOffsets(ctx context.Context, groups []Group, wanted func(topic string) bool) []GroupOffsets {
	reads := make([]*groupRead, len(groups))
	for i, g := range groups {
		reads[i] = &groupRead{Group: g, located: g.Coordinator != AnyBroker}
	}
	left, wait := slices.Clone(reads), backoff.Exponential(offsetBackoff, time.Second)
	for attempt := 1; len(left) > 0; attempt++ {
		last := attempt == offsetAttempts
		c.readOffsets(ctx, left, offsetQuery{wanted, !last})
		left = slices.DeleteFunc(left, func(g *groupRead) bool { return !g.mayRetry() })
		if last || len(left) > 0 && wait.Wait(ctx) != nil {
			break
		}
	}
	results := make([]GroupOffsets, len(reads))
	for i, g := range reads {
		results[i] = g.GroupOffsets
	}
	return results
}

// mayRetry reports whether another attempt is likely to succeed soon.
func (g *groupRead) mayRetry() bool {
	if errors.Is(g.Err, kerr.NotCoordinator) || errors.Is(g.Err, kerr.CoordinatorNotAvailable) {
		g.located = false
		return true
	}
	return g.Err == ErrOffsetsPending || errors.Is(g.Err, kerr.CoordinatorLoadInProgress)
}

// An offsetQuery says which offsets to read. Unless stable, the source returns the last committed offset of a partition
// that also has one in an open transaction.
type offsetQuery struct {
	wanted func(topic string) bool
	stable bool
}

// readOffsets makes one attempt for each group. It asks all coordinators concurrently.
func (c *Cluster) readOffsets(ctx context.Context, reads []*groupRead, q offsetQuery) {
	for _, g := range reads {
		g.Failed = nil
	}
	c.locateGroups(ctx, slices.DeleteFunc(slices.Clone(reads), func(g *groupRead) bool { return g.located }))
	byBroker := map[int32][]*groupRead{}
	for _, g := range reads {
		if g.located {
			byBroker[g.Coordinator] = append(byBroker[g.Coordinator], g)
		}
	}
	var wg sync.WaitGroup
	for _, broker := range slices.Sorted(maps.Keys(byBroker)) {
		wg.Go(func() {
			list := byBroker[broker]
			readInBatches(slices.DeleteFunc(slices.Clone(list), func(g *groupRead) bool { return g.Share }),
				func(batch []*groupRead) (int, error) { return c.fetchOffsets(ctx, broker, batch, q) })
			readInBatches(slices.DeleteFunc(list, func(g *groupRead) bool { return !g.Share }),
				func(batch []*groupRead) (int, error) { return len(batch), c.fetchShareOffsets(ctx, broker, batch, q) })
		})
	}
	wg.Wait()
}

// readInBatches calls read, which returns how many groups of a batch it has handled. An error fails all remaining groups, so
// that a broker that does not respond costs only one timeout.
func readInBatches(reads []*groupRead, read func(batch []*groupRead) (int, error)) {
	for len(reads) > 0 {
		n, err := read(reads[:min(len(reads), groupsPerRequest)])
		if err != nil {
			failGroups(reads, err)
			return
		}
		reads = reads[n:]
	}
}

// fetchOffsets sends one OffsetFetch request. Before version 8, it covers only the first group of the batch.
func (c *Cluster) fetchOffsets(ctx context.Context, broker int32, batch []*groupRead, q offsetQuery) (int, error) {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.RequireStable = batch[0].ID, q.stable
	for _, g := range batch {
		asked := kmsg.NewOffsetFetchRequestGroup()
		asked.Group = g.ID
		req.Groups = append(req.Groups, asked)
	}
	r, err := c.Request(ctx, broker, req, 9) // later versions have no topic names
	if err != nil {
		return 0, err
	}
	resp := r.(*kmsg.OffsetFetchResponse)
	if resp.Version < 8 {
		batch, resp.Groups = batch[:1], []kmsg.OffsetFetchResponseGroup{asBatched(batch[0].ID, resp)}
	}
	failGroups(batch, errGroupOmitted)
	for i := range resp.Groups {
		if g := findGroup(batch, resp.Groups[i].Group); g != nil {
			g.addOffsets(&resp.Groups[i], q)
		}
	}
	return len(batch), nil
}

// asBatched converts a response for a single group.
func asBatched(id string, resp *kmsg.OffsetFetchResponse) kmsg.OffsetFetchResponseGroup {
	g := kmsg.OffsetFetchResponseGroup{Group: id, ErrorCode: resp.ErrorCode}
	for _, t := range resp.Topics {
		converted := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			converted.Partitions = append(converted.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition(p))
		}
		g.Topics = append(g.Topics, converted)
	}
	return g
}

// fetchShareOffsets sends one DescribeShareGroupOffsets request.
func (c *Cluster) fetchShareOffsets(ctx context.Context, broker int32, batch []*groupRead, q offsetQuery) error {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for _, g := range batch {
		req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: g.ID})
	}
	r, err := c.Request(ctx, broker, req, 1)
	if err != nil {
		return err
	}
	failGroups(batch, errGroupOmitted)
	for _, found := range r.(*kmsg.DescribeShareGroupOffsetsResponse).Groups {
		converted := kmsg.OffsetFetchResponseGroup{ErrorCode: found.ErrorCode}
		for _, t := range found.Topics {
			topic := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions,
					kmsg.OffsetFetchResponseGroupTopicPartition{Partition: p.Partition, Offset: p.StartOffset, ErrorCode: p.ErrorCode})
			}
			converted.Topics = append(converted.Topics, topic)
		}
		if g := findGroup(batch, found.GroupID); g != nil {
			g.addOffsets(&converted, q)
		}
	}
	return nil
}

// addOffsets adds the offsets of a response that earlier attempts did not get, and sets the group's error.
func (g *groupRead) addOffsets(resp *kmsg.OffsetFetchResponseGroup, q offsetQuery) {
	if g.Err = groupError(resp.ErrorCode); g.Err != nil {
		if g.Err == kerr.GroupIDNotFound {
			g.Err = nil
		}
		return
	}
	open := map[GroupPartition]bool{}
	for _, t := range resp.Topics {
		if !q.wanted(t.Topic) {
			continue
		}
		g.Offsets = slices.Grow(g.Offsets, len(t.Partitions))
		for _, p := range t.Partitions {
			o := GroupOffset{GroupPartition: GroupPartition{t.Topic, p.Partition}, Offset: p.Offset}
			switch {
			case g.open != nil && !g.open[o.GroupPartition]:
			case p.ErrorCode == kerr.UnstableOffsetCommit.Code:
				open[o.GroupPartition] = true
			case p.ErrorCode != 0:
				open[o.GroupPartition] = true
				g.Err = cmp.Or(g.Err, fmt.Errorf("partition %s-%d: %w", t.Topic, p.Partition, groupError(p.ErrorCode)))
			case p.Offset >= 0:
				if p.Metadata != nil {
					o.Metadata = *p.Metadata
				}
				g.Offsets = append(g.Offsets, o)
			}
		}
	}
	if g.Err == nil && (len(open) > 0 || !q.stable && !g.Share) {
		g.Err = ErrOffsetsPending
	}
	if !q.stable && !g.Share {
		maps.Copy(open, g.open)
	}
	g.open, g.Failed = open, topicsOf(open)
}

func topicsOf(partitions map[GroupPartition]bool) (names []string) {
	for p := range partitions {
		names = append(names, p.Topic)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
