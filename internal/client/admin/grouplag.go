package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// groupsPerRequest limits the groups that one request describes.
const groupsPerRequest = 1000

// A GroupSummary is a group with its lag, but without the details of its members. Totals is nil if the coordinator did
// not report the group's offsets.
type GroupSummary struct {
	Group
	MemberCount int          `json:"memberCount"` // or Unknown
	Topics      []GroupTopic `json:"topics"`      // sorted by name

	subscribed []string
	offsets    map[topic.Partition]progress // nil if they were not reported
	failure    error
	unnamed    bool // the group has offsets in a topic whose name could not be found
}

// A GroupTopic sums up a group's partitions in one topic.
type GroupTopic struct {
	Topic string `json:"topic"`
	GroupTotals
}

// LagOptions select what SummarizeGroups measures.
type LagOptions struct {
	Topic   string       // if set, only the groups that use this topic, and only its partitions
	Seconds bool         // also LagSeconds, which needs the permission Read on the topics
	Times   *RecordTimes // optional; saves fetches in repeated calls
}

// SummarizeGroups returns the groups of all types with their lag, sorted by ID. It sends a few requests to each broker
// for every thousand groups. What a broker does not report in time, or the user may not see, is missing or Unknown, and
// incomplete says why.
func (c *Client) SummarizeGroups(ctx context.Context, o LagOptions) (list []GroupSummary, incomplete, err error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer release()
	listing, cancel := c.step(ctx, surveyTimeout)
	defer cancel()
	groups, listErr := c.listGroups(listing)
	groups = slices.CompactFunc(groups, func(a, b Group) bool { return a.Group == b.Group }) // a coordinator has moved
	list = make([]GroupSummary, len(groups))
	for i, g := range groups {
		g.Type = cmp.Or(g.Type, ClassicGroup) // brokers before Kafka 3.8 report no type
		list[i] = GroupSummary{Group: g, MemberCount: Unknown, Topics: []GroupTopic{}}
	}
	c, releaseNew, err := c.reconnected(ctx, c.askCoordinators(ctx, list))
	if err != nil {
		return nil, nil, err
	}
	defer releaseNew()
	groupsErr := groupFailures(list)
	if o.Topic != "" {
		list = slices.DeleteFunc(list, func(g GroupSummary) bool { return !slices.Contains(g.usedTopics(), o.Topic) })
	}

	used, names := make([][]string, len(list)), map[string]bool{}
	for i := range list {
		used[i] = slices.DeleteFunc(list[i].usedTopics(), func(name string) bool { return o.Topic != "" && name != o.Topic })
		for _, name := range used[i] {
			names[name] = true
		}
	}
	leaders, err := c.leaderTableFor(ctx, slices.Collect(maps.Keys(names)))
	if err != nil {
		return nil, nil, err
	}
	var all []*GroupPartition
	for i := range list {
		g := &list[i]
		g.Partitions = groupPartitions(&g.Group, g.offsets, used[i], leaders)
		all = append(all, g.Partitions...)
	}
	lagErr := c.loadLag(ctx, leaders, all, o)
	for i := range list {
		list[i].sumUp(leaders)
	}
	return list, errors.Join(listErr, groupsErr, lagErr), ctx.Err()
}

// offlineCoordinators returns an error if partitions of an internal topic have no leader, because no broker then lists
// what they store.
func offlineCoordinators(leaders leaderTable, name, stored string) error {
	offline := 0
	for _, p := range leaders.partitions(name) {
		if p.Leader < 0 {
			offline++
		}
	}
	if offline == 0 {
		return nil
	}
	return fmt.Errorf("%s may be missing, because %s has no leader for %d of its %d partitions", stored, name, offline, len(leaders.partitions(name)))
}

// groupFailures returns the first failure, with the number of the others.
func groupFailures(list []GroupSummary) (first error) {
	others := 0
	for i := range list {
		g := &list[i]
		if first == nil {
			first = groupError(g.Group.Group, g.failure)
		} else if g.failure != nil {
			others++
		}
	}
	if others > 0 {
		return fmt.Errorf("%d groups were not described; the first is %w", others+1, first)
	}
	return first
}

// usedTopics returns the sorted names of the topics that the group subscribes to or has offsets for.
func (g *GroupSummary) usedTopics() []string { return usedTopics(g.subscribed, g.offsets) }

func (g *GroupSummary) sumUp(leaders leaderTable) {
	if g.failure != nil {
		g.Incomplete = g.failure.Error()
	}
	if g.offsets != nil {
		g.Totals = TotalsOf(g.Partitions)
		if g.unnamed || len(g.Partitions) == 0 || g.hidesTopics(g.MemberCount, g.subscribed, leaders) {
			g.Totals.lacksTopics()
		}
		for rest := g.Partitions; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n].Topic == rest[0].Topic {
				n++
			}
			g.Topics, rest = append(g.Topics, GroupTopic{rest[0].Topic, *TotalsOf(rest[:n])}), rest[n:]
		}
	}
	g.subscribed, g.offsets, g.failure, g.unnamed = nil, nil, nil, false
}

// A groupBatch holds groups of one type and one coordinator, by ID.
type groupBatch map[string]*GroupSummary

// askCoordinators sets the members, the subscriptions and the offsets of the groups, or their failure. It reports whether
// its time has run out.
func (c *Client) askCoordinators(ctx context.Context, list []GroupSummary) (late bool) {
	ctx, cancel := c.step(ctx, 2*surveyTimeout)
	defer cancel()
	byCoordinator := map[int32]map[string][]*GroupSummary{}
	for i := range list {
		g := &list[i]
		if byCoordinator[g.Coordinator] == nil {
			byCoordinator[g.Coordinator] = map[string][]*GroupSummary{}
		}
		byCoordinator[g.Coordinator][g.Type] = append(byCoordinator[g.Coordinator][g.Type], g)
	}
	var requests sync.WaitGroup
	for _, byType := range byCoordinator {
		requests.Go(func() {
			// Share groups are last, because their coordinator waits for other brokers, and blocks the connection meanwhile.
			shares := byType[ShareGroup]
			delete(byType, ShareGroup)
			for _, groups := range append(slices.Collect(maps.Values(byType)), shares) {
				for chunk := range slices.Chunk(groups, groupsPerRequest) {
					c.loadBatch(ctx, chunk)
				}
			}
		})
	}
	requests.Wait()
	return ctx.Err() != nil
}

// loadBatch is askCoordinators for groups of one type and one coordinator.
func (c *Client) loadBatch(ctx context.Context, groups []*GroupSummary) {
	b, id, kind := make(groupBatch, len(groups)), groups[0].Coordinator, groups[0].Type
	for _, g := range groups {
		b[g.Group.Group] = g
	}
	coordinator := c.kafka.Broker(int(id))
	err := b.describe(ctx, coordinator, kind)
	if kind == ShareGroup {
		err = cmp.Or(err, b.loadShareOffsets(ctx, coordinator))
	} else {
		err = cmp.Or(err, awaitCoordinator(ctx, func() error { return b.loadOffsets(ctx, c) }))
	}
	if errors.Is(err, context.DeadlineExceeded) {
		err = lateCoordinatorError(id)
	}
	for _, g := range groups {
		if g.MemberCount == Unknown || g.offsets == nil {
			g.failure = cmp.Or(g.failure, err, errNoResult)
		}
	}
}

func (b groupBatch) ids() []string { return slices.Collect(maps.Keys(b)) }

// accept returns the group that a result is about. It returns nil, and records the failure, if the result is an error.
func (b groupBatch) accept(id string, code int16) *GroupSummary {
	g := b[id]
	if g != nil && code != 0 {
		g.failure = cmp.Or(g.failure, kerr.ErrorForCode(code))
		return nil
	}
	return g
}

// describe sets the number of members and the topics that they use.
func (b groupBatch) describe(ctx context.Context, coordinator kmsg.Requestor, kind string) error {
	var req kmsg.Request
	switch kind {
	case ConsumerGroup:
		req = &kmsg.ConsumerGroupDescribeRequest{Groups: b.ids()}
	case ShareGroup:
		req = &kmsg.ShareGroupDescribeRequest{GroupIDs: b.ids()}
	case StreamsGroup:
		req = &kmsg.StreamsGroupDescribeRequest{Groups: b.ids()}
	default:
		req = &kmsg.DescribeGroupsRequest{Groups: b.ids()}
	}
	resp, err := coordinator.Request(ctx, req)
	if err != nil {
		return err
	}
	set := func(id string, code int16, members int, topics []string) {
		if g := b.accept(id, code); g != nil {
			g.MemberCount, g.subscribed = members, usedTopics(topics, nil)
		}
	}
	switch resp := resp.(type) {
	case *kmsg.DescribeGroupsResponse:
		for _, d := range resp.Groups {
			set(d.Group, d.ErrorCode, len(d.Members), classicTopics(&d))
		}
	case *kmsg.ConsumerGroupDescribeResponse:
		for _, d := range resp.Groups {
			var topics []string
			for _, m := range d.Members {
				topics = append(topics, m.SubscribedTopics...)
				for _, t := range m.Assignment.TopicPartitions {
					topics = append(topics, t.Topic)
				}
			}
			set(d.Group, d.ErrorCode, len(d.Members), topics)
		}
	case *kmsg.ShareGroupDescribeResponse:
		for _, d := range resp.Groups {
			var topics []string
			for _, m := range d.Members {
				topics = append(topics, m.SubscribedTopicNames...)
			}
			set(d.GroupID, d.ErrorCode, len(d.Members), topics)
		}
	case *kmsg.StreamsGroupDescribeResponse:
		for _, d := range resp.Groups {
			var topics []string
			for _, s := range cmp.Or(d.Topology, new(kmsg.StreamsGroupDescribeResponseGroupTopology)).Subtopologies {
				topics = append(topics, s.SourceTopics...)
				for _, t := range s.RepartitionSourceTopics {
					topics = append(topics, t.Topic)
				}
			}
			set(d.Group, d.ErrorCode, len(d.Members), topics)
		}
	}
	return nil
}

// classicTopics returns the topics that the members of a classic group of consumers subscribe to or are assigned.
func classicTopics(d *kmsg.DescribeGroupsResponseGroup) (topics []string) {
	if d.ProtocolType != "consumer" {
		return nil
	}
	for _, m := range d.Members {
		var subscription kmsg.ConsumerMemberMetadata
		if subscription.ReadFrom(m.ProtocolMetadata) == nil {
			topics = append(topics, subscription.Topics...)
		}
		var assignment kmsg.ConsumerMemberAssignment
		if assignment.ReadFrom(m.MemberAssignment) == nil {
			for _, t := range assignment.Topics {
				topics = append(topics, t.Topic)
			}
		}
	}
	return topics
}

// loadOffsets sets the committed offsets. franz-go routes the request, because it also resolves topic IDs and splits the
// request for brokers before Kafka 3.0.
func (b groupBatch) loadOffsets(ctx context.Context, c *Client) (err error) {
	req := kmsg.NewPtrOffsetFetchRequest()
	for id := range b {
		wanted := kmsg.NewOffsetFetchRequestGroup()
		wanted.Group = id
		req.Groups = append(req.Groups, wanted)
	}
	for _, shard := range c.kafka.RequestSharded(ctx, req) {
		resp, _ := shard.Resp.(*kmsg.OffsetFetchResponse)
		err = cmp.Or(err, shard.Err)
		if resp == nil {
			continue
		}
		for _, result := range resp.Groups {
			g := b.accept(result.Group, result.ErrorCode)
			if g == nil {
				continue
			}
			g.offsets = map[topic.Partition]progress{}
			for _, t := range result.Topics {
				g.unnamed = g.unnamed || t.Topic == ""
				for _, p := range t.Partitions {
					if p.ErrorCode != 0 {
						b.accept(result.Group, p.ErrorCode)
						p.Offset = Unknown
					}
					if t.Topic != "" {
						g.offsets[topic.Partition{Topic: t.Topic, Partition: p.Partition}] = progress{p.Offset, Unknown, p.ErrorCode != 0}
					}
				}
			}
		}
	}
	return err
}

// loadShareOffsets sets the start offsets of share groups.
func (b groupBatch) loadShareOffsets(ctx context.Context, coordinator kmsg.Requestor) error {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	for id := range b {
		req.Groups = append(req.Groups, kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: id})
	}
	resp, err := req.RequestWith(ctx, coordinator)
	if err != nil {
		return err
	}
	for _, result := range resp.Groups {
		g := b.accept(result.GroupID, result.ErrorCode)
		if g == nil {
			continue
		}
		g.offsets = map[topic.Partition]progress{}
		for _, t := range result.Topics {
			for _, p := range t.Partitions {
				if b.accept(result.GroupID, p.ErrorCode) == nil || resp.Version == 0 { // the offset may be valid despite an error
					p.Lag = Unknown
				}
				g.offsets[topic.Partition{Topic: t.Topic, Partition: p.Partition}] = progress{p.StartOffset, p.Lag, p.ErrorCode != 0}
			}
		}
	}
	return nil
}
