package segment

import (
	"errors"
	"slices"
)

// ExportedIndexes are the contents that the index files of a sealed segment should have.
type ExportedIndexes struct {
	Offsets, Times []byte
}

// Export verifies every batch of a sealed segment and returns its offset index and time index. It rebuilds them if
// they do not match the batches. Corrupt batches are quarantined and reported as a *CorruptError.
func (s *Segment) Export() (ExportedIndexes, error) {
	idx, err := s.indexes()
	if err != nil {
		return ExportedIndexes{}, err
	}
	if err = s.checkComplete(); errors.Is(err, ErrCorrupt) && len(s.CorruptRanges()) == 0 {
		if _, err = s.Scrub(nil); err == nil && len(s.CorruptRanges()) == 0 {
			err = s.rebuildAndCheck(idx)
		}
	}
	if list := s.CorruptRanges(); len(list) > 0 {
		d := list[0]
		err = &CorruptError{Path: s.Path(LogFile), Position: d.Position, Offset: d.First, End: d.End, Err: d.Err}
	}
	if err == nil {
		idx, err = s.indexes()
	}
	if err != nil {
		return ExportedIndexes{}, err
	}
	return ExportedIndexes{encodeEntries(idx.offsets.Load().view()), encodeEntries(idx.times.Load().view())}, nil
}

func (s *Segment) rebuildAndCheck(idx *indexes) error {
	if err := s.rebuild(idx); err != nil {
		return err
	}
	return s.checkComplete()
}

// checkComplete is Check without the transaction index. It also requires the time index to end with the largest
// timestamp, because a reader of a remote segment cannot find that otherwise.
func (s *Segment) checkComplete() error {
	c, err := s.newChecker()
	if err != nil {
		return err
	}
	last := beforeTimes
	if n := len(c.times); n > 0 {
		last = c.times[n-1]
	}
	if err := c.walk(); err != nil {
		return err
	}
	if c.max >= 0 && c.max > last.timestamp {
		return c.badEntry(TimeIndexFile, int64(last.offset), "the largest timestamp %d is missing", c.max)
	}
	return c.leftOver()
}

// EncodeAborted returns the content of a .txnindex file.
func EncodeAborted(list []AbortedTxn) []byte {
	b := slices.Grow([]byte(nil), len(list)*txnEntrySize)
	for _, a := range list {
		b = a.append(b)
	}
	return b
}

func encodeEntries[E entry[E]](entries []E) (b []byte) {
	for _, e := range entries {
		b = e.append(b)
	}
	return b
}
