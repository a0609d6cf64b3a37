package catalog

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A checkpointWriter appends the state of a shard to its partition, so that the earlier records can be deleted.
//
// Other brokers keep writing meanwhile. Each batch is built from the state at some offset, and is appended only at that
// offset. A batch therefore never brings back a segment whose deletion was recorded in between.
type checkpointWriter struct {
	led
	began position           // the checkpoint starts at began.next
	todo  []remote.Partition // not restated completely yet
	rest  []*entry           // the segments of todo[0] that remain, or nil before its first batch
	done  bool
}

var errSuperseded = errors.New("the partition's leader has changed, or its records were deleted meanwhile")

func newCheckpointWriter(l led, exists func(uuid.UUID) bool) *checkpointWriter {
	views, at, _ := l.published()
	w := &checkpointWriter{led: l, began: at}
	slices.SortFunc(views, compareViews)
	for _, v := range views {
		if v.recordsToRestate(exists) > 0 {
			w.todo = append(w.todo, v.partition)
		}
	}
	return w
}

// recordsToRestate returns at most how many records a checkpoint needs for v. A deleted topic without segments needs none.
func (v *View) recordsToRestate(exists func(uuid.UUID) bool) int64 {
	records := 2 * int64(v.Len())
	if v.deleted != nil && (records > 0 || exists(v.partition.TopicID)) {
		records++
	}
	return records
}

// next returns the next batch, and the writer's state after it. The last batch declares the checkpoint complete if
// complete is set, and may be empty otherwise.
func (w checkpointWriter) next(complete bool) (b restatement, after checkpointWriter) {
	neutral := w.r.neutralValue(w.shard)
	for len(w.todo) > 0 && !b.full() {
		v, _ := w.view(w.todo[0])
		if w.rest == nil {
			w.rest = v.entries()
		}
		for ; len(w.rest) > 0 && !b.full(); w.rest = w.rest[1:] {
			if e := v.segments.get(w.rest[0]); e != nil {
				b.addSegment(v, e)
			}
		}
		if len(w.rest) > 0 {
			break
		}
		if deleted, ok := v.LastDeleted(); ok {
			b.add(neutral, record.Header{Key: extension.LastDeletedHeader, Value: AppendSegment(nil, &deleted)})
		}
		w.todo, w.rest = w.todo[1:], nil
	}
	w.done = len(w.todo) == 0
	if w.done && complete {
		b.add(neutral, record.Header{Key: extension.CheckpointHeader, Value: appendInt64(nil, w.began.next)})
	}
	return b, w
}

func (v *View) entries() []*entry {
	list := make([]*entry, 0, v.Len())
	v.segments.ascend(everyNode, func(e *entry) bool {
		list = append(list, e)
		return true
	})
	return list
}

// write appends the remaining batches. After an error other than errSuperseded, another call continues.
func (k *Keeper) write(ctx context.Context, w *checkpointWriter, complete bool) error {
	retry, advanced := backoff.Exponential(time.Millisecond, 100*time.Millisecond), time.Now()
	for !w.done {
		err := k.writeBatch(ctx, w, complete)
		if err == nil {
			retry.Reset()
			advanced = time.Now()
		} else if errors.Is(err, errSuperseded) || time.Since(advanced) > attemptTimeout || retry.Wait(ctx) != nil {
			return err
		}
	}
	return nil
}

// writeBatch appends one batch, and waits until the replay has read it.
func (k *Keeper) writeBatch(ctx context.Context, w *checkpointWriter, complete bool) error {
	at, _ := w.progress()
	b, after := w.next(complete)
	switch now, _ := w.progress(); {
	case !k.leads(w.led) || !w.began.verifiedIn(w.epoch) || now.missedBefore > w.began.missedBefore:
		return errSuperseded
	case now != at:
		return errLagging
	case len(b.records) == 0:
		*w = after
		return nil
	}
	batch, err := k.c.batchOf(b.records)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	if err := k.log.AppendAt(ctx, w.r.topicID, w.query(at.next), batch); err != nil {
		return err
	}
	if err := k.awaitReplay(ctx, w.led, at.next+int64(len(b.records))); err != nil {
		return err
	}
	*w = after
	return nil
}
