package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// giveUp lets consumers pass the offsets [first, end), as far as the other in-sync replicas lack them too. The log
// starts after lost oldest offsets. Any others get an empty batch, which followers copy like any other.
func (p *Partition) giveUp(ctx context.Context, first, end int64) error {
	log, s, err := p.hosted()
	if err != nil {
		return err
	}
	m := p.topic.manager
	remaining := func() []commitlog.Quarantined {
		return slices.DeleteFunc(log.Quarantine(), func(d commitlog.Quarantined) bool {
			// A range may also have no offsets, or only deleted ones.
			return d.First >= end || d.End <= max(first, d.First, log.Offsets().LogStart)
		})
	}
	// Giving up is final, so first try to get the records from the other in-sync replicas. A failure counts only if it
	// shows that they lack the records too.
	for _, d := range remaining() {
		if slices.ContainsFunc(s.ISR, func(id int32) bool { return id != m.o.NodeID }) {
			if err := m.repair(ctx, p, d.Segment); err != nil && statusAfter(err) != corruptEverywhere {
				return fmt.Errorf("another replica may have these offsets: %w", err)
			}
		}
	}
	// Go backward, because a repair keeps the base offset of only the first part of a segment.
	for _, d := range slices.Backward(remaining()) {
		from, to := max(d.First, first), min(d.End, end)
		o := log.Offsets()
		areOldest := from <= o.LogStart       // so no readable record is deleted with them
		areCommitted := to <= o.HighWatermark // the log start offset cannot pass the high watermark
		if areOldest && areCommitted {
			err = log.IncrementLogStart(to)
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

// emptyBatches returns a source that has an empty batch for each leader epoch in the offsets [first, end), and lacks
// all others.
func emptyBatches(log *commitlog.Log, first, end int64) commitlog.RepairSource {
	epochs := log.Epochs()
	return func(offset int64) ([]byte, error) {
		if offset < first || offset >= end {
			return nil, lacksUpTo(offset, first)
		}
		// Each batch keeps the epoch of its offsets, so that the leader epochs still agree with those of the followers.
		epoch := int32(0)
		next := min(end, offset+math.MaxInt32) // the last offset delta of a batch has 32 bits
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

// setAsideGivenUp handles a follower whose log ends inside the empty batch with which the fetched records begin. The
// logs diverge at that batch, although their leader epochs agree. The caller must hold p.follows.
func (p *Partition) setAsideGivenUp(
	log *commitlog.Log, f *fetchState, fetched []byte, v *View,
) (done bool, err error) {
	b, err := record.First(fetched)
	beginsEmpty := err == nil && b.Magic() >= 2 && b.Count() <= 0 // older formats have no empty batches
	if !beginsEmpty {
		return false, nil
	}
	from := max(b.BaseOffset(), v.LogStart)
	endsInside := from < v.End && v.End <= b.LastOffset()
	switch {
	case !endsInside:
		return false, nil
	case b.LeaderEpoch() > f.LeaderEpoch:
		return false, nil // appendFetched rejects the batch, so it is no reason to truncate
	case b.Verify() != nil:
		return false, nil // a corrupt header must not decide a truncation
	}
	// Without the truncation, the follower could never append the batch, and would stay out of the ISR.
	err = p.truncate(log, discard.Truncation{
		Offset: from,
		Reason: discard.Diverged,
		Detail: fmt.Sprintf("broker %d, the leader, has given up the offsets %d to %d",
			p.State().Leader, b.BaseOffset(), b.LastOffset()),
	})
	f.setPosition(log.Offsets().End, log.LatestEpoch())
	return true, err
}

// checkNoMarkerIn returns an error if giving up the offsets [first, end) could change the outcome of a transaction with
// readable records. Without the loss, its producer's next marker decides those records, so that marker must agree with
// the transaction index.
func checkNoMarkerIn(ctx context.Context, log *commitlog.Log, first, end int64) error {
	undecided, err := log.UndecidedTxns()
	if err != nil {
		return err
	}
	if slices.ContainsFunc(undecided, func(txn commitlog.UndecidedTxn) bool { return txn.FirstOffset < first }) {
		// The transaction has readable records before the range, and its marker is lost.
		return errMarkerMayBeLost
	}
	aborted, err := log.AbortedIn(log.Offsets().LogStart, first) // its records may be remote
	if ignoreUnavailable(err) != nil {
		return err
	}
	abortedAt := map[int64]int64{} // by producer, for the transactions that are open at first
	for _, a := range aborted {
		if a.FirstOffset < first && first <= a.LastOffset {
			if a.LastOffset < end {
				return errMarkerMayBeLost // the ABORT marker is in the range
			}
			abortedAt[a.ProducerID] = a.LastOffset
		}
	}
	return checkNextMarkers(ctx, log, first, abortedAt)
}

var errMarkerMayBeLost = errors.New("a transaction may have ended in these offsets; if none is still open, stop the broker and run gregor repair, " +
	"which writes its marker (docs/rescue.md#transactions)")

// checkNextMarkers requires a readable marker for each transaction that is open at an offset: the one in abortedAt, or
// else a COMMIT. It reads the log from its start.
func checkNextMarkers(ctx context.Context, log *commitlog.Log, offset int64, abortedAt map[int64]int64) (err error) {
	open := map[int64]bool{}
	var b record.Batch
	// Before offset, the loop finds the open transactions. After it, the loop continues until all of them have ended.
	for at := log.Offsets().LocalStart(); at < log.Offsets().End && (at < offset || len(open) > 0); {
		b, err = batchAt(log, at, commitlog.ReadLogEnd, b)
		if corrupt, ok := errors.AsType[*segment.CorruptError](err); ok {
			at = max(at+1, corrupt.End) // a corrupt range may have no offsets, or an unknown end
			continue
		}
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		if b == nil {
			break
		}
		at = b.NextOffset()
		id := b.ProducerID()
		before := b.BaseOffset() < offset
		switch {
		case b.IsControl() && open[id]:
			kind, known := b.ControlType()
			agrees := known && kind == record.ControlCommit
			if marker, aborts := abortedAt[id]; aborts {
				agrees = marker == b.BaseOffset()
			}
			if !before && !agrees {
				// This marker would decide the earlier records, but may belong to a later transaction of the producer.
				return errMarkerMayBeLost
			}
			delete(open, id)
		case before && b.IsTransactional() && !b.IsControl():
			open[id] = true
		}
	}
	if len(open) > 0 {
		return errMarkerMayBeLost
	}
	return nil
}
