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
	// Corrupt bytes at the end of the last segment can get their offsets only now that the log end is known.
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
		// The first batch of an open transaction may be absent if it is lost. With a snapshot from before the log end,
		// the transaction may also have been aborted and compacted since.
		mayBeAbsent := func(offset int64) bool { return state.End < x.end || x.losses.overlap(offset, offset+1) }
		return check(state, mayBeAbsent)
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
		// A corrupt header could hide batches of format v2, so the log is then replayed.
		return old && err == nil, segment.IgnoreCorrupt(err)
	}
	return true, nil
}

// findEmptyBeyondEnd excludes the trailing segments that have no batch and start beyond the log end.
func (s *scanner) findEmptyBeyondEnd() error {
	n := len(s.segments)
	// The first segment always stays. Without a recovery point, the checkpoints may be lost, so their low offsets are
	// no sign of a stray segment.
	for ; n > 1 && s.options.RecoveryPoint > 0; n-- {
		if slices.Max(s.end.offsets[:]) >= s.segments[n-1].base {
			break // the usual case, in which no file is read: a source shows that the log has reached the segment
		}
		hasBatch, err := s.segments[n-1].HasBatch()
		if err != nil {
			return err
		}
		if hasBatch {
			break
		}
		before := s.segments[n-2]
		end, err := before.NextOffset()
		if segment.IgnoreCorrupt(err) != nil {
			return err
		}
		intact := err == nil && before.Size() > 0
		if s.reaches(s.segments[n-1].base, max(end, before.base), intact) {
			break
		}
	}
	s.exclude(n, "it has no batch and starts beyond the log end")
	return nil
}

// findCleanEnd returns the offset after the last valid batch of the last segment, after a clean shutdown. It reads only
// the tail of the file, unless there is a sign that batches are corrupt or missing.
//
// intact means that the file ends with that batch and that nothing suggests that it was longer. endRules then reject
// more of the sources that give a higher log end. An empty file is never intact, because a file that has lost all its
// batches looks the same.
func (s *scanner) findCleanEnd(last *segment.Segment) (end int64, intact bool, err error) {
	end, position, err := last.End()
	endsWithWholeBatch := err == nil && position == last.Size()
	expected, hasExpected := s.expectedCleanEnd(last.BaseOffset())
	if endsWithWholeBatch && hasExpected && end == expected {
		return end, last.Size() > 0, nil // the usual case: the file ends where the shutdown has left it
	}
	if segment.IgnoreCorrupt(err) != nil {
		return 0, false, err // an I/O error; corruption is dealt with below
	}

	// An index entry past the last batch shows that the file was longer, even if it was truncated between two batches.
	// This holds only after a clean shutdown. In a crash, index pages can reach the disk before their records.
	indexedEnd, err := last.IndexedEnd(max(end, last.BaseOffset()), math.MaxInt64)
	s.end.offsets[fromIndex] = indexedEnd
	if err != nil {
		return end, last.Size() > 0, err
	}
	indexShowsMore := indexedEnd != 0
	if endsWithWholeBatch && !hasExpected && !indexShowsMore {
		return end, last.Size() > 0, nil // nothing confirms this end, but nothing contradicts it either
	}

	// Either the file or a source is wrong. The checksums of all batches show whether the file has corrupt bytes.
	end, endsWithValidBatch, err := last.VerifyEnd(math.MaxInt64)
	if err != nil {
		return 0, false, err
	}
	if endsWithValidBatch {
		// Whole batches may still be missing after it.
		indexedPosition, indexedOffset, err := last.LastIndexed()
		indexesEndInFile := indexedPosition < last.Size() && indexedOffset < end
		return end, last.Size() > 0 && indexesEndInFile, err
	}
	s.corruptTail = true
	if hasExpected {
		// No checksum covers a base offset, so that of the last batch may be corrupt and far too high. To keep it from
		// becoming the log end, verify again and accept no batch beyond what the sources show.
		end, _, err = last.VerifyEnd(max(expected, indexedEnd, last.BaseOffset()+1))
	}
	return end, false, err
}

// expectedCleanEnd returns the log end offset that a clean shutdown has recorded, for a log whose last segment starts
// at base. A shutdown records it twice: in the name of a producer snapshot, and as the recovery point. ok is false if
// both are missing or too old.
func (s *scanner) expectedCleanEnd(base int64) (end int64, ok bool) {
	if snapshot := s.end.offsets[fromSnapshot]; snapshot >= base {
		return snapshot, true
	}
	// A recovery point at the base offset may date from the roll, and one of 0 means that there is no entry.
	point := s.recoveryPoint()
	return point, point > base
}

// recoveryPoint returns the offset below which the files can be trusted.
func (f *Findings) recoveryPoint() int64 {
	// A segment whose deletion was interrupted may have lost its indexes, although it had been synced.
	return min(f.options.RecoveryPoint, f.original.halfDeleted())
}
