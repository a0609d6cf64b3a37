package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

func (c *Client) shareGroup(ctx context.Context, id string) (*Group, error) {
	req := &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{id}}
	resp, coordinator, err := requestCoordinator(ctx, c, id, req, func(r *kmsg.ShareGroupDescribeResponse) error {
		if len(r.Groups) != 1 {
			return errNoResult
		}
		return responseError(r.Groups[0].ErrorCode, r.Groups[0].ErrorMessage)
	})
	if err != nil {
		return nil, describeError(id, err)
	}
	d := resp.Groups[0]
	g := &Group{Group: id, Type: ShareGroup, State: d.GroupState, Coordinator: coordinator, Assignor: d.Assignor}
	for _, m := range d.Members {
		assigned := map[string][]int32{}
		for _, t := range m.Assignment.TopicPartitions {
			assigned[t.Topic] = slices.Sorted(slices.Values(t.Partitions))
		}
		g.Members = append(g.Members, GroupMember{ID: m.MemberID, ClientID: m.ClientID, Host: m.ClientHost, Assigned: assigned, Subscribed: m.SubscribedTopicNames})
	}
	slices.SortFunc(g.Members, func(a, b GroupMember) int { return strings.Compare(a.ID, b.ID) })
	return g, nil
}

// shareOffsets returns the start offset and the lag of each partition for which a share group has state.
func (c *Client) shareOffsets(ctx context.Context, id string) (map[topic.Partition]progress, error) {
	req := &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: id}}}
	resp, _, err := requestCoordinator(ctx, c, id, req, func(r *kmsg.DescribeShareGroupOffsetsResponse) error {
		if len(r.Groups) != 1 {
			return errNoResult
		}
		return responseError(r.Groups[0].ErrorCode, r.Groups[0].ErrorMessage)
	})
	if err != nil {
		return nil, groupError(id, err)
	}
	offsets := map[topic.Partition]progress{}
	for _, t := range resp.Groups[0].Topics {
		for _, p := range t.Partitions {
			key := topic.Partition{Topic: t.Topic, Partition: p.Partition}
			// The lag needs the partition's leader. Without one, the broker sets an error, but may still return the offset.
			if err := responseError(p.ErrorCode, p.ErrorMessage); err != nil && !kerr.IsRetriable(err) {
				return nil, groupError(id, fmt.Errorf("%v: %w", key, err))
			}
			if resp.Version == 0 || p.ErrorCode != 0 {
				p.Lag = Unknown
			}
			offsets[key] = progress{offset: p.StartOffset, lag: p.Lag, failed: p.ErrorCode != 0}
		}
	}
	return offsets, nil
}

// alterShareOffsets sets the start offsets of a share group, and creates the group if it does not exist.
func (c *Client) alterShareOffsets(ctx context.Context, plan *ResetPlan) error {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: plan.Group}
	for i, change := range plan.Changes {
		if i == 0 || plan.Changes[i-1].Topic != change.Topic {
			req.Topics = append(req.Topics, kmsg.AlterShareGroupOffsetsRequestTopic{Topic: change.Topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: change.Partition, StartOffset: change.To})
	}
	_, _, err := requestPinned(ctx, c, plan.Group, plan.topicIDs.only(plan.topicNames()), req, func(r *kmsg.AlterShareGroupOffsetsResponse) error {
		err := responseError(r.ErrorCode, r.ErrorMessage)
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				if failure := responseError(p.ErrorCode, p.ErrorMessage); failure != nil && err == nil {
					err = fmt.Errorf("%s-%d: %w", t.Topic, p.Partition, failure)
				}
			}
		}
		return err
	})
	return groupError(plan.Group, err)
}

// shareMembersError is the error of a change that needs an empty share group.
func shareMembersError(id string) error {
	return groupError(id, withMessage(kerr.NonEmptyGroup, "the offsets of a share group can change only while it has no members: stop its consumers first"))
}

// checkShareDeletion rejects what the coordinator of a share group cannot delete.
func (c *Client) checkShareDeletion(ctx context.Context, g *Group, in kadm.TopicsSet) error {
	if len(g.Members) > 0 {
		return shareMembersError(g.Group)
	}
	whole, err := c.partitionsOf(ctx, in.Topics())
	for _, t := range whole.Sorted() {
		if len(in[t.Topic]) < len(t.Partitions) {
			return fmt.Errorf("the offsets of share group %q can be deleted only for whole topics: name %s without partitions", g.Group, t.Topic)
		}
	}
	return err
}

// deleteShareOffsets deletes the state of a share group for whole topics, and returns the partitions that had state.
func (c *Client) deleteShareOffsets(ctx context.Context, ids topicIDs, g *Group, in kadm.TopicsSet) (deleted []topic.Partition, _ error) {
	if err := c.checkShareDeletion(ctx, g, in); err != nil {
		return nil, err
	}
	offsets, err := c.shareOffsets(ctx, g.Group)
	if err != nil {
		return nil, err
	}
	req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: g.Group}
	for p := range offsets {
		if in.Lookup(p.Topic, p.Partition) {
			deleted = append(deleted, p)
		}
	}
	slices.SortFunc(deleted, topic.Partition.Compare)
	for i, p := range deleted {
		if i == 0 || deleted[i-1].Topic != p.Topic {
			req.Topics = append(req.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: p.Topic})
		}
	}
	if len(deleted) == 0 {
		return nil, nil
	}
	resp, _, err := requestPinned(ctx, c, g.Group, ids, req, func(r *kmsg.DeleteShareGroupOffsetsResponse) error {
		return responseError(r.ErrorCode, r.ErrorMessage)
	})
	if err != nil {
		return nil, groupError(g.Group, err)
	}
	for _, t := range resp.Topics {
		if failure := responseError(t.ErrorCode, t.ErrorMessage); failure != nil {
			err = errors.Join(err, topicError(t.Topic, failure, ""))
			deleted = slices.DeleteFunc(deleted, func(p topic.Partition) bool { return p.Topic == t.Topic })
		}
	}
	return deleted, err
}

// asShareGroup returns a share group, which need not exist yet. It fails if the ID belongs to another type of group, or if the
// cluster has no share groups.
func (c *Client) asShareGroup(ctx context.Context, id string) (g *Group, exists bool, err error) {
	if err := c.requireShareGroups(ctx); err != nil {
		return nil, false, err
	}
	g, err = c.group(ctx, id)
	switch {
	case errors.Is(err, ErrNoGroup):
		return &Group{Group: id, Type: ShareGroup}, false, nil
	case err == nil && g.Type != ShareGroup:
		err = fmt.Errorf("group %q is a %s group, not a share group: use another ID, or delete the group with \"gregor groups delete\"", id, g.Type)
	}
	return g, true, err
}

func (c *Client) requireShareGroups(ctx context.Context) error {
	versions, err := apiVersions(ctx, c.kafka)
	switch {
	case err != nil:
		return err
	case !serves(versions, kmsg.ShareGroupHeartbeat):
		return withMessage(kerr.UnsupportedVersion, "the broker does not serve share groups: upgrade all brokers, and then run \"gregor features upgrade share.version\"")
	case featuresOf(versions)["share.version"].Level == 0:
		return withMessage(kerr.UnsupportedVersion, "share groups are disabled in this cluster: enable them with \"gregor features upgrade share.version\"")
	}
	return nil
}

// A ShareStart says where a share group starts to deliver the records of some topics.
type ShareStart struct {
	Resumed int    // the number of partitions that have a start offset other than the requested one
	Skipped int64  // the offsets that the group will skip because share.auto.offset.reset is latest
	Clamped string // see ClampWarning
}

// PrepareShareGroup checks that a consumer can join a share group, which need not exist yet. If from is not nil, it becomes the
// start offset of those partitions of the topics that have none. That fails while the group has members.
func (c *Client) PrepareShareGroup(ctx context.Context, id string, topics []string, from *Position) (ShareStart, error) {
	start, err := c.prepareShareGroup(ctx, id, topics, from)
	if errors.Is(err, kerr.NonEmptyGroup) { // a consumer that started at the same time may have set the offsets
		start, err = c.prepareShareGroup(ctx, id, topics, from)
	}
	return start, err
}

func (c *Client) prepareShareGroup(ctx context.Context, id string, topics []string, from *Position) (start ShareStart, _ error) {
	g, exists, err := c.asShareGroup(ctx, id)
	if err != nil {
		return start, err
	}
	in, err := c.partitionsOf(ctx, topics)
	if err == nil {
		err = c.loadOffsets(ctx, g, exists, in)
	}
	if err != nil {
		return start, err
	}
	unstarted := slices.DeleteFunc(slices.Clone(g.Partitions), func(p *GroupPartition) bool { return p.Committed >= 0 })
	if from == nil {
		if len(g.Members) == 0 { // otherwise the leaders may have chosen start offsets that they have not stored yet
			// A partition that is added to a topic which the group reads starts at its beginning.
			isAdded := func(p *GroupPartition) bool {
				return slices.ContainsFunc(g.Partitions, func(o *GroupPartition) bool { return o.Committed >= 0 && o.Topic == p.Topic })
			}
			start.Skipped, err = c.skippedOffsets(ctx, id, slices.DeleteFunc(unstarted, isAdded))
		}
		return start, err
	}
	for _, p := range g.Partitions {
		if p.Committed >= 0 && (*from != Position{} || p.Committed > p.Start) {
			start.Resumed++
		}
	}
	if len(unstarted) == 0 {
		return start, nil
	}
	if len(g.Members) > 0 {
		return start, c.checkLateStart(ctx, id, *from)
	}
	changes, err := c.offsetChanges(ctx, unstarted, &ResetOptions{To: from})
	if err != nil {
		return start, err
	}
	if from.MayBeOutside(time.Now()) {
		start.Clamped = ClampWarning(changes)
	}
	return start, c.alterShareOffsets(ctx, &ResetPlan{Group: id, Changes: changes})
}

// autoOffsetReset returns share.auto.offset.reset of a group, or "" if the user may not read it.
func (c *Client) autoOffsetReset(ctx context.Context, id string) (string, error) {
	configs, err := c.groupConfigs(ctx, id)
	if configs == nil {
		return "", err
	}
	return strings.ToLower(cmp.Or(configs["share.auto.offset.reset"], "latest")), err
}

func (c *Client) skippedOffsets(ctx context.Context, id string, unstarted []*GroupPartition) (int64, error) {
	n := TotalsOf(unstarted).UncommittedOffsets
	if n == 0 {
		return 0, nil
	}
	if reset, err := c.autoOffsetReset(ctx, id); reset != "latest" {
		return 0, err
	}
	return n, nil
}

// checkLateStart returns an error unless a group that has members starts at from anyway.
func (c *Client) checkLateStart(ctx context.Context, id string, from Position) error {
	reset, err := c.autoOffsetReset(ctx, id)
	if err != nil || reset == "earliest" && from == (Position{}) || reset == "latest" && from == End() {
		return err
	}
	return groupError(id, withMessage(kerr.NonEmptyGroup,
		"cannot set where the group starts, because it has members: stop them first, or join without a start position"))
}
