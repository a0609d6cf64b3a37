package catalog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// replayTimeout limits how long a repair waits for the replay of one partition.
const replayTimeout = 5 * time.Minute

// A Condition describes a partition of __remote_log_metadata.
type Condition struct {
	Partition  int32
	Corrupt    bool // a batch cannot be read
	Incomplete bool // records are malformed, or were deleted although no checkpoint replaces them
}

// Inspect reads the partitions that this broker leads. It also returns the number of all partitions that are in use,
// which is 0 if the topic does not exist.
func (k *Keeper) Inspect(ctx context.Context) (conditions []Condition, count int, _ error) {
	if r := k.c.replay.Load(); r != nil && r.misplaced.Load() != nil {
		return nil, 0, *r.misplaced.Load()
	}
	list, count := k.leading()
	for _, l := range list {
		c, err := k.inspect(ctx, l)
		if err != nil {
			return nil, 0, fmt.Errorf("%v: %w", l.name(), err)
		}
		conditions = append(conditions, c)
	}
	return conditions, count, nil
}

func (k *Keeper) inspect(ctx context.Context, l led) (Condition, error) {
	ctx, cancel := context.WithTimeout(ctx, replayTimeout)
	defer cancel()
	start, end, err := k.offsets(ctx, l)
	if err == nil {
		err = k.verify(ctx, l, start, end)
	}
	if errors.Is(err, record.ErrCorrupt) {
		return Condition{Partition: l.index, Corrupt: true}, nil
	}
	if err == nil {
		err = k.awaitReplay(ctx, l, end)
	}
	at, _ := l.progress()
	return Condition{Partition: l.index, Incomplete: at.missedBefore > 0 || at.skipped > 0 || start > at.checkpoint}, err
}

// verify checks the batches of the offsets [start, end) in this broker's log.
func (k *Keeper) verify(ctx context.Context, l led, start, end int64) error {
	for offset := start; offset < end && ctx.Err() == nil; {
		q := []Query{l.query(offset)}
		k.c.o.Log.Fetch(ctx, l.r.topicID, k.c.o.NodeID, q, 0)
		if q[0].Err != nil {
			return q[0].Err
		}
		for b, err := range record.Batches(q[0].Batches) {
			if err == nil {
				err = b.Verify()
			}
			if err != nil {
				return fmt.Errorf("offset %d: %w", offset, err)
			}
			offset = b.NextOffset()
		}
		if offset <= q[0].Offset { // the remaining offsets have no records
			break
		}
	}
	return ctx.Err()
}

// Salvage makes corrupt partitions readable. It restates what this broker can still read or has in memory, and deletes
// the earlier records. If that loses a record, the partition is incomplete until Seal.
func (k *Keeper) Salvage(ctx context.Context, partitions []int32) (done []int32, _ error) {
	return k.rewriteAll(ctx, partitions, false)
}

// Seal declares incomplete partitions complete, by a checkpoint. The caller must have added the lost segments.
func (k *Keeper) Seal(ctx context.Context, partitions []int32) (done []int32, _ error) {
	return k.rewriteAll(ctx, partitions, true)
}

// rewriteAll rewrites those of the partitions that this broker leads, and returns them.
func (k *Keeper) rewriteAll(ctx context.Context, partitions []int32, seal bool) (done []int32, _ error) {
	select {
	case k.turn <- struct{}{}:
		defer func() { <-k.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	list, _ := k.leading()
	for _, l := range list {
		if !slices.Contains(partitions, l.index) {
			continue
		}
		delete(k.upkeep, l)
		if err := k.rewrite(ctx, l, seal); err != nil {
			return done, fmt.Errorf("%v: %w", l.name(), err)
		}
		done = append(done, l.index)
	}
	return done, nil
}

func (k *Keeper) rewrite(ctx context.Context, l led, seal bool) error {
	_, end, err := k.offsets(ctx, l)
	if err != nil || end == 0 {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, replayTimeout)
	defer cancel()
	l.salvaging.Store(!seal)
	err = k.awaitReplay(limited, l, end)
	l.salvaging.Store(false)
	if err != nil {
		return err
	}
	w := newCheckpointWriter(l, k.log.TopicExists)
	if err := k.write(ctx, w, seal || w.began.missedBefore == 0); err != nil || seal {
		return err
	}
	k.c.o.Logger.Warn("deleting corrupt remote log metadata for gregor tier rebuild; the readable state was appended again",
		"partition", l.name(), "before", w.began.next)
	return k.trim(ctx, l, w.began.next)
}

// skipCorrupt moves a cursor past one offset that cannot be read.
func (t *tailer) skipCorrupt(k *cursor) {
	if !k.verifying {
		if k.at.missedBefore != k.at.next {
			k.forgetUploads()
		}
		k.at.next++
		k.at.missedBefore = k.at.next
	}
	k.verifying, k.at.base = false, -1
	t.publish(k)
}

// forgetUploads removes the segments in state CopyStarted. A lost record may have finished them, so they must not be
// deleted as abandoned.
func (s *shard) forgetUploads() {
	for _, p := range s.partitions {
		for _, e := range p.byID {
			if e.state == remote.CopyStarted {
				p.update(e, &remote.Segment{State: remote.DeleteFinished})
				s.touch(p)
			}
		}
	}
}

// lossProblems reports the partitions whose replay has reached the end without finding a checkpoint for missed records.
func (r *replay) lossProblems() []problem.Problem {
	var lost []*shard
	for _, s := range r.shards[:r.count] {
		if at, ready := s.progress(); ready && at.missedBefore > 0 {
			lost = append(lost, s)
		}
	}
	if len(lost) == 0 {
		return nil
	}
	at, _ := lost[0].progress()
	cause := fmt.Sprintf("remote log metadata is incomplete: %d of %d partitions of %s have lost records, such as partition %d before offset %d",
		len(lost), r.count, topic.RemoteLogMetadata, lost[0].index, at.missedBefore)
	return []problem.Problem{problem.TierMetadataLost.New(cause, "run gregor tier rebuild")}
}

// Peek returns what has been replayed of p so far, even if the replay is stuck, and the partition of the topic that has
// its records. That partition is -1 if the topic does not exist.
func (c *Catalog) Peek(p remote.Partition) (*View, int32) {
	r := c.replay.Load()
	if r == nil {
		return &View{partition: p}, -1
	}
	s := r.shardOf(p)
	v, _ := s.view(p)
	return v, s.index
}

// Attach records finished segments of one partition, from the oldest to the newest. Unlike in AddFinished, they may
// overlap each other and the known segments. Repeating it is harmless. It calls proceed before each batch, and stops
// at its error.
func (c *Catalog) Attach(ctx context.Context, p remote.Partition, segments []remote.Segment, proceed func() error) error {
	known, _ := c.Peek(p)
	all, entries := known.segments, make([]*entry, len(segments))
	for i, s := range segments {
		if err := validate(&s); err != nil {
			return err
		}
		s.State = remote.CopyFinished
		entries[i] = newEntry(&s)
		all = all.put(entries[i])
	}
	slices.SortFunc(entries, (*entry).compare)
	for after := (&View{partition: p, segments: all.seal()}); len(entries) > 0; {
		var b restatement
		for ; len(entries) > 0 && !b.full(); entries = entries[1:] {
			b.addSegment(after, entries[0])
		}
		if err := proceed(); err != nil {
			return err
		}
		limited, cancel := context.WithTimeout(ctx, 2*attemptTimeout)
		_, err := c.writeRecords(limited, p, b.records)
		cancel()
		if err != nil {
			return err
		}
	}
	return nil
}
