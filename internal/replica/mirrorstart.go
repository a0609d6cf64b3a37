package replica

import (
	"fmt"
	"math"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// This file handles the records that the source of a mirror has deleted. If it starts after the end of the copy, the
// copy keeps its records, because the deletion may be a mistake, and fills the offsets in between:
//
//	| copied records | abort markers | empty batch | the source's records
//	                 ^ log end                     ^ the source's first batch

// skipDeleted continues at the source's log start offset, which is above the log end. lost means that the source has
// lost the earlier records instead of deleting them, so it may get them back.
func (f *fetcher) skipDeleted(w *followedPartition, log *commitlog.Log, start int64, lost bool) error {
	o := log.Offsets()
	empty := o.LogStart == o.End
	leavesHole := lost && !empty
	// The lost offsets may have had tombstones or markers. Without those, the copy would serve deleted keys, or decide
	// transactions differently from a source that gets them back.
	if leavesHole && (log.Config().Compact || len(openTransactions(log)) > 0) {
		return incomplete(
			"the source has lost the offsets %d to %d before they were copied, and they may have had tombstones or transaction markers for earlier records",
			o.End, start-1)
	}
	order := w.p.mirrorOrder(w.p.State())
	caughtUpBefore := order != nil && order.CaughtUp.Time > 0
	began := w.p.MirrorStatus().Contact > 0 || caughtUpBefore
	// A new copy misses nothing by starting at the source's log start offset. Any other copy must record what it skips.
	if began || !empty {
		if err := f.source.Skip(w.p, o.End, start); err != nil {
			return err
		}
	}
	return w.p.asMirror(&w.fetchState, func(log *commitlog.Log, s *PartitionState, _ *MirrorOrder) (err error) {
		// A log with records keeps them, and bridgeSkipped fills the offsets at the next append.
		if empty {
			err = w.p.truncate(log, discard.Truncation{Offset: start, Fully: true, Reason: discard.Retention})
			w.p.publishMirrored(log, s, 0, 0)
		}
		w.comparing = false
		w.Offset = start
		return err
	})
}

// skippedEnd returns the offset below which a fetch from offset will supply nothing, or 0 if its response does not
// tell. A log start offset can lie inside a batch.
func skippedEnd(offset int64, records []byte, highWatermark int64) int64 {
	first, err := record.First(records)
	switch {
	case err == nil:
		return min(offset, firstOffset(first))
	case offset == highWatermark:
		return offset // the source ends here, so its next batch cannot start below this offset
	}
	return 0
}

// bridgeSkipped extends the log to end. The skipped offsets may have had the markers of the open transactions, so it
// aborts those; the source has deleted their records. The caller must hold p.follows.
func (p *Partition) bridgeSkipped(log *commitlog.Log, s *PartitionState, end int64) error {
	next := log.Offsets().End
	if end <= next {
		return nil
	}
	defer p.publishMirrored(log, s, 0, 0)
	open := log.ProducersInTransaction()
	// The new batches get the last copied epoch, because the source's batches that follow must not have a lower one.
	epoch := max(log.LastRecordEpoch(), 0)
	timestamp := lastWritten(log)
	if int64(len(open)) > end-next { // each marker needs an offset
		return p.restartAfterSkipped(log, end)
	}
	var set []byte
	for _, producer := range open {
		set = append(set, abortMarker(producer, next, epoch, timestamp)...)
		next++
	}
	err := p.appendFetched(log, set, s.LeaderEpoch, log.AppendMirrored)
	if err == nil && next < end {
		// The last offset delta of a batch has 32 bits.
		gap := record.GapBatch(max(next, end-math.MaxInt32), end-1, epoch, timestamp)
		err = p.appendFetched(log, gap, s.LeaderEpoch, log.AppendMirrored)
	}
	if err == nil && invariant.Enabled() {
		invariant.Assert(p.checkBridgedTo(log, end))
	}
	return err
}

// checkBridgedTo checks a log after bridgeSkipped. Invariant: it has no unfilled offset below end, at which the
// source's next batch starts.
func (p *Partition) checkBridgedTo(log *commitlog.Log, end int64) error {
	if got := log.Offsets().End; got < end {
		return fmt.Errorf("%v: the skipped offsets end at %d, but are filled only up to %d", p.ID(), end, got)
	}
	return nil
}

// restartAfterSkipped sets the log aside for the mirror's delay, because the skipped offsets are too few to end its
// transactions.
func (p *Partition) restartAfterSkipped(log *commitlog.Log, end int64) error {
	img := p.topic.manager.Image()
	cause := fmt.Sprintf(
		"the source has deleted the offsets %d to %d before they were copied, and they may have had transaction markers for earlier records",
		log.Offsets().End, end-1)
	// A copy that does not follow the source's deletions must not lose its records without an operator.
	if !mirrorstate.PolicyOf(img, img.Topic(p.ID().Topic)).FollowsStart {
		return incomplete("%s", cause)
	}
	return p.truncate(log, discard.Truncation{Offset: end, Fully: true, Reason: discard.SourceDeleted, Detail: cause})
}

// MayExpire reports whether records of a topic may be deleted because their time has come.
func (m *Manager) MayExpire(topic string) bool {
	return !m.o.Holds.Stops(hold.Expire|hold.TrustClock, topic)
}

// FollowSourceStart raises the log start offset of a mirrored partition to the source's, but not above limit or the
// high watermark.
func (p *Partition) FollowSourceStart(limit int64) error {
	log, s, err := p.leading(NoEpoch)
	if err != nil || p.mirrorOrder(s) == nil || limit <= log.Offsets().LogStart {
		return nil
	}
	status := p.MirrorStatus()
	o := log.Offsets()
	start := min(limit, status.SourceStart, o.HighWatermark)
	// Unless the log is a prefix of the source's, the source may have deleted other records with the same offsets.
	if !status.Verified {
		return nil
	}
	if start <= o.LogStart || !p.topic.manager.MayExpire(p.ID().Topic) {
		return nil
	}
	return log.IncrementLogStart(start)
}
