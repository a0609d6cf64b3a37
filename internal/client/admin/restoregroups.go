package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// This file restores the group offsets of restored topics. A consumer that reads such a topic before it has its offsets starts
// where auto.offset.reset says, and skips or repeats records. So the restore does not complete while one is running.

// checkConsumers returns an error if a group of the backup has members that subscribe to a topic that is still to be created.
// It only saves an incomplete restore. restoreGroups finds the groups that cannot be described now, and the clients that name
// only existing topics in their subscription.
func (r *topicRestorer) checkConsumers(ctx context.Context) error {
	if len(r.Snapshot.Groups) == 0 {
		return nil
	}
	listed, _ := r.c.ListGroups(ctx)
	active := map[string]bool{}
	for _, g := range listed {
		active[g.Group] = g.State != "Empty"
	}
	var problems []string
	for _, g := range r.Snapshot.Groups {
		if !active[g.ID] {
			continue
		}
		if name, _ := r.subscribedTopic(ctx, g); name != "" {
			problems = append(problems, subscribersProblem(g.ID, name))
		}
	}
	if problems == nil {
		return nil
	}
	// An existing topic is the more basic problem. And an interrupted run may already have committed the offsets.
	if err := r.begin(ctx, false); err != nil || r.result.Topics[0].Resumed {
		return err
	}
	return r.reportProblems(problems)
}

func subscribersProblem(group, name string) string {
	return fmt.Sprintf("group %.255q has members that subscribe to %s, and would not resume at the restored offsets; stop those consumers", group, name)
}

// subscribedTopic returns a restored topic in which a group has offsets and to which its members subscribe, or "".
func (r *topicRestorer) subscribedTopic(ctx context.Context, stored archive.Group) (string, error) {
	g, err := r.c.group(ctx, stored.ID)
	if err != nil {
		return "", err
	}
	subscribed := map[string]bool{}
	for _, m := range g.Members {
		for _, name := range slices.AppendSeq(slices.Clone(m.Subscribed), maps.Keys(m.Assigned)) { // a pattern shows only in the assignment
			subscribed[name] = true
		}
	}
	for _, o := range stored.Offsets {
		name := o.Topic + r.Suffix
		inTopology := len(g.Members) > 0 && g.Topology.topic(name).Topic != ""
		if subscribed[name] || inTopology {
			return name, nil
		}
	}
	return "", nil
}

// restoreGroups commits the offsets of the groups. A missing permission or a running consumer of a restored topic is an error, so
// that the restore can continue once the cause is gone.
func (r *topicRestorer) restoreGroups(ctx context.Context) error {
	r.result.Groups = []string{}
	skipped := map[string][]string{}
	for _, g := range r.Snapshot.Groups {
		err := r.restoreGroup(ctx, g)
		rejection, rejected := errors.AsType[*kerr.Error](err)
		switch {
		case err == nil:
			r.result.Groups = append(r.result.Groups, g.ID)
		case isBecauseOfMembers(err):
			name, err := r.subscribedTopic(ctx, g)
			if err != nil {
				return fmt.Errorf("cannot describe group %.255q: %w", g.ID, err)
			}
			if name != "" {
				return errors.New(subscribersProblem(g.ID, name))
			}
			const reason = "their members read other topics, and their type of group takes no offsets meanwhile"
			skipped[reason] = append(skipped[reason], g.ID)
		case rejected && !rejection.Retriable && rejection != kerr.GroupAuthorizationFailed && rejection != kerr.TopicAuthorizationFailed:
			skipped["of "+rejection.Message] = append(skipped["of "+rejection.Message], g.ID)
		default:
			return fmt.Errorf("cannot commit the offsets of group %.255q: %w", g.ID, err)
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(skipped)) {
		r.result.Warnings = append(r.result.Warnings, fmt.Sprintf("the offsets of these groups are not restored, because %s: %s", reason, strings.Join(skipped[reason], ", ")))
	}
	return nil
}

// isBecauseOfMembers reports whether a coordinator has rejected offsets that it would take for an empty group.
func isBecauseOfMembers(err error) bool {
	return errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.IllegalGeneration) || errors.Is(err, kerr.NonEmptyGroup)
}

func (r *topicRestorer) restoreGroup(ctx context.Context, g archive.Group) error {
	offsets, reset := kadm.Offsets{}, &ResetPlan{Group: g.ID, hasMembers: true, metadata: map[topic.Partition]string{}}
	for _, o := range g.Offsets {
		offsets.Add(kadm.Offset{Topic: o.Topic + r.Suffix, Partition: o.Partition, At: o.Offset, LeaderEpoch: -1, Metadata: string(o.Metadata)})
		reset.Changes = append(reset.Changes, OffsetChange{Topic: o.Topic + r.Suffix, Partition: o.Partition, To: o.Offset})
		reset.metadata[topic.Partition{Topic: o.Topic + r.Suffix, Partition: o.Partition}] = string(o.Metadata)
	}
	if g.Share {
		return r.c.alterShareOffsets(ctx, reset)
	}
	err := r.c.adm().CommitAllOffsets(ctx, g.ID, offsets)
	if !isBecauseOfMembers(err) {
		return err
	}
	// The coordinator takes a reset of the partitions that no member can be reading.
	err = r.c.ResetOffsets(ctx, reset)
	if errors.Is(err, kerr.GroupSubscribedToTopic) {
		return errors.New(subscribersProblem(g.ID, "a restored topic"))
	}
	return err
}
