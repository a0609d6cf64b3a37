package replica

import (
	"errors"
	"fmt"
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/discard"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// errNotFollowing aborts a fetcher's step because the partition has a new leader epoch, has become the leader, or was
// removed.
var errNotFollowing = errors.New("replica is no longer a follower in this leader epoch")

// errLaterEpoch is normal just after an election. If it persists, the metadata has gone back.
var errLaterEpoch = errors.New("the leader's log is newer than the metadata (see gregor cluster recover)")

// asFollower calls f if the partition is a follower in the given leader epoch and assignment. Neither that role nor the
// log changes until f returns.
func (p *Partition) asFollower(in *fetchState, f func(log *commitlog.Log, v *View) error) error {
	p.follows.Lock()
	defer p.follows.Unlock()
	log, s, err := p.hosted()
	followsInEpoch := !s.Removed && !s.Leading && s.LeaderEpoch == in.LeaderEpoch
	switch {
	case !followsInEpoch:
		// The step is based on a response of a former leader. It could truncate a log that is now the leader's.
		return errNotFollowing
	case p.assignment.Load() != in.assignment:
		// The partition has left the step's fetcher, and another fetcher may be writing to the log in the same epoch.
		return errNotFollowing
	case err != nil:
		return err
	}
	v := p.fullView(log, log.Offsets())
	return f(log, &v)
}

// startFollowing prepares the log and sets f to the position at which fetching starts in f's leader epoch.
func (p *Partition) startFollowing(f *fetchState) error {
	return p.asFollower(f, func(log *commitlog.Log, v *View) error {
		if err := p.prepareLog(log, f, v); err != nil {
			return err
		}
		if err := p.checkRoomToCopy(); err != nil {
			return err
		}
		w := p.fullView(log, log.Offsets()) // prepareLog may have truncated the log
		next := newFetchState(f.LeaderEpoch, log.LatestEpoch(), &w)
		next.assignment = f.assignment
		*f = next
		return nil
	})
}

// truncateToHighWatermark truncates a log without leader epochs, of which only the committed part is known to match the
// leader's.
func (p *Partition) truncateToHighWatermark(f *fetchState) error {
	return p.asFollower(f, func(log *commitlog.Log, v *View) error {
		if err := p.truncateTail(log, v.HW, v, false); err != nil {
			return err
		}
		f.phase = phaseFetching
		f.setPosition(v.HW, log.LatestEpoch())
		return nil
	})
}

// truncateDiverging removes the records that the leader does not have. leader is the diverging epoch from its fetch
// response. superseded is the result of wasSuperseded, and concerns the offsets from leader.End on.
func (p *Partition) truncateDiverging(f *fetchState, leader EpochEnd, leaderStart int64, superseded bool) error {
	return p.asFollower(f, func(log *commitlog.Log, v *View) error {
		var ours EpochEnd
		ours.Epoch, ours.End = log.EpochEndOffset(leader.Epoch)
		t := TruncationFor(leader, ours, v)
		t.Offset = max(t.Offset, v.LogStart) // the records before it are already deleted
		if t.Offset <= leaderStart {
			// The leader has none of the records that would remain, so the epochs have not verified them.
			if done, err := p.setAsideUnverified(log, f, leaderStart, v); done {
				return err
			}
		}
		// superseded says nothing about the records below leader.End, which may have been committed.
		allSuperseded := superseded && t.Offset >= leader.End
		if err := p.truncateTail(log, t.Offset, v, allSuperseded); err != nil {
			return err
		}
		f.setPosition(log.Offsets().End, log.LatestEpoch())
		return nil
	})
}

// restart resets the fetch offset after OFFSET_OUT_OF_RANGE. The leader's log has the offsets [start, end).
func (p *Partition) restart(f *fetchState, start, end int64) error {
	return p.asFollower(f, func(log *commitlog.Log, v *View) error {
		r := RestartFor(start, end, v)
		var err error
		switch {
		case r.TruncateFully:
			// The leader's log start offset alone does not show that it ever had these records.
			if done, err := p.setAsideUnverified(log, f, start, v); done {
				return err
			}
			err = p.truncate(log, discard.Truncation{Offset: r.Offset, Fully: true, Reason: discard.Retention})
		case r.Truncate:
			p.topic.manager.o.Logger.Warn("truncating the follower's log because the leader's log is shorter",
				"partition", p.ID(),
				"leader log end", end,
				"log end", v.End)
			err = p.truncateTail(log, r.Offset, v, false)
		}
		if err == nil {
			f.setPosition(log.Offsets().End, log.LatestEpoch())
		}
		return err
	})
}

// applyResponse appends the records of a fetch response, and adopts the leader's high watermark and log start offset.
func (p *Partition) applyResponse(f *fetchState, a *ResponsePartition) error {
	return p.asFollower(f, func(log *commitlog.Log, v *View) error {
		if f.Offset != v.End {
			// The log has changed since the request, so the leader has checked another log end for divergence.
			return fmt.Errorf("%w: fetch offset %d differs from log end offset %d", errNotFollowing, f.Offset, v.End)
		}
		if !f.responded {
			f.responded = true
			f.firstLeaderStart = a.LogStart // for keepsFront
		}
		// Adopting such a log start offset would delete all records, although the leader has none left to compare them
		// with. While the retention has gone back, keepsFront keeps them in the log instead.
		if a.LogStart >= v.End && !p.retentionWentBack() {
			if done, err := p.setAsideUnverified(log, f, a.LogStart, v); done {
				return err
			}
		}
		if done, err := p.setAsideGivenUp(log, f, a.Records, v); done {
			return err
		}
		err := log.ForgetGaps() // the leader supplies the offsets that a power loss has taken from the tail
		if err == nil {
			err = recordSkipped(log, a, f.LeaderEpoch)
		}
		if err == nil && p.topic.promotion.Load() > 0 {
			err = p.forgetCopiedProducers(log, lastEpoch(a.Records))
		}
		if err == nil {
			err = p.appendFetched(log, a.Records, f.LeaderEpoch, p.followerAppender(log, a.HighWatermark))
		}
		if err == nil && a.CorruptEnd > 0 {
			// If a power loss tore the batch after the skipped offsets, it would count as a lost record in elections.
			// See maybeAppendAfterGap.
			err = log.Flush()
		}
		// The offsets are updated also after an error, because some batches may have been appended. The high watermark
		// comes first, because the log start offset cannot pass it.
		o := log.Offsets()
		w := p.fullView(log, o)
		log.IncrementHighWatermark(FollowerHighWatermark(a.HighWatermark, &w))
		w.HW = log.Offsets().HighWatermark
		start := FollowerLogStart(a.LogStart, &w)
		// A full disk does not stop the deletion, because the deletion is what frees space.
		_, full := errors.AsType[*commitlog.DiskFullError](err)
		mayDelete := err == nil || full
		if mayDelete && start > w.LogStart && !p.keepsFront(f, a.LogStart) {
			err = errors.Join(err, log.IncrementLogStart(start))
		}
		// Retry a failed write. Fetches report only a stored log start offset, and DeleteRecords waits for that.
		if mayDelete && a.LogStart > log.ConfirmedLogStart() {
			err = errors.Join(err, log.ConfirmLogStart()) // an error makes the fetcher try again
		}
		f.setPosition(o.End, log.LatestEpoch())
		return err
	})
}

// recordSkipped records the lost offsets that the leader has skipped before the first batch of a response. Otherwise
// this log would pass for complete, in elections and with consumers.
func recordSkipped(log *commitlog.Log, a *ResponsePartition, leaderEpoch int32) error {
	if a.CorruptEnd == 0 {
		return nil
	}
	b, err := record.First(a.Records)
	if err != nil || b.LeaderEpoch() > leaderEpoch {
		return nil // nothing will be appended
	}
	return log.SkipLost(min(a.CorruptEnd, b.BaseOffset()), leaderEpoch)
}

// An appender is commitlog.Log.AppendAsFollower or AppendMirrored.
type appender func(set []byte, maxEpoch int32) (commitlog.AppendInfo, error)

// appendFetched appends fetched batches unchanged, at most one segment's worth at a time. It stops at a partial batch,
// and at the first batch whose leader epoch is above maxEpoch, for a follower that of the fetch (KAFKA-18723).
func (p *Partition) appendFetched(log *commitlog.Log, records []byte, maxEpoch int32, appendTo appender) error {
	if b, err := record.First(records); err == nil && b.LeaderEpoch() > maxEpoch {
		// Without an error, the fetcher would request the same batch again at once, without a backoff.
		return fmt.Errorf("%w: offset %d has leader epoch %d", errLaterEpoch, b.BaseOffset(), b.LeaderEpoch())
	}
	maxBytes := log.Config().SegmentBytes
	for {
		n, err := wholeBatches(records, maxBytes, maxEpoch)
		if err != nil || n == 0 {
			return err
		}
		if err := p.appendSet(log, records[:n], maxEpoch, appendTo); err != nil {
			return err
		}
		records = records[n:]
	}
}

// followerAppender returns the appender for a response with the leader's high watermark.
func (p *Partition) followerAppender(log *commitlog.Log, highWatermark int64) appender {
	committed := highWatermark
	if p.topic.mirror.Load().ReadOnly() { // all batches were committed in another cluster
		committed = math.MaxInt64
	}
	return func(set []byte, maxEpoch int32) (commitlog.AppendInfo, error) {
		return log.AppendCopies(set, maxEpoch, committed)
	}
}

// wholeBatches returns the size of the longest prefix of set that consists of whole batches, has no leader epoch above
// maxEpoch, and fits in maxBytes. The first batch may exceed maxBytes.
func wholeBatches(set []byte, maxBytes int, maxEpoch int32) (size int, err error) {
	for size < len(set) {
		b, err := record.First(set[size:])
		switch {
		case errors.Is(err, record.ErrShort):
			return size, nil // the size limit of a response can end it inside a batch
		case err != nil && size == 0:
			return 0, err
		case err != nil:
			return size, nil // the batches before it are usable, and the next call returns the error
		case b.LeaderEpoch() > maxEpoch:
			// The leader may have truncated its log in that epoch, after it checked the fetch (KAFKA-18723).
			return size, nil
		case size > 0 && size+b.Size() > maxBytes:
			return size, nil
		}
		size += b.Size()
	}
	return size, nil
}

// appendSet appends one record set. The leader's log start offset can lie inside a batch, so an empty log that starts
// inside the set is reset to the set's first offset.
func (p *Partition) appendSet(log *commitlog.Log, set []byte, maxEpoch int32, appendTo appender) error {
	_, err := appendTo(set, maxEpoch)
	unexpected, ok := errors.AsType[*commitlog.UnexpectedOffsetError](err)
	if !ok {
		return err
	}
	o := log.Offsets()
	empty := o.LogStart == o.End // otherwise the reset would destroy records
	startsInsideSet := unexpected.FirstOffset < o.End && o.End <= unexpected.LastOffset
	if !empty || !startsInsideSet {
		return err
	}
	reset := discard.Truncation{Offset: unexpected.FirstOffset, Fully: true, Reason: discard.Retention}
	if err := p.truncate(log, reset); err != nil {
		return err
	}
	_, err = appendTo(set, maxEpoch)
	return err
}
