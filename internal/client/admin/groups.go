package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// The types of groups.
const (
	ClassicGroup  = "classic"
	ConsumerGroup = "consumer"
	ShareGroup    = "share"
	StreamsGroup  = "streams"
)

// GroupTypes returns all types of groups.
func GroupTypes() []string { return []string{ClassicGroup, ConsumerGroup, ShareGroup, StreamsGroup} }

// A Group is a group of any type. ListGroups sets only the first four fields and ProtocolType.
type Group struct {
	Group       string            `json:"group"`
	Type        string            `json:"type"`
	State       string            `json:"state"`
	Coordinator int32             `json:"coordinator"`
	Assignor    string            `json:"assignor,omitempty"`
	Members     []GroupMember     `json:"members,omitempty"`
	Partitions  []*GroupPartition `json:"partitions,omitempty"`
	Totals      *GroupTotals      `json:"totals,omitempty"`
	Topology    *Topology         `json:"topology,omitempty"` // of a streams group
	Configs     map[string]string `json:"configs,omitempty"`  // those set on a share group or streams group

	ProtocolType string `json:"-"`

	Repairs []extension.ShareRepair `json:"repairs,omitempty"` // of a share group in the last hour, latest first

	Incomplete string `json:"incomplete,omitempty"` // the failure because of which values are unknown
}

// A GroupMember is a member of a group, with its assignment.
type GroupMember struct {
	ID         string             `json:"id"`
	Instance   *string            `json:"instance"` // group.instance.id of a static member
	ClientID   string             `json:"clientId"`
	Host       string             `json:"host"`
	Assigned   map[string][]int32 `json:"assigned"`
	Subscribed []string           `json:"subscribed,omitempty"` // topic names, without the matches of a broker-side pattern
	Streams    *StreamsMember     `json:"streams,omitempty"`
}

// A GroupPartition is a group's progress in one partition. Each offset and lag may be Unknown.
type GroupPartition struct {
	Topic      string   `json:"topic"`
	Partition  int32    `json:"partition"`
	Committed  int64    `json:"committed"` // for a share group, its start offset
	Start      int64    `json:"start"`
	End        int64    `json:"end"`
	Lag        int64    `json:"lag"`
	LagSeconds int64    `json:"lagSeconds"` // age of the first unread record
	Member     string   `json:"member,omitempty"`
	Members    []string `json:"members,omitempty"` // in a share group, instead of Member
	PastEnd    bool     `json:"pastEnd,omitempty"` // Committed is greater than End, so Lag is Unknown

	// DeletedUnread counts the offsets below Start that the group has not read. Lag does not include them.
	DeletedUnread int64 `json:"deletedUnread,omitempty"`

	// Unreported means that Lag is Unknown because the coordinator failed for this partition, or does not report the lag of
	// share groups. End minus Committed would count the records that a share group has acknowledged.
	Unreported bool `json:"unreported,omitempty"`
}

// ListGroups returns the groups of all brokers, sorted by ID. If some brokers fail or hang, or some groups have no
// coordinator, it returns the other groups together with an error.
func (c *Client) ListGroups(ctx context.Context) ([]Group, error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, err
	}
	defer release()
	if c.outage.exists() {
		limited, cancel := c.step(ctx, surveyTimeout)
		defer cancel()
		ctx = limited
	}
	return c.listGroups(ctx)
}

// listGroups is ListGroups for a Client that reachable has returned.
func (c *Client) listGroups(ctx context.Context) (list []Group, _ error) {
	ids := c.outage.online
	lists, errs := make([][]Group, len(ids)), make([]error, len(ids))
	c.eachBroker(ids, func(i int, _ kmsg.Requestor) {
		if lists[i], errs[i] = c.groupsOfBroker(ctx, ids[i]); errs[i] != nil {
			errs[i] = fmt.Errorf("cannot list the groups of broker %d: %w", ids[i], errs[i])
		}
	})
	list, errs = slices.Concat(lists...), append(errs, c.outage.coordinators)
	slices.SortFunc(list, func(a, b Group) int { return strings.Compare(a.Group, b.Group) })
	if err := errors.Join(errs...); err != nil {
		return list, MissingGroupsError{err}
	}
	return list, nil
}

// groupsOfBroker lists the groups that one broker coordinates, and waits for those that it is loading.
func (c *Client) groupsOfBroker(ctx context.Context, id int32) (list []Group, err error) {
	if err := c.outage.brokers[id]; err != nil {
		return nil, err
	}
	err = awaitCoordinator(ctx, func() error {
		resp, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, c.promptBroker(id))
		if err != nil {
			return err
		}
		list = nil
		for _, g := range resp.Groups {
			list = append(list, Group{Group: g.Group, Type: strings.ToLower(g.GroupType), State: g.GroupState, Coordinator: id, ProtocolType: g.ProtocolType})
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
	return list, err
}

// A MissingGroupsError means that a list may lack groups.
type MissingGroupsError struct{ error }

func (e MissingGroupsError) Unwrap() error { return e.error }

// IsLoading reports whether a coordinator has failed a request because it has not loaded all of its state.
func IsLoading(err error) bool { return errors.Is(err, kerr.CoordinatorLoadInProgress) }

// ErrNoGroup means that no group has the given ID.
var ErrNoGroup = errors.New("no such group")

// group returns the state and the members of a group of any type. Each type has its own request.
func (c *Client) group(ctx context.Context, id string) (g *Group, err error) {
	err = awaitCoordinator(ctx, func() (err error) {
		for _, describe := range []func(context.Context, string) (*Group, error){c.classicGroup, c.consumerGroup, c.shareGroup, c.streamsGroup} {
			if g, err = describe(ctx, id); !errors.Is(err, ErrNoGroup) {
				break
			}
		}
		return err
	})
	return g, err
}

func (c *Client) classicGroup(ctx context.Context, id string) (*Group, error) {
	described, err := c.adm().DescribeGroups(ctx, id)
	if errors.Is(err, kerr.GroupAuthorizationFailed) { // kadm's message is about shards, and does not name the group
		return nil, groupError(id, kerr.GroupAuthorizationFailed)
	}
	d := described[id]
	if d.State == "Dead" || errors.Is(d.Err, kerr.GroupIDNotFound) {
		return nil, groupError(id, ErrNoGroup)
	}
	g := &Group{Group: id, Type: ClassicGroup, State: d.State, Coordinator: d.Coordinator.NodeID, Assignor: d.Protocol}
	for _, m := range d.Members {
		assigned := map[string][]int32{}
		if a, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range a.Topics {
				assigned[t.Topic] = t.Partitions
			}
		}
		var subscribed []string
		if join, ok := m.Join.AsConsumer(); ok {
			subscribed = join.Topics
		}
		g.Members = append(g.Members, GroupMember{m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, assigned, subscribed, nil})
	}
	return g, cmp.Or(err, d.Err)
}

func (c *Client) consumerGroup(ctx context.Context, id string) (*Group, error) {
	described, err := c.adm().DescribeConsumerGroups(ctx, id)
	d := described[id]
	if errors.Is(d.Err, kerr.GroupIDNotFound) || errors.Is(d.Err, kerr.UnsupportedVersion) {
		return nil, groupError(id, ErrNoGroup)
	}
	g := &Group{Group: id, Type: ConsumerGroup, State: d.State, Coordinator: d.Coordinator.NodeID, Assignor: d.AssignorName}
	for _, m := range d.Members {
		assigned := map[string][]int32{}
		for _, t := range m.Assignment.Sorted() {
			assigned[t.Topic] = t.Partitions
		}
		g.Members = append(g.Members, GroupMember{m.MemberID, m.InstanceID, m.ClientID, m.ClientHost, assigned, m.SubscribedTopics, nil})
	}
	return g, cmp.Or(err, d.Err)
}

// DescribeGroup returns the members of a group and its lag in each partition of the topics that it subscribes to or
// has committed offsets for. It waits for slow brokers until ctx ends.
func (c *Client) DescribeGroup(ctx context.Context, id string) (*Group, error) {
	return c.describeGroup(ctx, id, func(c *Client, leaders leaderTable, list []*GroupPartition) error {
		var used kadm.TopicsSet
		for _, p := range list {
			used.Add(p.Topic, p.Partition)
		}
		if err := c.loadLogOffsets(ctx, list, used.Topics()); err != nil {
			return err
		}
		_ = c.loadTimeLag(ctx, leaders, list, nil) // LagSeconds is optional, and stays Unknown
		return nil
	})
}

// InspectGroup is like DescribeGroup, but does not wait for brokers that hang. incomplete says why values are Unknown.
func (c *Client) InspectGroup(ctx context.Context, id string) (g *Group, incomplete, err error) {
	c, release, err := c.reachable(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer release()
	g, err = c.describeGroup(ctx, id, func(c *Client, leaders leaderTable, list []*GroupPartition) error {
		incomplete = c.loadLag(ctx, leaders, list, LagOptions{Seconds: true})
		return nil
	})
	if g != nil && g.Totals.OffsetsMissing {
		incomplete = errors.Join(fmt.Errorf("offsets of the group: %w", lateCoordinatorError(g.Coordinator)), incomplete)
	}
	if g != nil && incomplete != nil {
		g.Incomplete = incomplete.Error()
	}
	return g, incomplete, err
}

// askCoordinator returns the members and the offsets of a group. During an outage it waits only briefly. If only the offsets
// are late then, it returns the group with nil offsets and no error.
func (c *Client) askCoordinator(ctx context.Context, id string) (g *Group, offsets map[topic.Partition]progress, err error) {
	limited, coordinator := ctx, int32(0)
	if c.outage.exists() {
		var cancel context.CancelFunc
		limited, cancel = c.step(ctx, surveyTimeout)
		defer cancel()
		if coordinator, err = c.reachableCoordinator(limited, id); err != nil {
			return nil, nil, err
		}
	}
	late := func() bool { return limited.Err() != nil && ctx.Err() == nil }
	if g, err = c.group(limited, id); err != nil && late() {
		err = groupError(id, lateCoordinatorError(coordinator))
	}
	if err != nil {
		return nil, nil, err
	}
	if offsets, err = c.groupOffsets(limited, g); err != nil && late() {
		return g, nil, nil
	}
	return g, offsets, err
}

// describeGroup returns what the coordinator knows about a group, and calls measure to add the lag of its partitions.
func (c *Client) describeGroup(ctx context.Context, id string, measure func(*Client, leaderTable, []*GroupPartition) error) (*Group, error) {
	g, offsets, err := c.askCoordinator(ctx, id)
	if err != nil {
		return nil, err
	}
	c, release, err := c.reconnected(ctx, offsets == nil)
	if err != nil {
		return nil, err
	}
	defer release()
	subscribed := g.subscriptions()
	names := usedTopics(subscribed, offsets)
	leaders, err := c.leaderTableFor(ctx, names)
	if err != nil {
		return nil, err
	}
	g.Partitions = groupPartitions(g, offsets, names, leaders)
	if err := cmp.Or(measure(c, leaders, g.Partitions), ctx.Err()); err != nil {
		return nil, err
	}
	for _, p := range g.Partitions {
		p.Unreported = p.Unreported || offsets == nil
	}
	g.Totals = TotalsOf(g.Partitions)
	if offsets == nil {
		g.Totals.lacksOffsets()
	} else if len(g.Partitions) == 0 || g.hidesTopics(len(g.Members), subscribed, leaders) {
		g.Totals.lacksTopics()
	}
	if g.Type == ShareGroup {
		g.Repairs = c.shareRepairs(ctx, id)
	}
	if g.Type == ShareGroup || g.Type == StreamsGroup {
		g.Configs, err = c.groupConfigs(ctx, id)
	}
	return g, err
}

// subscriptions returns the topics that the members subscribe to or are assigned, and the inputs of the topology.
func (g *Group) subscriptions() (names []string) {
	for _, m := range g.Members {
		names = slices.AppendSeq(append(names, m.Subscribed...), maps.Keys(m.Assigned))
	}
	for _, s := range cmp.Or(g.Topology, &Topology{}).Subtopologies {
		names = append(names, s.inputs()...)
	}
	return names
}

// hidesTopics reports whether the group may read topics whose partitions are not known. A coordinator does not report the
// subscriptions of a classic group during a rebalance. members may be Unknown.
func (g *Group) hidesTopics(members int, subscribed []string, leaders leaderTable) bool {
	if members == Unknown || members > 0 && len(subscribed) == 0 && g.Type == ClassicGroup && g.State != "Stable" {
		return true
	}
	return slices.ContainsFunc(subscribed, func(name string) bool {
		return leaders[name] != nil && leaders[name].ErrorCode == kerr.TopicAuthorizationFailed.Code
	})
}

// usedTopics returns the sorted names of the topics that are subscribed to or have an offset.
func usedTopics(subscribed []string, offsets map[topic.Partition]progress) []string {
	names := map[string]bool{}
	for _, name := range subscribed {
		names[name] = true
	}
	for p := range offsets {
		names[p.Topic] = true
	}
	return slices.Sorted(maps.Keys(names))
}

// groupPartitions returns the partitions of the sorted topics in names that exist, have an offset or are assigned.
func groupPartitions(g *Group, offsets map[topic.Partition]progress, names []string, leaders leaderTable) (list []*GroupPartition) {
	owners := g.owners()
	var keys []topic.Partition
	for _, name := range names {
		for _, p := range leaders.partitions(name) {
			keys = append(keys, topic.Partition{Topic: name, Partition: p.Partition})
		}
	}
	for _, others := range []iter.Seq[topic.Partition]{maps.Keys(offsets), maps.Keys(owners)} {
		for p := range others {
			if int(p.Partition) < len(leaders.partitions(p.Topic)) {
				continue
			}
			if _, wanted := slices.BinarySearch(names, p.Topic); wanted {
				keys = append(keys, p)
			}
		}
	}
	slices.SortFunc(keys, topic.Partition.Compare)
	for _, key := range slices.Compact(keys) {
		list = append(list, g.partition(key, offsets, owners))
	}
	return list
}

// owners returns the IDs of the members that each partition is assigned to.
func (g *Group) owners() map[topic.Partition][]string {
	owners := map[topic.Partition][]string{}
	for _, m := range g.Members {
		for name, partitions := range m.Assigned {
			for _, index := range partitions {
				p := topic.Partition{Topic: name, Partition: index}
				owners[p] = append(owners[p], m.ID)
			}
		}
	}
	return owners
}

// partition returns what the coordinator knows about one partition of the group.
func (g *Group) partition(key topic.Partition, offsets map[topic.Partition]progress, owners map[topic.Partition][]string) *GroupPartition {
	p := &GroupPartition{Topic: key.Topic, Partition: key.Partition, Committed: Unknown, Start: Unknown, End: Unknown, Lag: Unknown, LagSeconds: Unknown}
	if o, ok := offsets[key]; ok {
		p.Committed, p.Lag = o.offset, max(o.lag, Unknown)
		p.Unreported = o.failed || g.Type == ShareGroup && p.Committed >= 0 && p.Lag < 0
	}
	if g.Type == ShareGroup {
		p.Members = owners[key]
	} else if ids := owners[key]; len(ids) > 0 {
		p.Member = ids[len(ids)-1]
	}
	return p
}

// setRange sets Start, End, DeletedUnread and Lag, of which the coordinator may have reported the sum. The end offset must have been read after
// Committed, because a fast consumer would otherwise seem to be past it.
func (p *GroupPartition) setRange(start, end int64) {
	p.Start, p.End, p.PastEnd = start, end, end >= 0 && p.Committed > end
	switch {
	case p.PastEnd:
		p.Lag, p.Unreported = Unknown, false
	case p.Committed < 0 || p.Lag >= 0:
	case p.End < 0:
		p.Unreported = false // the missing end offset is the reason
	case !p.Unreported || p.Committed == p.End:
		p.Lag, p.Unreported = p.End-p.Committed, false
	}
	if p.Lag > 0 && p.Committed < p.Start {
		p.DeletedUnread = topic.DeletedUnread(p.Lag, p.Start, p.End)
		p.Lag -= p.DeletedUnread
	}
}

// loadLag sets the log offsets and the lag of the partitions. The error says why some values remain Unknown.
func (c *Client) loadLag(ctx context.Context, leaders leaderTable, list []*GroupPartition, o LagOptions) error {
	var starts offsetTable
	var startErr error
	var requests sync.WaitGroup
	requests.Go(func() { starts, startErr = c.offsetsFromLeaders(ctx, leaders, EarliestTimestamp, false) })
	ends, err := c.offsetsFromLeaders(ctx, leaders, LatestTimestamp, false)
	requests.Wait()
	for _, p := range list {
		p.setRange(starts.at(p.Topic, p.Partition), ends.at(p.Topic, p.Partition))
	}
	err = cmp.Or(err, startErr)
	if o.Seconds {
		err = errors.Join(err, c.loadTimeLag(ctx, leaders, list, o.Times))
	}
	return err
}

// existingPartitions returns the partitions of topics. It has none for a topic that does not exist or that the user may not
// describe.
func (c *Client) existingPartitions(ctx context.Context, names []string) (set kadm.TopicsSet, _ error) {
	var req kmsg.MetadataRequest // not kadm, which fails if one topic is not authorized
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	if len(req.Topics) == 0 {
		return nil, nil
	}
	resp, err := req.RequestWith(ctx, c.kafka)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if t.Topic != nil {
				set.Add(*t.Topic, p.Partition)
			}
		}
	}
	return set, nil
}

// progress is what a coordinator reports about one partition of a group. Either number may be Unknown.
type progress struct {
	offset, lag int64
	failed      bool // the result for the partition is an error
}

// groupOffsets returns the committed offsets of a group, or the start offsets of a share group.
func (c *Client) groupOffsets(ctx context.Context, g *Group) (map[topic.Partition]progress, error) {
	if g.Type == ShareGroup {
		return c.shareOffsets(ctx, g.Group)
	}
	committed, err := c.adm().FetchOffsets(ctx, g.Group)
	if err = cmp.Or(err, committed.Error()); err != nil {
		return nil, groupError(g.Group, err)
	}
	offsets := map[topic.Partition]progress{}
	committed.Each(func(o kadm.OffsetResponse) {
		offsets[topic.Partition{Topic: o.Topic, Partition: o.Partition}] = progress{offset: o.At, lag: Unknown}
	})
	return offsets, nil
}

// loadOffsets fills g.Partitions for the given partitions. If in is nil, it uses every partition that has an offset or is
// assigned to a member.
func (c *Client) loadOffsets(ctx context.Context, g *Group, exists bool, in kadm.TopicsSet) (err error) {
	var offsets map[topic.Partition]progress
	if exists {
		if offsets, err = c.groupOffsets(ctx, g); err != nil {
			return err
		}
	}
	owners := g.owners()
	if in == nil {
		for p := range offsets {
			in.Add(p.Topic, p.Partition)
		}
		for p := range owners {
			in.Add(p.Topic, p.Partition)
		}
	}
	in.Sorted().Each(func(name string, index int32) {
		g.Partitions = append(g.Partitions, g.partition(topic.Partition{Topic: name, Partition: index}, offsets, owners))
	})
	return c.loadLogOffsets(ctx, g.Partitions, in.Topics())
}

// loadLogOffsets sets Start, End and, unless the coordinator has reported it, Lag. They stay Unknown for a partition without a leader.
func (c *Client) loadLogOffsets(ctx context.Context, list []*GroupPartition, topics []string) error {
	if len(topics) == 0 {
		return nil
	}
	starts, startErr := c.adm().ListStartOffsets(ctx, topics...)
	ends, endErr := c.adm().ListEndOffsets(ctx, topics...)
	for _, p := range list {
		p.setRange(p.offsetIn(starts), p.offsetIn(ends))
	}
	if some, ok := errors.AsType[*kadm.ShardErrors](cmp.Or(startErr, endErr)); ok && !some.AllFailed {
		return nil
	}
	return cmp.Or(startErr, endErr)
}

func (p *GroupPartition) offsetIn(offsets kadm.ListedOffsets) int64 {
	return listedOffset(offsets, p.Topic, p.Partition)
}

// DeleteGroups deletes empty groups with their offsets, and returns the IDs of those it deleted.
func (c *Client) DeleteGroups(ctx context.Context, ids ...string) (deleted []string, _ error) {
	const groupsPerRequest = 1000 // a broker with little memory rejects a request with all of its groups
	var failures []error
	for chunk := range slices.Chunk(slices.Compact(slices.Sorted(slices.Values(ids))), groupsPerRequest) {
		responses, err := c.adm().DeleteGroups(ctx, chunk...)
		failures = append(failures, err)
		for _, r := range responses.Sorted() {
			if r.Err != nil {
				failures = append(failures, fmt.Errorf("group %q: %w", r.Group, r.Err))
			} else {
				deleted = append(deleted, r.Group)
			}
		}
		if ctx.Err() != nil {
			return deleted, cmp.Or(errors.Join(failures...), ctx.Err())
		}
	}
	err := errors.Join(failures...)
	return deleted, err
}
