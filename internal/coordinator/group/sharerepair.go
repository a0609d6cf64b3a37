package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharegroup"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/extension"
)

// A share group lists its initialized partitions in __consumer_offsets, and their state is in __share_group_state. This
// file reconciles the two after either topic has lost records.

// shareVerifyInterval is how often a group with members checks that its share partitions still have state.
const shareVerifyInterval = time.Minute

// looksMissing reports whether a summary is that of a share partition without state.
func looksMissing(summary sharestate.State) bool {
	return summary.StartOffset < 0 && summary.StateEpoch <= 0
}

// hasShareState reports whether a share partition has state. A summary cannot decide that, because Kafka's can be one write
// behind. A read in leader epoch 0 fences no leader.
func (o *shared) hasShareState(ctx context.Context, k sharestate.Key) (bool, error) {
	_, err := o.ShareStates.Read(ctx, k, 0)
	switch {
	case err == nil, errors.Is(err, sharestate.ErrFencedLeaderEpoch):
		return true, nil
	case errors.Is(err, sharestate.ErrInvalidRequest):
		return false, nil
	}
	return false, err
}

// maybeVerifyShares looks for lost state in the background, if that is due. Heartbeats call it.
func (s *Shard) maybeVerifyShares(step *coordinator.Step, id string, sg *shareGroup) {
	if step.Now.Before(sg.verifyAt) {
		return
	}
	sg.verifyAt = step.Now.Add(shareVerifyInterval)
	var keys []sharestate.Key
	for _, t := range sg.Topics() {
		for _, p := range t.Initialized {
			keys = append(keys, sharestate.Key{Group: id, TopicID: t.ID, Partition: p})
		}
	}
	if len(keys) == 0 {
		return
	}
	missing := make([]bool, len(keys))
	step.Go(func(ctx context.Context, _ int32) {
		s.o.callShareStates(ctx, len(keys), func(ctx context.Context, i int) error {
			summary, err := s.o.ShareStates.Summary(ctx, keys[i])
			missing[i] = err == nil && looksMissing(summary)
			return err
		})
	}, func(step *coordinator.Step) { s.recreateShareState(step, id, selectByGroup(keys, missing)[id]) })
}

func selectByGroup(keys []sharestate.Key, selected []bool) map[string][]sharestate.Key {
	byGroup := map[string][]sharestate.Key{}
	for i, k := range keys {
		if selected[i] {
			byGroup[k.Group] = append(byGroup[k.Group], k)
		}
	}
	return byGroup
}

// repairMissing starts the repair of the share partitions that seem to have no state. It ignores errors, because the next
// measurement of the lag finds the same partitions.
func (c *Coordinator) repairMissing(ctx context.Context, keys []sharestate.Key, missing []bool) {
	for id, suspects := range selectByGroup(keys, missing) {
		_, _ = callGroup(ctx, c, id, coordinator.Exclusive, func(s *Shard, step *coordinator.Step, reply func(error)) {
			s.recreateShareState(step, id, suspects)
			reply(nil)
		})
	}
}

// recreateShareState initializes those suspects that the group lists as initialized, but that have no state. They start at
// the beginning of the log, because share.auto.offset.reset could skip records that the group has not processed. Their state
// epoch is 0, so that a delayed request cannot overwrite the result of a regular initialization or a reset.
func (s *Shard) recreateShareState(step *coordinator.Step, id string, suspects []sharestate.Key) {
	sg := membershipOf[*shareGroup](s.groups[id])
	if sg == nil || sg.task != nil {
		return
	}
	suspects = slices.DeleteFunc(suspects, func(k sharestate.Key) bool {
		_, initialized := slices.BinarySearch(sg.Topic(k.TopicID).Initialized, k.Partition)
		return !initialized
	})
	if len(suspects) == 0 {
		return
	}
	sg.beginTask(step.Now, nil)
	step.Go(func(ctx context.Context, _ int32) {
		errs := s.o.callShareStates(ctx, len(suspects), func(ctx context.Context, i int) error { return s.recreateIfLost(ctx, suspects[i]) })
		failed := slices.DeleteFunc(errs, func(err error) bool { return err == nil })
		if len(failed) > 0 && ctx.Err() == nil {
			s.log.Warn("cannot recreate the missing state of share partitions; retrying later", "group", id, "partitions", len(failed), "err", failed[0])
		}
	}, func(*coordinator.Step) { sg.endTask() })
}

// recreateIfLost blocks, and runs outside the shard's steps.
func (s *Shard) recreateIfLost(ctx context.Context, k sharestate.Key) error {
	exists, err := s.o.hasShareState(ctx, k)
	if exists || err != nil {
		return err
	}
	err = s.o.ShareStates.Initialize(ctx, k, 0, 0)
	if err == nil {
		s.reportShareRepair(k, extension.ShareStateLost, "__share_group_state had lost its state, so delivery restarted at the log start offset; "+
			"to skip processed records, stop the members and run gregor groups reset")
	}
	return err
}

// initializeOrAdopt initializes a share partition, unless it has state that the group has lost track of. listed is what the
// group knew about the topic before this attempt. It blocks, and runs outside the shard's steps.
func (s *Shard) initializeOrAdopt(ctx context.Context, k sharestate.Key, listed sharegroup.Topic, epoch int32, start int64) error {
	stored, err := s.o.ShareStates.Summary(ctx, k)
	if err != nil {
		return err
	}
	_, isRetry := slices.BinarySearch(listed.Initializing, k.Partition)
	hasProgress := stored.StartOffset > start || stored.StartOffset >= 0 && !isRetry
	if stored.StateEpoch > epoch || hasProgress && !listed.Deleting {
		exists, err := s.o.hasShareState(ctx, k)
		if exists {
			s.reportShareRepair(k, extension.ShareGroupLost,
				fmt.Sprintf("__consumer_offsets did not list the partition as initialized; the group kept its stored start offset %d", stored.StartOffset))
		}
		if exists || err != nil {
			return err
		}
	}
	return s.o.ShareStates.Initialize(ctx, k, epoch, start)
}

// resetShareState sets a start offset for an administrator. The epoch of a group that has lost records can be lower than the
// stored state epoch, which must not prevent that.
func (o *shared) resetShareState(ctx context.Context, k sharestate.Key, epoch int32, start int64) error {
	err := o.ShareStates.Initialize(ctx, k, epoch, start)
	if !errors.Is(err, sharestate.ErrFencedStateEpoch) {
		return err
	}
	stored, err := o.ShareStates.Summary(ctx, k)
	if err != nil {
		return err
	}
	return o.ShareStates.Initialize(ctx, k, stored.StateEpoch+1, start)
}

func (s *Shard) reportShareRepair(k sharestate.Key, cause, detail string) {
	if t := s.o.Metadata().TopicByID(k.TopicID); t != nil {
		s.log.Error("repaired a share partition after a loss of coordinator state", "group", k.Group, "topic", t.Name, "topic_partition", k.Partition, "detail", detail)
		s.o.ShareStates.RecordRepair(extension.ShareRepair{Group: k.Group, Topic: t.Name, Partition: k.Partition, Cause: cause, Detail: detail})
	}
}
