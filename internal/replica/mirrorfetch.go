package replica

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// This file has the steps of a fetcher whose leader is in another cluster. The first fetch after each error starts at
// the log's last record, so that its batch can be compared. A source's log cannot change below its high watermark while
// the connection and the leader epoch last, so later fetches need no check. No step truncates the log, except to follow
// the source's log start or to fetch again what a power loss has taken.

// mirrorStep returns what to do with a response of a source.
func (f *fetchState) mirrorStep(sent RequestedPartition, a *ResponsePartition) followStep {
	switch {
	case f.stepFor(sent.LeaderEpoch, sent.Offset, nil, false) == stepIgnore:
		return stepIgnore // the response belongs to an earlier position or leader epoch
	case isOneOf(a.Err, commitlog.ErrOffsetOutOfRange, segment.ErrCorrupt):
		// Corruption may mean that the source's oldest segments are missing, which restartMirrored finds out.
		return stepRestart
	case a.Err != nil:
		return stepWait
	case f.comparing && len(a.Records) == 0 && a.HighWatermark <= f.Offset:
		// The source may end just before the log's last record. That fetch gets no error, and would wait forever.
		return stepRestart
	}
	return stepAppend
}

// doMirrored is fetcher.do for a source.
func (f *fetcher) doMirrored(s *step) {
	w := s.w
	var err error
	switch s.kind {
	case stepStart:
		err = f.startMirrored(w)
	case stepAppend:
		// The fetcher's contact with the source continues during a slow step, and must not make the partition look
		// current.
		f.report(w, func(m *MirrorStatus) {
			// A deposed leader cannot advance its high watermark, so the broker still led at the previous contact.
			if m.Verified && s.response.HighWatermark > m.SourceEnd {
				m.Confirmed = m.Contact
			}
			m.SourceEnd = max(m.SourceEnd, s.response.HighWatermark)
		})
		err = f.appendMirrored(w, &s.response, s.sent)
	case stepRestart:
		f.report(w, func(m *MirrorStatus) { m.Verified = false })
		err = f.restartMirrored(w, cmp.Or(s.response.Err, commitlog.ErrOffsetOutOfRange))
	case stepWait:
		err = s.response.Err
	}
	switch {
	case err != nil:
		f.mirrorFailed(w, err)
	case s.kind == stepAppend && !w.comparing:
		// Only an append after the comparison resets the backoff. After any other step, the next one may still fail.
		f.recordResult(w, nil)
	}
}

// mirrorFailed reports the error of a step or a sync, and stops or resets the partition.
func (f *fetcher) mirrorFailed(w *followedPartition, err error) {
	switch failure, failed := errors.AsType[*MirrorFailure](err); {
	case errors.Is(err, errNotFollowing):
		w.fail()
	case failed:
		w.fail()
		f.report(w, func(m *MirrorStatus) {
			m.Verified = false
			m.Err = nil
			m.Failure = w.p.withCause(failure)
		})
		f.source.Changed()
	default:
		f.report(w, func(m *MirrorStatus) {
			m.Verified = false
			m.Err = err
		})
		f.source.Changed()
		f.recordResult(w, err)
	}
}

// report changes the status of a partition, unless it has left this fetcher.
func (f *fetcher) report(w *followedPartition, change func(*MirrorStatus)) {
	c := w.p.mirror.Load()
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if w.assignment == w.p.assignment.Load() {
		c.mu.fetcher = f
		change(&c.mu.MirrorStatus)
	}
}

// reachedSource records a response to the request that was sent at the given time.
func (f *fetcher) reachedSource(sent int64, withheld bool) {
	c := &sourceContact{sent: sent, complete: sent}
	if withheld { // a response that a quota has emptied does not show that the copy is current
		c.complete = f.contact.Load().complete
	}
	f.contact.Store(c)
}

// lostSource makes each partition compare its last batch again, because the next connection may reach another log.
func (f *fetcher) lostSource(err error, canceled bool) {
	if !canceled { // a canceled fetch is no fault of the source
		last := f.contact.Load()
		f.contact.Store(&sourceContact{sent: last.sent, complete: last.complete, err: err})
		f.source.Changed()
	}
	for _, w := range f.followed {
		w.pace.stale = true
		if !w.pace.busy { // otherwise its step owns the state, and settle resets it
			f.resetStale(w)
		}
	}
}

// resetStale resets a partition whose connection has failed since it was verified.
func (f *fetcher) resetStale(w *followedPartition) {
	skipsComparison := w.phase == phaseFetching && !w.comparing // in any other state, the comparison is still to come
	if w.pace.stale && skipsComparison {
		w.reset(0)
		f.report(w, func(s *MirrorStatus) { s.Verified = false })
	}
	w.pace.stale = false
}

// asMirror calls f if the partition is still to be fetched in the given assignment. Its state does not change until f
// returns.
func (p *Partition) asMirror(in *fetchState, f func(*commitlog.Log, *PartitionState, *MirrorOrder) error) error {
	p.follows.Lock()
	defer p.follows.Unlock()
	log, s, err := p.hosted()
	order := p.mirrorOrder(s)
	switch {
	case order == nil || p.assignment.Load() != in.assignment:
		// The step was queued before the copying stopped, or before the partition got another fetcher or source epoch.
		return errNotFollowing
	case err != nil:
		return err
	}
	return f(log, s, order)
}

func (f *fetcher) startMirrored(w *followedPartition) error {
	return w.p.asMirror(&w.fetchState, func(log *commitlog.Log, s *PartitionState, order *MirrorOrder) error {
		f.report(w, func(*MirrorStatus) {}) // records the fetcher, whose contact with the source MirrorStatus reads
		// A failed partition waits for an operator, also if it gets another fetcher.
		if w.p.MirrorStatus().Failure != nil {
			return errNotFollowing
		}
		if err := w.p.cutLeaderAtHole(s); err != nil { // in case that failed at the election
			return err
		}
		// The source supplies the offsets that a power loss has taken.
		if err := log.ForgetGaps(); err != nil {
			return err
		}
		o := log.Offsets()
		w.phase = phaseFetching
		w.comparing = o.End > o.LogStart // an empty log has no batch to compare
		w.setPosition(o.End, -1)
		if w.comparing {
			w.Offset-- // so that the source returns the log's last batch
		}
		// After a failback, it is unknown when the log last caught up. The check for missed tombstones then starts from
		// the time of the last batch.
		if w.comparing && w.p.caughtUp(order, o.End) == 0 {
			written := lastWritten(log)
			f.report(w, func(s *MirrorStatus) { s.CaughtUp = max(s.CaughtUp, written) })
		}
		return nil
	})
}

// caughtUp returns when a log with the given end last had all of the source's records or none, or 0.
func (p *Partition) caughtUp(order *MirrorOrder, end int64) int64 {
	return max(p.MirrorStatus().CaughtUp, p.topic.mirror.Load().CaughtUpTime(order.CaughtUp, end))
}

// lastWritten returns the timestamp of a log's last batch, or the earliest time if it has none. If the log is a prefix
// of the source's, all further records of the source are newer.
func lastWritten(log *commitlog.Log) int64 {
	last, _ := batchAt(log, log.Offsets().End-1, commitlog.ReadLogEnd, nil) // nil after an error
	if last == nil {
		return 1
	}
	// A batch may have no timestamp or one in the future, and 0 means "unknown" to the callers.
	return min(max(last.MaxTimestamp(), 1), time.Now().UnixMilli())
}

func diverged(format string, args ...any) error {
	return &MirrorFailure{Reason: fmt.Sprintf(format, args...)}
}

// withCause adds the probable cause to the failure of a log that differs from the source's.
func (p *Partition) withCause(f *MirrorFailure) *MirrorFailure {
	switch t := p.topic.mirror.Load(); {
	case f.CopyAgain:
		return f
	case t != nil && t.Adopted:
		const cause = ", so this cluster has records from before the failback that the source lacks, or the source was truncated or restored"
		return &MirrorFailure{Reason: f.Reason + cause}
	}
	return &MirrorFailure{Reason: f.Reason + ", so the source was truncated or restored"}
}

func incomplete(format string, args ...any) error {
	return &MirrorFailure{Reason: fmt.Sprintf(format, args...), CopyAgain: true}
}

// appendMirrored appends the batches of a response, whose request was sent at the given time.
func (f *fetcher) appendMirrored(w *followedPartition, a *ResponsePartition, sent int64) (err error) {
	records := a.Records
	if w.comparing || w.overlapsLog(records) {
		records, err = f.compareLast(w, records)
	}
	// Nothing may be appended until the log is known to be a prefix of the source's. If the response lacked the batch
	// to compare, the next one is tried.
	if err != nil || w.comparing {
		return err
	}
	caughtUp, err := f.lastComplete(w, a.LogStart)
	if err == nil {
		records, err = f.prepareGaps(w, records, caughtUp, a.HighWatermark)
	}
	if err != nil {
		return err
	}
	return w.p.asMirror(&w.fetchState, func(log *commitlog.Log, s *PartitionState, _ *MirrorOrder) error {
		if err := w.p.bridgeSkipped(log, s, skippedEnd(w.Offset, records, a.HighWatermark)); err != nil {
			return err
		}
		before := log.Offsets()
		lastTimestamp := stampEpochs(records, log.LastRecordEpoch())
		// The partition's own leader epoch must stay far above the copied ones, because clients stall or skip records
		// if an epoch decreases.
		err := w.p.appendFetched(log, records, s.LeaderEpoch-metadata.EpochMarginMin, log.AppendMirrored)
		after := log.Offsets()
		if after.End != before.End { // also after an error, which may follow some appended batches
			w.Offset = after.End
			w.p.publishMirrored(log, s, int(after.End-max(before.End, after.LogStart)), len(records))
		}
		if errors.Is(err, errLaterEpoch) {
			err = errAwaitsEpoch
		}
		f.report(w, func(m *MirrorStatus) {
			m.Verified = err == nil
			m.Err = nil
			m.CaughtUp = max(m.CaughtUp, caughtUp)
			m.SourceStart = a.LogStart
			m.SourceEnd = max(a.HighWatermark, after.End)
			m.Contact = sent
			m.SourceEpoch = w.LeaderEpoch
			if wasEmpty := before.LogStart == before.End; wasEmpty {
				m.FirstStart = a.LogStart
			}
			if lastTimestamp > 0 {
				m.LastTimestamp = lastTimestamp
			}
		})
		return err
	})
}

// lastComplete returns the new MirrorStatus.CaughtUp, or an error if the source cannot continue an empty log.
func (f *fetcher) lastComplete(w *followedPartition, sourceStart int64) (caughtUp int64, _ error) {
	log, s, err := w.p.hosted()
	order := w.p.mirrorOrder(s)
	now := time.Now().UnixMilli()
	if err != nil || order == nil {
		return 0, cmp.Or(err, errNotFollowing)
	}
	o := log.Offsets()
	if o.LogStart == o.End {
		switch {
		case sourceStart >= o.End || !w.p.isUnproven(order):
			// An empty log has no record whose tombstone it could miss. It may continue if the source has no records
			// below its end, or if it is known to have the source's history.
			return now, nil
		case sourceStart < 0:
			return 0, ErrOffsetNotAvailable // the source has not told its log start offset
		}
		return 0, errUnproven // the source may have other records below the log end
	}
	return w.p.caughtUp(order, o.End), nil
}

// prepareGaps returns the batches to append. If tombstones or markers between them may have expired since the time
// caughtUp, it requires a repair for the tombstones, and replaces the markers.
func (f *fetcher) prepareGaps(w *followedPartition, records []byte, caughtUp, sourceEnd int64) ([]byte, error) {
	end, found := gapsEnd(records, w.Offset)
	if !found {
		return records, nil
	}
	f.report(w, func(m *MirrorStatus) { m.compactedAt = sourceEnd })
	log, err := w.p.Log()
	// An empty log has no record or transaction that a missed tombstone or marker could concern.
	if err != nil || log.Offsets().LogStart == log.Offsets().End {
		return records, err
	}
	kept, err := f.source.TombstonesKept(w.p)
	now := time.Now().UnixMilli()
	// What the copy lacks was written after caughtUp, and the source keeps each tombstone and marker for the time kept.
	if late := now-caughtUp > kept.Milliseconds(); err != nil || !late {
		return records, err
	}
	// This is stored before the append, because the gaps are not examined again after a crash.
	if err := f.source.RequireRepair(w.p, end, sourceEnd); err != nil {
		return nil, err
	}
	return f.replaceLostMarkers(w, log, records)
}

// isUnproven reports whether a failback has taken over the log, and nothing has shown yet that it is a prefix of the
// source's.
func (p *Partition) isUnproven(order *MirrorOrder) bool {
	t := p.topic.mirror.Load()
	adopted := t != nil && t.Adopted
	neverCaughtUp := order != nil && order.CaughtUp.Time == 0
	// Contact is set by the first response that has passed the comparison. The stored time covers earlier leaders.
	return adopted && neverCaughtUp && p.MirrorStatus().Contact == 0
}

var errUnproven = incomplete(
	"this log is from before the failback, and the source's has no record in common with it by which to compare them")

var errAwaitsEpoch = errors.New("waiting for the controller to raise the leader epoch above the source's")

// gapsEnd returns the end of the last batch in or before which compaction has removed offsets from next on. In the old
// message formats, it notices only the gaps between batches.
func gapsEnd(set []byte, next int64) (end int64, found bool) {
	for b, err := range record.Batches(set) {
		if err != nil {
			break
		}
		followsGap := firstOffset(b) > next
		lacksRecords := b.Magic() >= 2 && b.Count() <= b.LastOffsetDelta() // a complete batch has LastOffsetDelta+1
		if followsGap || lacksRecords {
			end = b.NextOffset()
			found = true
		}
		next = b.NextOffset()
	}
	return end, found
}

// stampEpochs gives each batch whose leader epoch is missing or has decreased the previous epoch. It returns the
// timestamp of the last batch.
func stampEpochs(set []byte, previous int32) (lastTimestamp int64) {
	previous = max(previous, 0)
	for b, err := range record.Batches(set) {
		if err != nil {
			break
		}
		if b.Magic() >= 2 && b.LeaderEpoch() < previous { // the old formats have no field for it
			b.SetLeaderEpoch(previous)
		}
		previous = max(previous, b.LeaderEpoch())
		lastTimestamp = b.MaxTimestamp()
	}
	return lastTimestamp
}

// publishMirrored does for a change of the leader's log what Append does for a client's records. The caller must hold
// p.follows.
func (p *Partition) publishMirrored(log *commitlog.Log, s *PartitionState, offsets, bytes int) {
	p.Stats().Add(MessagesIn, offsets)
	p.Stats().Add(BytesIn, bytes)
	p.mu.RLock()
	p.advance(log, s)
	p.mu.RUnlock()
	p.wakeProduces()
}

// restartMirrored handles a source that does not have the fetch offset. cause is the error of the fetch. Corruption is
// skipped only if it is below the source's earliest offset, which means that the source's oldest segments are missing.
func (f *fetcher) restartMirrored(w *followedPartition, cause error) error {
	id := w.p.ID()
	log, err := w.p.Log()
	if err != nil {
		return err
	}
	start, end, err := f.leader.LogOffsets(f.ctx, id.Topic, id.Partition, w.LeaderEpoch)
	lost := errors.Is(cause, segment.ErrCorrupt)
	switch ours := log.Offsets().End; {
	case err != nil:
		return err
	case lost && start <= w.Offset:
		return cause // the corruption is within the source's log, where it may still be repaired
	case start < 0 || end < start:
		// The source has not reported a usable range. The error makes the fetcher try again.
		return commitlog.ErrOffsetOutOfRange
	case end < ours:
		return diverged("the source ends at offset %d, and this copy at %d", end, ours)
	case start >= ours && log.Offsets().LogStart < ours && w.p.isUnproven(w.p.mirrorOrder(w.p.State())):
		// The log has records from before a failback, and the source has none of their offsets. Continuing could join
		// two histories.
		return errUnproven
	case start > ours:
		return f.skipDeleted(w, log, start, lost)
	case start < ours:
		return commitlog.ErrOffsetOutOfRange // the source has changed meanwhile, and has the fetch offset now
	case !w.comparing:
		return commitlog.ErrOffsetOutOfRange // likewise, because the fetch was at the log end, where the source starts
	}
	// The source starts exactly at the log end. No offset is missed, but only the leader epochs are left to compare.
	if err := f.compareEpochs(w, log); err != nil {
		return err
	}
	w.comparing = false
	w.Offset = start
	return nil
}
