package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharegroup"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// SharePartitions returns the initialized partitions of a share group, sorted by topic name. As in Kafka, a group that
// does not exist or has another type has none.
func (c *Coordinator) SharePartitions(ctx context.Context, id string) ([]TopicPartitions, error) {
	return readGroup(ctx, c, id, func(s *Shard, _ *coordinator.Step) []TopicPartitions {
		return s.groups[id].sharePartitions(s.o.Metadata())
	})
}

// sharePartitions returns the initialized partitions of the topics that exist. g may be nil. The caller must not modify
// the lists of partitions.
func (g *group) sharePartitions(img *metadata.Image) (list []TopicPartitions) {
	if sg := membershipOf[*shareGroup](g); sg != nil {
		for _, state := range sg.Topics() {
			if t := img.TopicByID(state.ID); t != nil && len(state.Initialized) > 0 {
				list = append(list, TopicPartitions{t.Name, state.Initialized, t.ID})
			}
		}
	}
	slices.SortFunc(list, func(a, b TopicPartitions) int { return cmp.Compare(a.Topic, b.Topic) })
	return list
}

// A ShareOffset is the position of a share group in one partition.
type ShareOffset struct {
	Start       int64 // the share partition start offset; -1 if there is none yet
	Complete    int32 // the number of records after Start that need no delivery any more; -1 if unknown
	LeaderEpoch int32
	Err         error
}

// HasLag reports whether the lag can be computed. It is the end offset minus Start and Complete.
func (o ShareOffset) HasLag() bool { return o.Start >= 0 && o.Complete >= 0 }

// ShareOffsets reads the positions in share partitions from the share coordinator. A partition that does not exist has
// no position and no error. It starts the repair of state that it finds lost, which covers groups without members.
func (c *Coordinator) ShareOffsets(ctx context.Context, keys []sharestate.Key) []ShareOffset {
	list, img := slices.Repeat([]ShareOffset{{Start: -1, Complete: -1}}, len(keys)), c.o.Metadata()
	if img.Topic(topic.ShareGroupState) == nil { // a read must not create the topic, unless a group had state in it
		c.repairMissing(ctx, keys, slices.Repeat([]bool{true}, len(keys)))
		return list
	}
	missing := make([]bool, len(keys))
	errs := c.o.callShareStates(ctx, len(keys), func(ctx context.Context, i int) error {
		if t, p := img.TopicByID(keys[i].TopicID), keys[i].Partition; t == nil || p < 0 || int(p) >= len(t.Partitions) || keys[i].Group == "" {
			return nil
		}
		state, err := c.o.ShareStates.Summary(ctx, keys[i])
		if err == nil {
			list[i] = ShareOffset{state.StartOffset, state.DeliveryCompleteCount, state.LeaderEpoch, nil}
			missing[i] = looksMissing(state)
		}
		return err
	})
	c.repairMissing(ctx, keys, missing)
	for i, err := range errs {
		if !errors.Is(err, sharestate.ErrUnknownTopicOrPartition) {
			list[i].Err = err
		}
	}
	return list
}

// AddShareOffsets sets the Topics of the share groups in details to their start offsets. It omits a topic if reading one
// of its partitions fails, so that a sum over the partitions is never too low.
func (c *Coordinator) AddShareOffsets(ctx context.Context, details []Detail) {
	var keys []sharestate.Key
	for _, d := range details {
		for _, t := range d.Shares {
			for _, p := range t.Partitions {
				keys = append(keys, sharestate.Key{Group: d.Group, TopicID: t.ID, Partition: p})
			}
		}
	}
	if len(keys) == 0 {
		return
	}
	offsets := c.ShareOffsets(ctx, keys)
	for i := range details {
		for _, t := range details[i].Shares {
			found, failed := CommittedTopic{Name: t.Topic}, false
			for j, o := range offsets[:len(t.Partitions)] {
				failed = failed || o.Err != nil
				if o.Start >= 0 {
					found.Offsets = append(found.Offsets, Committed{Partition: t.Partitions[j], Complete: max(o.Complete, 0), Offset: o.Start})
				}
			}
			offsets = offsets[len(t.Partitions):]
			if !failed && len(found.Offsets) > 0 {
				details[i].Topics = append(details[i].Topics, found)
			}
		}
	}
}

// A ShareReset is the new start offset of a partition that exists.
type ShareReset struct {
	Topic     *metadata.Topic
	Partition int32
	Offset    int64
}

// AlterShareOffsets handles AlterShareGroupOffsets, and creates the group if necessary. A partition must not be in
// resets twice. It returns one error per partition, or one error for the whole request.
func (c *Coordinator) AlterShareOffsets(ctx context.Context, id string, resets []ShareReset) ([]error, error) {
	return c.alterShareOffsets(ctx, id, resets, func(change shareChange) bool {
		mirrored := mirroredTopics(c.o.Metadata())
		// A new epoch fences the writes from before the reset (KAFKA-20910). An unused group has made none. It stays unused,
		// so that mirrors continue to copy its offsets, unless the reset replaces such offsets.
		if change.sg.Used() || slices.ContainsFunc(resets, func(r ShareReset) bool { return mirrored(r.Topic.Name) != nil }) {
			change.BumpEpoch("an operator has reset the offsets")
		}
		return true
	})
}

// alterShareOffsets changes nothing if admit, which runs in the group's shard, returns false.
func (c *Coordinator) alterShareOffsets(ctx context.Context, id string, resets []ShareReset, admit func(shareChange) bool) ([]error, error) {
	var epoch int32
	errs := make([]error, len(resets))
	successful := func(keep func(uuid.UUID) bool) (list []sharegroup.Partitions) {
		at := map[uuid.UUID]int{}
		for i, r := range resets {
			if errs[i] != nil || !keep(r.Topic.ID) {
				continue
			}
			if _, ok := at[r.Topic.ID]; !ok {
				at[r.Topic.ID], list = len(list), append(list, sharegroup.Partitions{Topic: r.Topic})
			}
			p := &list[at[r.Topic.ID]]
			p.Indexes = append(p.Indexes, r.Partition)
		}
		for _, p := range list {
			slices.Sort(p.Indexes)
		}
		return list
	}
	err := c.runShareOperation(ctx, id, shareOperation{
		creates: true,
		begin: func(change shareChange) {
			if !admit(change) {
				return
			}
			epoch = change.sg.Epoch
			change.BeginInitialize(successful(func(uuid.UUID) bool { return true }))
		},
		work: func(ctx context.Context) {
			errs = c.o.callShareStates(ctx, len(resets), func(ctx context.Context, i int) error {
				r := resets[i]
				return c.o.resetShareState(ctx, sharestate.Key{Group: id, TopicID: r.Topic.ID, Partition: r.Partition}, epoch, r.Offset)
			})
		},
		end: func(change shareChange) {
			change.EndInitialize(successful(func(id uuid.UUID) bool { return !change.sg.Topic(id).ID.IsZero() }))
		},
	})
	if err != nil {
		return nil, err
	}
	return errs, nil
}

// errNoShareState is the error for deleting the offsets of a topic that the group has not consumed.
var errNoShareState = fmt.Errorf("%w in the share group: there are no offsets to delete", sharestate.ErrUnknownTopicOrPartition)

// DeleteShareOffsets handles DeleteShareGroupOffsets. It returns one error per topic, or one error for the whole
// request.
func (c *Coordinator) DeleteShareOffsets(ctx context.Context, id string, topics []*metadata.Topic) ([]error, error) {
	errs := make([]error, len(topics))
	failed, err := c.deleteShareState(ctx, id, func(change shareChange) (list []sharegroup.Partitions) {
		for i, t := range topics {
			if change.sg.Topic(t.ID).ID.IsZero() {
				errs[i] = errNoShareState
			} else {
				list = append(list, sharegroup.AllOf(t))
			}
		}
		return list
	})
	if err != nil {
		return nil, err
	}
	for i, t := range topics {
		errs[i] = cmp.Or(errs[i], failed[t.ID])
	}
	return errs, nil
}

// deleteShareState deletes the state of the topics that choose returns. It returns the error of each topic that has
// failed. Such a topic stays marked as deleting, so that the request can be repeated.
func (c *Coordinator) deleteShareState(ctx context.Context, id string, choose func(shareChange) []sharegroup.Partitions) (failed map[uuid.UUID]error, err error) {
	var list []sharegroup.Partitions
	err = c.runShareOperation(ctx, id, shareOperation{
		begin: func(change shareChange) {
			list = choose(change)
			change.BeginDelete(list)
		},
		work: func(ctx context.Context) {
			failed = c.o.callByTopic(ctx, id, list, func(ctx context.Context, k sharestate.Key) error {
				if err := c.o.ShareStates.Delete(ctx, k); !errors.Is(err, sharestate.ErrUnknownTopicOrPartition) {
					return err
				}
				return nil // the state was deleted with the topic
			})
		},
		end: func(change shareChange) {
			deleted := map[uuid.UUID]bool{}
			for _, p := range list {
				deleted[p.Topic.ID] = failed[p.Topic.ID] == nil
			}
			change.Forget(func(t sharegroup.Topic) bool { return deleted[t.ID] })
		},
	})
	return failed, err
}

// deleteShareGroup deletes the state of all share partitions of a group, and then the group. The group remains if any
// state does.
func (c *Coordinator) deleteShareGroup(ctx context.Context, id string) error {
	failed, err := c.deleteShareState(ctx, id, func(change shareChange) (list []sharegroup.Partitions) {
		img := c.o.Metadata()
		change.Forget(func(t sharegroup.Topic) bool { return img.TopicByID(t.ID) == nil })
		for _, t := range change.sg.Topics() {
			list = append(list, sharegroup.AllOf(img.TopicByID(t.ID)))
		}
		return list
	})
	for _, first := range failed {
		err = cmp.Or(err, fmt.Errorf("cannot delete the state of the group's share partitions: %w", first))
	}
	if err != nil {
		return err
	}
	errs, err := callGroup(ctx, c, id, coordinator.Exclusive, func(s *Shard, step *coordinator.Step, reply func([]error)) {
		s.Delete(step, []string{id}, reply)
	})
	switch {
	case err != nil:
		return err
	case errs[0] == errHasShareState:
		return fmt.Errorf("%w: it was used while it was being deleted", ErrNonEmptyGroup)
	}
	return errs[0]
}
