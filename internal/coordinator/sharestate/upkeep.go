package sharestate

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata/undeletestate"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// staleGrace is the time between loading a shard and deleting the state of topics that are missing from the metadata. A
// broker whose metadata lags for that long is fenced and no longer leads the shard. Failed deletions are also retried after it.
const staleGrace = 30 * time.Second

// schedule sets the deadline of a task, unless it already has one.
func schedule(at *time.Time, now time.Time, after time.Duration) {
	if at.IsZero() {
		*at = now.Add(after)
	}
}

// takeDue reports whether the deadline of a task has passed, and clears it if so.
func takeDue(at *time.Time, now time.Time) bool {
	if at.IsZero() || at.After(now) {
		return false
	}
	*at = time.Time{}
	return true
}

// Loaded schedules the tasks that the previous coordinator may have left undone.
func (s *shard) Loaded(step *coordinator.Step) {
	if s.replayed > len(s.entries) {
		schedule(&s.coldAt, step.Now, s.c.o.ColdSnapshotInterval)
		schedule(&s.pruneAt, step.Now, s.c.o.PruneInterval)
	}
	if len(s.keysOf(s.isMissing)) > 0 {
		schedule(&s.dropAt, step.Now, staleGrace)
	}
}

// Deadline returns when the next task is due.
func (s *shard) Deadline() (first time.Time, ok bool) {
	for _, at := range [...]time.Time{s.coldAt, s.pruneAt, s.dropAt} {
		if !at.IsZero() && (!ok || at.Before(first)) {
			first, ok = at, true
		}
	}
	return first, ok
}

// Tick runs the tasks that are due. Pruning is first, because it needs a state without uncommitted changes.
func (s *shard) Tick(step *coordinator.Step) {
	if takeDue(&s.pruneAt, step.Now) {
		s.prune(step)
	}
	if takeDue(&s.dropAt, step.Now) {
		s.drop(step, s.isMissing)
	}
	if takeDue(&s.coldAt, step.Now) {
		s.snapshotCold(step)
	}
}

func (s *shard) isMissing(id uuid.UUID) bool { return !undeletestate.Holds(s.c.o.Metadata(), id) }

// keysOf returns the sorted keys of the selected topics.
func (s *shard) keysOf(selected func(topicID uuid.UUID) bool) (keys []Key) {
	for k := range s.entries {
		if selected(k.TopicID) {
			keys = append(keys, k)
		}
	}
	slices.SortFunc(keys, func(a, b Key) int {
		return cmp.Or(strings.Compare(a.Group, b.Group), uuid.Compare(a.TopicID, b.TopicID), cmp.Compare(a.Partition, b.Partition))
	})
	return keys
}

// drop deletes the state of the selected topics, which no longer exist.
func (s *shard) drop(step *coordinator.Step, selected func(topicID uuid.UUID) bool) {
	now := step.Now
	inPortions(step, s.keysOf(selected), func(step *coordinator.Step, k Key) {
		schedule(&s.coldAt, now, s.c.o.ColdSnapshotInterval)
		s.write(step, s.tombstone(k, s.entries[k]), func(err error) {
			if err != nil {
				schedule(&s.dropAt, now, staleGrace)
			}
		})
	})
}

// snapshotCold writes a new snapshot of each share partition whose latest one is old, because that snapshot prevents
// pruning. It runs again until one run has covered all share partitions, and then not before the next change.
func (s *shard) snapshotCold(step *coordinator.Step) {
	now := step.Now
	again := func() { schedule(&s.coldAt, now, s.c.o.ColdSnapshotInterval) }
	inPortions(step, s.keysOf(func(uuid.UUID) bool { return true }), func(step *coordinator.Step, k Key) {
		e := s.entries[k]
		if e == nil { // drop has deleted it in the same tick
			return
		}
		if age := step.NowMs() - e.writtenMs; age >= 0 && age < s.c.o.ColdSnapshotInterval.Milliseconds() {
			again()
			return
		}
		v := e.value
		v.Batches, v.writtenMs = combine(e.Batches, e.StartOffset), step.NowMs()
		w, err := s.snapshot(k, e, v)
		if err != nil {
			s.c.o.Logger.Warn("cannot write a snapshot of a share partition, so __share_group_state is not pruned", "key", k, "err", err)
			return
		}
		s.write(step, w, func(err error) {
			if err != nil {
				again()
			}
		})
	})
}

// prune deletes the records before the oldest snapshot that is still needed.
func (s *shard) prune(step *coordinator.Step) {
	offset := s.lastOffset
	for _, e := range s.entries {
		offset = min(offset, e.snapshotOffset)
	}
	if offset <= s.pruned {
		return
	}
	var err error
	step.Go(func(ctx context.Context, _ int32) { err = s.c.o.Prune(ctx, s.partition, offset) }, func(step *coordinator.Step) {
		if err != nil {
			s.c.o.Logger.Warn("cannot prune __share_group_state; retrying later", "partition", s.partition, "offset", offset, "err", err)
			schedule(&s.pruneAt, step.Now, s.c.o.PruneInterval)
			return
		}
		s.pruned = max(s.pruned, offset)
	})
}
