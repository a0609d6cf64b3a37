package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// ResetOptions select the new offsets of a group. To takes precedence over Offsets, and Offsets over Shift.
type ResetOptions struct {
	Topics  []string // each TOPIC or TOPIC:0,1,2; empty means every partition of the group's topics
	To      *Position
	Offsets kadm.Offsets // explicit offsets, which also select the partitions
	Shift   int64        // added to each committed offset
	Share   bool         // the group must be a share group, and is created as one if it does not exist
}

// partitionsOf resolves names of the form TOPIC or TOPIC:0,1,2. It returns nil if there are no names.
func (c *Client) partitionsOf(ctx context.Context, names []string) (set kadm.TopicsSet, _ error) {
	selected, err := ParseSelections(names)
	if err != nil {
		return nil, err
	}
	for i, s := range selected {
		topics, err := c.adm().ListTopicsWithInternal(ctx, s.Topic)
		if err = cmp.Or(err, topics.Error()); err != nil {
			return nil, fmt.Errorf("topic %q: %w", s.Topic, err)
		}
		all := topics[s.Topic].Partitions.Numbers()
		if s.Partitions == nil {
			s.Partitions = all
		} else if int(slices.Max(s.Partitions)) >= len(all) {
			return nil, fmt.Errorf("%q: want partitions from 0 to %d", names[i], len(all)-1)
		}
		set.Add(s.Topic, s.Partitions...)
	}
	return set, nil
}

// An OffsetChange is the move of one committed offset.
type OffsetChange struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"` // Unknown if the group has not committed an offset
	To        int64  `json:"to"`
	Clamped   Clamp  `json:"clamped,omitempty"`
	Requested *int64 `json:"requested,omitempty"` // the offset before clamping; nil for a time in the future
}

// ClampNote says why the new offset is not the requested one, or returns "" if it is.
func (c OffsetChange) ClampNote() string {
	reason := "the time is in the future"
	switch {
	case c.Clamped == "":
		return ""
	case c.Requested == nil:
	case c.Clamped == ClampedToStart:
		reason = fmt.Sprintf("offset %d is before the log start", *c.Requested)
	default:
		reason = fmt.Sprintf("offset %d is past the log end", *c.Requested)
	}
	return fmt.Sprintf("%s-%d is clamped to %d, because %s", c.Topic, c.Partition, c.To, reason)
}

// ClampWarning counts the clamped offsets, or returns "" if there are none.
func ClampWarning(changes []OffsetChange) string {
	clamped := slices.DeleteFunc(slices.Clone(changes), func(c OffsetChange) bool { return c.Clamped == "" })
	switch len(clamped) {
	case 0:
		return ""
	case 1:
		return clamped[0].ClampNote()
	}
	return fmt.Sprintf("%d of %d new offsets are clamped to their logs; %s", len(clamped), len(changes), clamped[0].ClampNote())
}

// A ResetPlan lists the offsets that ResetOffsets commits.
type ResetPlan struct {
	Group      string         `json:"group"`
	Changes    []OffsetChange `json:"changes"` // sorted by topic and partition
	NewGroup   bool           `json:"-"`       // the reset creates the group
	hasMembers bool
	share      bool
	topicIDs   topicIDs
	metadata   map[topic.Partition]string // is committed with the offsets; may be nil
}

// ChangesNothing reports whether the group is already at the new offsets. The reset of a share group also forgets acknowledgements.
func (p *ResetPlan) ChangesNothing() bool {
	return !p.share && !slices.ContainsFunc(p.Changes, func(c OffsetChange) bool { return c.From != c.To })
}

func (p *ResetPlan) topicNames() (names []string) {
	for _, change := range p.Changes {
		names = append(names, change.Topic)
	}
	return slices.Compact(names)
}

// PlanReset computes new offsets for a group, which does not have to exist yet. It clamps each offset to the range of
// its log, and marks those that it has moved. It fails for a number that seems to be a time, for a partition that is assigned
// to a member, and for a share group that has members. The repartition topics of a streams group are reset only if they are
// named, because the application writes their records again.
func (c *Client) PlanReset(ctx context.Context, id string, o ResetOptions) (*ResetPlan, error) {
	in, err := c.partitionsOf(ctx, o.Topics)
	if err != nil {
		return nil, err
	}
	if o.Offsets != nil {
		in = o.Offsets.TopicsSet()
		if err := c.checkExisting(ctx, o.Offsets); err != nil {
			return nil, err
		}
	}
	g, exists, err := c.groupToReset(ctx, id, o.Share)
	switch {
	case err != nil:
		return nil, err
	case !exists && in == nil:
		return nil, fmt.Errorf("%w; to create it, name its topics", groupError(id, ErrNoGroup))
	case g.Type == ShareGroup && len(g.Members) > 0:
		return nil, shareMembersError(id)
	}
	if err := c.loadOffsets(ctx, g, exists, in); err != nil {
		return nil, err
	}
	if in == nil {
		g.Partitions = slices.DeleteFunc(g.Partitions, func(p *GroupPartition) bool { return g.Topology.topic(p.Topic).Role == repartitionRole })
	}
	if in == nil && o.To != nil { // a partition without an offset would otherwise start at auto.offset.reset
		if err := c.loadWholeTopics(ctx, g); err != nil {
			return nil, err
		}
	}
	if len(g.Partitions) == 0 {
		return nil, fmt.Errorf("group %q has no committed offsets: name the topics to reset", id)
	}
	changes, err := c.offsetChanges(ctx, g.Partitions, &o)
	if err != nil {
		return nil, err
	}
	plan := &ResetPlan{Group: id, Changes: changes, NewGroup: !exists, hasMembers: len(g.Members) > 0, share: g.Type == ShareGroup}
	s, err := c.selectPartitions(ctx, wholeTopics(plan.topicNames()))
	if err != nil {
		return nil, err
	}
	plan.topicIDs = s.topicIDs
	return plan, nil
}

// loadWholeTopics extends the partitions of a group to all partitions of their topics.
func (c *Client) loadWholeTopics(ctx context.Context, g *Group) error {
	var names []string
	for _, p := range g.Partitions {
		names = append(names, p.Topic)
	}
	whole, err := c.partitionsOf(ctx, slices.Compact(names))
	if err != nil || len(names) == 0 {
		return err
	}
	g.Partitions = nil
	return c.loadOffsets(ctx, g, true, whole)
}

// checkExisting returns an error for the first offset whose partition does not exist.
func (c *Client) checkExisting(ctx context.Context, offsets kadm.Offsets) error {
	leaders, err := c.leaderTableFor(ctx, offsets.TopicsSet().Topics())
	if err != nil {
		return err
	}
	for _, o := range offsets.Sorted() {
		if t := leaders[o.Topic]; t != nil && t.ErrorCode != 0 {
			return topicFailure(t)
		}
		if int(o.Partition) >= len(leaders.partitions(o.Topic)) {
			return fmt.Errorf("%s-%d: the partition does not exist", o.Topic, o.Partition)
		}
	}
	return nil
}

func (c *Client) groupToReset(ctx context.Context, id string, share bool) (g *Group, exists bool, err error) {
	if share {
		return c.asShareGroup(ctx, id)
	}
	if g, err = c.group(ctx, id); errors.Is(err, ErrNoGroup) {
		return &Group{Group: id}, false, nil
	}
	return g, true, err
}

func (c *Client) offsetChanges(ctx context.Context, partitions []*GroupPartition, o *ResetOptions) (changes []OffsetChange, err error) {
	var atTime kadm.ListedOffsets
	var logs []LogRange
	now := time.Now()
	for _, p := range partitions {
		if o.To != nil && atTime[p.Topic] == nil {
			if atTime, err = ListTimeOffsets(ctx, c.adm(), *o.To, p.Topic); cmp.Or(err, atTime.Error()) != nil {
				return nil, cmp.Or(err, atTime.Error())
			}
		}
		change, err := o.change(p, p.offsetIn(atTime), now)
		if errors.As(err, new(noOffsetsError)) { // waiting does not help if the partition is gone
			err = cmp.Or(c.checkExisting(ctx, kadm.OffsetsList{{Topic: p.Topic, Partition: p.Partition}}.Offsets()), err)
		}
		if err != nil {
			return nil, fmt.Errorf("%s-%d: %w", p.Topic, p.Partition, err)
		}
		changes, logs = append(changes, change), append(logs, LogRange{Start: p.Start, End: p.End})
	}
	if o.To != nil {
		err = o.To.Check(logs, now)
	}
	return changes, err
}

// change returns the move of one partition's offset.
func (o *ResetOptions) change(p *GroupPartition, atTime int64, now time.Time) (OffsetChange, error) {
	to, err := o.target(p, atTime)
	if err != nil {
		return OffsetChange{}, err
	}
	c := OffsetChange{Topic: p.Topic, Partition: p.Partition, From: p.Committed, To: min(max(to, p.Start), p.End), Clamped: clampOf(to, p.Start, p.End)}
	if c.Clamped != "" {
		c.Requested = &to
	}
	switch {
	case o.To != nil && o.To.inFuture(now) && c.To == p.End:
		c.Clamped, c.Requested = ClampedToEnd, nil
	case o.To != nil || c.Clamped != ClampedToEnd:
	case o.Offsets != nil:
		err = checkNotTime("offset", to, p.End, now)
	default:
		err = checkNotTime("a shift by", o.Shift, p.End, now)
	}
	return c, err
}

// A noOffsetsError means that no leader has returned the offsets of a partition. It is retriable.
type noOffsetsError struct{}

func (noOffsetsError) Error() string {
	return "the partition does not exist or has no leader that responds"
}
func (noOffsetsError) Unwrap() error { return kerr.LeaderNotAvailable }

// target returns the new offset of a partition, before clamping.
func (o *ResetOptions) target(p *GroupPartition, atTime int64) (int64, error) {
	switch {
	case p.Member != "":
		return 0, fmt.Errorf("the partition is assigned to member %q, which would overwrite the new offset: stop that consumer first", p.Member)
	case p.Start < 0 || p.End < 0:
		return 0, noOffsetsError{}
	case o.To != nil:
		return o.To.unclamped(p.Start, p.End, atTime), nil
	case o.Offsets != nil:
		return o.Offsets[p.Topic][p.Partition].At, nil
	case p.Committed < 0:
		return 0, errors.New("the group has no committed offset to shift")
	}
	return p.Committed + min(o.Shift, math.MaxInt64-p.Committed), nil // min prevents an overflow
}

// ResetOffsets commits the offsets of a plan. Only a gregor coordinator accepts that while the group has members.
func (c *Client) ResetOffsets(ctx context.Context, plan *ResetPlan) error {
	s, err := c.sameTopics(ctx, plan.topicIDs, plan.topicNames())
	if err != nil {
		return err
	}
	if plan.share {
		return c.alterShareOffsets(ctx, plan)
	}
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = plan.Group
	req.UnknownTags.Set(extension.ResetTag, nil)
	if plan.hasMembers {
		req.MemberID = topic.ResetMember
	}
	for i, change := range plan.Changes {
		if i == 0 || plan.Changes[i-1].Topic != change.Topic {
			req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: change.Topic, TopicID: s.topicIDs[change.Topic]})
		}
		t := &req.Topics[len(req.Topics)-1]
		metadata := plan.metadata[topic.Partition{Topic: change.Topic, Partition: change.Partition}]
		t.Partitions = append(t.Partitions, kmsg.OffsetCommitRequestTopicPartition{
			Partition: change.Partition, Offset: change.To, LeaderEpoch: -1, Timestamp: -1, Metadata: &metadata,
		})
	}
	_, _, err = requestPinned(ctx, c, plan.Group, s.topicIDs, req, func(resp *kmsg.OffsetCommitResponse) (err error) {
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
		return err
	})
	if err == kerr.UnknownMemberID {
		return fmt.Errorf("group %q has active members and its coordinator accepts offsets only from them: stop the consumers first", plan.Group)
	}
	return err
}

// DeleteOffsets deletes a group's offsets for the given topics (each TOPIC or TOPIC:0,1,2), and returns the partitions
// whose offsets it deleted. The coordinator rejects topics that a member subscribes to. A share group must be empty, and
// loses the offsets of whole topics.
func (c *Client) DeleteOffsets(ctx context.Context, id string, topics ...string) (deleted []topic.Partition, _ error) {
	pinned := c.topics
	in, err := c.partitionsOf(ctx, topics)
	if err == nil && pinned == nil {
		pinned, err = c.PinTopics(ctx, in.Topics()...)
	}
	if err != nil {
		return nil, err
	}
	if g, err := c.shareGroup(ctx, id); err == nil {
		return c.deleteShareOffsets(ctx, idsOf(pinned), g, in)
	} else if !errors.Is(err, ErrNoGroup) {
		return nil, err
	}
	committed, err := c.committedOffsets(ctx, id) // the coordinator also reports success for a partition without an offset
	if err != nil {
		return nil, err
	}
	responses, err := c.sendOffsetDelete(ctx, id, idsOf(pinned), in)
	if err != nil {
		return nil, fmt.Errorf("group %q: %w", id, err)
	}
	in.Sorted().Each(func(name string, index int32) {
		p := topic.Partition{Topic: name, Partition: index}
		if failure := responses[p]; failure != nil {
			err = errors.Join(err, fmt.Errorf("%v: %w", p, failure))
		} else if o, ok := committed.Lookup(name, index); ok && o.At >= 0 {
			deleted = append(deleted, p)
		}
	})
	return deleted, err
}

// sendOffsetDelete returns the coordinator's result for each partition.
func (c *Client) sendOffsetDelete(ctx context.Context, group string, ids topicIDs, in kadm.TopicsSet) (map[topic.Partition]error, error) {
	req := &kmsg.OffsetDeleteRequest{Group: group}
	for name, partitions := range in {
		t := kmsg.OffsetDeleteRequestTopic{Topic: name}
		for p := range partitions {
			t.Partitions = append(t.Partitions, kmsg.OffsetDeleteRequestTopicPartition{Partition: p})
		}
		req.Topics = append(req.Topics, t)
	}
	resp, _, err := requestPinned(ctx, c, group, ids, req, func(r *kmsg.OffsetDeleteResponse) error { return kerr.ErrorForCode(r.ErrorCode) })
	if err != nil {
		return nil, err
	}
	results := map[topic.Partition]error{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			results[topic.Partition{Topic: t.Topic, Partition: p.Partition}] = kerr.ErrorForCode(p.ErrorCode)
		}
	}
	return results, nil
}
