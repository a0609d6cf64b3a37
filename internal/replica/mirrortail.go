package replica

import (
	"github.com/gregor-kafka/gregor/internal/metadata/mirrorstate"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// The leader of a copy fills offsets that the source no longer has with abort markers and empty batches, in the
// source's leader epochs. An earlier leader may have copied the original batches without committing them. Both logs
// then continue with the same records, so neither their epochs nor their last batches show the difference.

// setAsideFilledTail sets a follower's uncommitted records aside from the first offset at which filling has made it
// differ from its leader. The leader's epochs must cover the follower's log.
func (f *fetcher) setAsideFilledTail(w *followedPartition) error {
	offset, found, err := f.findFilled(w)
	if !found {
		return ignoreUnavailable(err)
	}
	return w.p.asFollower(&w.fetchState, func(log *commitlog.Log, _ *View) error {
		err := w.p.truncate(log, discard.Truncation{
			Offset: offset,
			Reason: discard.SourceDeleted,
			Detail: "the source has deleted some of these records before all replicas had copied them",
		})
		w.setPosition(log.Offsets().End, log.LatestEpoch())
		return err
	})
}

// findFilled returns the offset for setAsideFilledTail.
func (f *fetcher) findFilled(w *followedPartition) (offset int64, found bool, _ error) {
	log, err := w.p.Log()
	if err != nil || w.p.topic.mirror.Load() == nil {
		return 0, false, err
	}
	id := w.p.ID()
	first := log.Offsets().HighWatermark // a leader that has the committed records does not fill their offsets
	end := w.Offset
	// After a promotion, this cluster assigns the leader epochs, so they show a difference as usual.
	if promotion := w.p.topic.promotion.Load(); promotion > 0 && promotion <= w.LastEpoch {
		_, end = log.EpochEndOffset(promotion - 1)
	}
	if first >= end {
		return 0, false, nil
	}
	start, _, err := f.leader.LogOffsets(f.ctx, id.Topic, id.Partition, w.LeaderEpoch)
	if err != nil {
		return 0, false, err
	}
	missed := mirrorstate.PartitionOf(f.m.Image(), w.p.TopicID(), id.Partition).Missed
	// A leader has skipped offsets, and the current one has deleted some that it may have filled.
	cannotCompare := missed != nil && first < min(missed.End, start)
	// A replica that may be elected must keep its tail, which may be committed although its high watermark is lower.
	if cannotCompare && !isReliedOn(w.p.State().assigned, f.m.o.NodeID) {
		return first, true, nil
	}
	return f.compareFilled(w, log, max(first, start), end)
}

// compareFilled is findFilled for the offsets [next, end), which both logs have. It fetches only at offsets up to which
// it has compared them, because the leader counts the earlier records as replicated.
func (f *fetcher) compareFilled(
	w *followedPartition,
	log *commitlog.Log,
	next, end int64,
) (offset int64, found bool, _ error) {
	var set []byte
	var ours record.Batch
	for next < end {
		theirs, err := record.First(set)
		if err != nil { // the last response has no further whole batch
			set, err = f.fetchAt(w, next, probeBytes)
			if err != nil || len(set) == 0 {
				return 0, false, err
			}
			theirs, err = record.First(set)
		}
		if err == nil {
			err = theirs.Verify()
		}
		if err != nil || firstOffset(theirs) >= end {
			return 0, false, err
		}
		next = max(next, firstOffset(theirs))
		ours, err = batchAt(log, next, commitlog.ReadLogEnd, ours)
		if err != nil {
			return 0, false, err
		}
		if logmatch.Compare(containing(ours, next), theirs, log.Config().Compact) == logmatch.Different {
			// If neither batch can be a filler, the source has had two histories, which compareWithLeader handles.
			return next, mayFill(ours) || mayFill(theirs), nil
		}
		next = theirs.NextOffset()
		set = set[theirs.Size():]
	}
	return 0, false, nil
}

// mayFill reports whether the leader of a copy may have written a batch itself.
func mayFill(b record.Batch) bool {
	control, isMarker := b.ControlType()
	isAbort := isMarker && control == record.ControlAbort
	return b.Count() == 0 || isAbort
}
