package recovery

import (
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// scanAfterCleanShutdown trusts the segments, and reads only what it needs to find the log end and the producer state.
func (s *scanner) scanAfterCleanShutdown() (x extent, err error) {
	if err := s.findEmptyBeyondEnd(); err != nil {
		return x, err
	}
	s.enableQuarantine(len(s.segments))
	last := s.segments[len(s.segments)-1]
	found, intact, err := s.findCleanEnd(last.Segment)
	if err != nil {
		return x, err
	}
	if err := s.checkLastEpoch(found); err != nil || s.retry {
		return x, err
	}
	x = s.endAt(found, intact)
	last.EnableQuarantine(x.end)
	oldest := s.segments[0].base
	old, err := s.predatesProducers(s.segments[:x.kept])
	if err != nil {
		return x, err
	}
	if old {
		// An empty snapshot saves later replays from reading the whole log.
		s.producers = producer.NewState(last.base)
		if last.base > oldest {
			s.rebuildSnapshot(nil)
		}
		s.producers.End = x.end
		return x, nil
	}
	newest := s.trusted.Latest()
	s.dropSnapshots(func(offset int64) bool { return s.isStraySnapshot(offset, newest, x.end) }, snapshotStray)
	segments := handles(s.segments[:x.kept])
	v := producer.Verifier{Segments: segments, Snapshots: &s.trusted, LogStart: x.logStart, Cutoff: s.options.Cutoff}
	check := v.CheckWithTail
	if x.kept < len(s.segments) {
		check = v.Check // the tail is in the file that is renamed
	}
	err = s.verifySnapshots(oldest, x.end, func(state *producer.State) (*producer.Mismatch, error) {
		return check(state, func(offset int64) bool { return state.End < x.end || x.losses.overlap(offset, offset+1) })
	})
	if err != nil {
		return x, err
	}
	return x, s.replayProducers(segments, oldest, x.end)
}

// predatesProducers reports whether the log has no snapshots and is empty or ends in message format v0 or v1, which
// have no producer IDs. Every broker that writes v2 also writes a snapshot at shutdown. If a log in that format has
// none, they were deleted, and only a replay of all batches finds the open transactions.
func (s *scanner) predatesProducers(segments []*segmentInfo) (old bool, err error) {
	if len(s.dir.snapshots) > 0 {
		return false, nil
	}
	for _, last := range slices.Backward(segments) {
		if last.Size() == 0 {
			continue
		}
		err := last.Headers(0, last.Size(), func(h segment.Header) bool {
			old = h.Magic < 2
			return old
		})
		return old && err == nil, segment.IgnoreCorrupt(err)
	}
	return true, nil
}

// findEmptyBeyondEnd excludes the trailing segments that have no batch and start beyond the log end.
func (s *scanner) findEmptyBeyondEnd() error {
	n := len(s.segments)
	for ; n > 1 && s.options.RecoveryPoint > 0 && slices.Max(s.end.offsets[:]) < s.segments[n-1].base; n-- {
		if ok, err := s.segments[n-1].HasBatch(); ok || err != nil {
			return err
		}
		before := s.segments[n-2]
		end, err := before.NextOffset()
		if segment.IgnoreCorrupt(err) != nil {
			return err
		}
		if s.reaches(s.segments[n-1].base, max(end, before.base), err == nil && before.Size() > 0) {
			break
		}
	}
	s.exclude(n, "it has no batch and starts beyond the log end")
	return nil
}

// findCleanEnd returns the offset after the last valid batch of the last segment, and whether the file is intact.
// It expects the end at the newest snapshot, or else at the recovery point. If the file ends there with a whole batch,
// only its tail is read. Otherwise the indexes become a source of the log end and the whole segment is verified.
//
// The indexes are no source after a crash: their pages can reach the disk before those of the .log file, and
// unflushed records were never promised to be durable.
func (s *scanner) findCleanEnd(last *segment.Segment) (end int64, intact bool, err error) {
	end, position, err := last.End()
	expected, known := s.end.offsets[fromSnapshot], true
	if expected < last.BaseOffset() {
		expected, known = s.recoveryPoint(), s.recoveryPoint() > last.BaseOffset()
	}
	whole := err == nil && position == last.Size()
	if whole && known && end == expected {
		return end, last.Size() > 0, nil
	}
	if segment.IgnoreCorrupt(err) != nil {
		return 0, false, err
	}
	indexed, err := last.IndexedEnd(max(end, last.BaseOffset()), math.MaxInt64)
	s.end.offsets[fromIndex] = indexed
	uncontradicted := whole && !known && indexed == 0
	if err != nil || uncontradicted {
		return end, last.Size() > 0, err
	}
	if end, intact, err = last.VerifyEnd(math.MaxInt64); err != nil {
		return 0, false, err
	}
	if intact {
		position, offset, err := last.LastIndexed()
		return end, last.Size() > 0 && position < last.Size() && offset < end, err
	}
	s.corruptTail = true
	if known { // the base offset of the last batch may be corrupt, and far too high
		end, _, err = last.VerifyEnd(max(expected, indexed, last.BaseOffset()+1))
	}
	return end, false, err
}

// recoveryPoint returns the offset below which the files can be trusted.
func (f *Findings) recoveryPoint() int64 {
	return min(f.options.RecoveryPoint, f.original.halfDeleted())
}
