package replica

import (
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// mayHaveReusedEpochs reports whether the follower's log is from before a recovery and has not been in sync since.
// While the metadata went back, two leaders may have written different records in the same leader epoch.
//
// It also reports true for a mirrored partition with uncommitted records, because a restored source reuses leader
// epochs too. The mirror's leader checks the committed records.
func (f *fetcher) mayHaveReusedEpochs(w *followedPartition) bool {
	log := w.p.log.Load()
	uncommittedMirror := func() bool {
		return w.p.topic.mirror.Load() != nil && log != nil && w.Offset > log.Offsets().HighWatermark
	}
	hasLastEpoch := w.LastEpoch >= 0 // a log without leader epochs has none that could have been reused
	return hasLastEpoch && (f.isFromBeforeRecovery(w) || uncommittedMirror())
}

// isFromBeforeRecovery reports whether a recovery has followed the follower's last record. A replica in the ISR does
// not count, because it is known to have the leader's history.
func (f *fetcher) isFromBeforeRecovery(w *followedPartition) bool {
	return metadata.RecoveredSince(w.LeaderEpoch, w.LastEpoch) && !slices.Contains(w.p.State().ISR, f.m.o.NodeID)
}

// compareWithLeader compares the last batch that, by their leader epochs, both logs have in common. If it differs, the
// epochs cannot show where the logs diverge, so the follower sets its whole log aside.
func (f *fetcher) compareWithLeader(w *followedPartition) error {
	id := w.p.ID()
	common, err := f.leader.EpochEnd(f.ctx, id.Topic, id.Partition, w.LeaderEpoch, w.LastEpoch)
	leaderHasLastOffset := err == nil && common.Epoch == w.LastEpoch && common.End >= w.Offset
	if !leaderHasLastOffset {
		w.uncompared = true
		return err // the follower truncates first, and then compares again
	}
	if f.isFromBeforeRecovery(w) {
		emptied, err := f.compareStarts(w)
		if emptied || err != nil {
			return err
		}
	}
	// If that leaves the log without a leader epoch, it has no last batch to compare.
	if err := f.setAsideFilledTail(w); err != nil || w.LastEpoch < 0 {
		return err
	}
	offset := w.Offset - 1
	set, err := f.fetchAt(w, offset, 1)
	if err != nil || len(set) == 0 {
		return ignoreUnavailable(err)
	}
	theirs, err := record.First(set)
	if err != nil {
		return err
	}
	return w.p.asFollower(&w.fetchState, func(log *commitlog.Log, _ *View) error {
		ours, err := batchAt(log, offset, commitlog.ReadLogEnd, nil)
		likeness := logmatch.Compare(containing(ours, offset), containing(theirs, offset), log.Config().Compact)
		// A batch that is missing on either side, for example after compaction, is no reason to set the log aside.
		if likeness != logmatch.Different {
			return ignoreUnavailable(err)
		}
		w.setPosition(0, -1)
		detail := fmt.Sprintf(
			"the leader has another record at offset %d, because leader epochs were reused before a recovery or a restore",
			offset)
		return w.p.truncate(log, discard.Truncation{Fully: true, Reason: discard.Diverged, Detail: detail})
	})
}

// fetchAt returns the leader's batches from an offset on, including the uncommitted ones.
func (f *fetcher) fetchAt(w *followedPartition, offset int64, maxBytes int) ([]byte, error) {
	sent := RequestedPartition{
		PartitionID: w.p.PartitionID(),
		Offset:      offset,
		LogStart:    w.p.logStart(),
		LeaderEpoch: w.LeaderEpoch,
		LastEpoch:   -1,
	}
	return fetchOnce(f.ctx, f.leader, f.self(), sent, maxBytes)
}

// ignoreUnavailable drops the errors which mean that a batch no longer exists to be compared.
func ignoreUnavailable(err error) error {
	if isOneOf(err, commitlog.ErrOffsetOutOfRange, commitlog.ErrOffsetRemote,
		segment.ErrCorrupt, record.ErrCorrupt, errUnreadable) {
		return nil
	}
	return err
}
