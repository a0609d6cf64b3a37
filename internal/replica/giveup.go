package replica

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// giveUp lets consumers pass the offsets [first, end), as far as the other in-sync replicas lack them too. The log starts after lost
// oldest offsets. Any others get an empty batch, which followers copy like any other.
func (p *Partition) giveUp(ctx context.Context, first, end int64) error {
	log, s, err := p.hosted()
	if err != nil {
		return err
	}
	m := p.topic.manager
	remaining := func() []commitlog.Quarantined {
		return slices.DeleteFunc(log.Quarantine(), func(d commitlog.Quarantined) bool {
			return d.First >= end || d.End <= max(first, d.First, log.Offsets().LogStart)
		})
	}
	for _, d := range remaining() {
		if slices.ContainsFunc(s.ISR, func(id int32) bool { return id != m.o.NodeID }) {
			if err := m.repair(ctx, p, d.Segment); err != nil && statusAfter(err) != corruptEverywhere {
				return fmt.Errorf("another replica may have these offsets: %w", err)
			}
		}
	}
	for _, d := range slices.Backward(remaining()) { // a repair keeps the base offset of only the first part of a segment
		from, to := max(d.First, first), min(d.End, end)
		if o := log.Offsets(); from <= o.LogStart && to <= o.HighWatermark {
			err = p.raiseLogStart(log, to)
		} else if err = checkNoMarkerIn(ctx, log, from, to); err == nil {
			err = m.o.Logs.Repair(p.ID(), d.Segment, emptyBatches(log, from, to))
		}
		if err != nil {
			return err
		}
	}
	p.wakeAll()
	return nil
}

// emptyBatches returns a source that has an empty batch for each leader epoch in the offsets [first, end), and lacks all others.
func emptyBatches(log *commitlog.Log, first, end int64) commitlog.RepairSource {
	epochs := log.Epochs()
	return func(offset int64) ([]byte, error) {
		if offset < first || offset >= end {
			return nil, lacksUpTo(offset, first)
		}
		epoch, next := int32(0), min(end, offset+math.MaxInt32)
		for _, e := range epochs {
			if e.StartOffset <= offset {
				epoch = e.Epoch
			} else {
				next = min(next, e.StartOffset)
			}
		}
		return record.GapBatch(offset, next-1, epoch, -1), nil
	}
}

// checkNoMarkerIn returns an error if a transaction with readable records may have ended in the offsets [first, end). Without the
// loss, its producer's next marker would decide those records. It reads the log up to first.
func checkNoMarkerIn(ctx context.Context, log *commitlog.Log, first, end int64) error {
	open := map[int64]bool{}
	aborted, err := log.AbortedIn(log.Offsets().LogStart, first) // its records may be remote
	if ignoreUnavailable(err) != nil {
		return err
	}
	var b record.Batch
	for at := log.Offsets().LocalStart(); at < first && ctx.Err() == nil; {
		b, err = batchAt(log, at, commitlog.ReadLogEnd, b)
		if corrupt, ok := errors.AsType[*segment.CorruptError](err); ok {
			at = max(at+1, corrupt.End)
			continue
		}
		if err != nil {
			return err
		}
		if b == nil || b.BaseOffset() >= first {
			break
		}
		at = b.NextOffset()
		if b.IsControl() {
			delete(open, b.ProducerID())
		} else if b.IsTransactional() {
			open[b.ProducerID()] = true
		}
	}
	endsInside := func(a segment.AbortedTxn) bool {
		return a.FirstOffset < first && first <= a.LastOffset && a.LastOffset < end
	}
	if len(open) > 0 || slices.ContainsFunc(aborted, endsInside) {
		return errors.New("a transaction may have ended in these offsets; stop the broker and run gregor repair, which writes its marker (docs/repair.md#transactions)")
	}
	return ctx.Err()
}
