package segment

import (
	"errors"
	"slices"
)

// ErrEndLost means that batches are missing at the end of a segment.
var ErrEndLost = errors.New("batches are missing at the end of the segment")

// LostEnd returns the range of offsets that are missing at the end of a segment with quarantine on. A gap before the
// next segment counts as a loss only if an index points into it (see IndexedEnd), because compaction also leaves gaps.
// ok is false if nothing is lost or the end is already quarantined.
func (s *Segment) LostEnd() (d Damage, ok bool, err error) {
	g := s.health.scope.Load()
	list := s.CorruptRanges()
	endQuarantined := len(list) > 0 && list[len(list)-1].end() >= s.Size()
	if g == nil || endQuarantined {
		return Damage{}, false, nil
	}
	next, err := s.NextOffset()
	if err == nil && next < g.bound {
		ok, err = s.indexedPastEnd(next, g.bound)
	}
	if errors.Is(err, ErrCorrupt) {
		return Damage{}, false, nil // reads of that range report the corruption
	}
	return Damage{Position: s.Size(), First: next, End: g.bound, Err: ErrEndLost}, ok, err
}

// indexedPastEnd reports whether any of the three indexes has an entry for an offset in [next, bound).
func (s *Segment) indexedPastEnd(next, bound int64) (bool, error) {
	list, _, err := s.StoredAborted()
	if err != nil {
		return false, err
	}
	if slices.ContainsFunc(list, func(a AbortedTxn) bool { return a.LastOffset >= next && a.LastOffset < bound }) {
		return true, nil
	}
	end, err := s.IndexedEnd(next, bound)
	return end > 0, err
}

// quarantineLostEnd quarantines the offsets after the last batch if the offset index or time index shows that batches
// are missing there, and reports whether it did. from is a lower limit for the segment's end offset, and nextOffset
// returns the exact one. The caller must then keep the index files unchanged, so that the loss is detected again after
// a restart.
func (s *Segment) quarantineLostEnd(from int64, nextOffset func() (int64, error)) (found bool, err error) {
	g := s.health.scope.Load()
	if g == nil || from >= g.bound {
		return false, nil
	}
	w, err := s.readIndexedEndsFrom(from)
	if err != nil || !w.reaches(from) {
		return false, err
	}
	next, err := nextOffset()
	if errors.Is(err, ErrCorrupt) {
		return false, nil // reads of that range report the corruption
	}
	if err != nil || next >= g.bound {
		return false, err
	}
	end, err := s.IndexedEndFrom(w, next, g.bound)
	if end > 0 {
		s.AddLoss(next, g.bound, ErrEndLost)
	}
	return end > 0, err
}

// errorPastEnd returns the error for an offset after the last batch: a *CorruptError if it was lost, or ErrNotFound.
func (s *Segment) errorPastEnd(offset int64) error {
	err := s.health.lossAt(&s.files, offset)
	if g := s.health.scope.Load(); err != ErrNotFound || g == nil || offset >= g.bound {
		return err
	}
	idx, err := s.indexes()
	if err != nil {
		return err
	}
	if s.base+int64(idx.lastTime().offset) < offset {
		return ErrNotFound // loadLocked has already checked the offset index
	}
	if _, err := s.quarantineLostEnd(s.base, s.NextOffset); err != nil {
		return err
	}
	return s.health.lossAt(&s.files, offset)
}
