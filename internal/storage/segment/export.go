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
// they do not match the batches. Corrupt batches are quarantined and reported as a *CorruptError. See Scrub for pace.
func (s *Segment) Export(pace func(bytes int) error) (ExportedIndexes, error) {
	idx, err := s.indexes()
	if err != nil {
		return ExportedIndexes{}, err
	}
	x, err := s.checkComplete(pace)
	if errors.Is(err, ErrCorrupt) && len(s.CorruptRanges()) == 0 {
		_, err = s.Scrub(pace)
		if err == nil && len(s.CorruptRanges()) == 0 {
			x, err = s.rebuildAndCheck(idx, pace)
		}
	}
	if list := s.CorruptRanges(); len(list) > 0 {
		d := list[0]
		err = &CorruptError{Path: s.Path(LogFile), Position: d.Position, Offset: d.First, End: d.End, Err: d.Err}
	}
	if err != nil {
		return ExportedIndexes{}, err
	}
	return x, nil
}

func (s *Segment) rebuildAndCheck(idx *indexes, pace func(int) error) (ExportedIndexes, error) {
	if err := s.rebuild(idx); err != nil {
		return ExportedIndexes{}, err
	}
	return s.checkComplete(pace)
}

// encodeIndexes returns all entries of both indexes. They are in order and within the log, because the indexes are
// rebuilt otherwise.
func (s *Segment) encodeIndexes() (x ExportedIndexes, err error) {
	err = s.withIndexes(func(idx *indexes) (err error) {
		x.Offsets, err = encodeIndex(idx.offsets.Load(), offsetLayout)
		if err == nil {
			x.Times, err = encodeIndex(idx.times.Load(), timeLayout)
		}
		return err
	})
	return x, err
}

// checkComplete is Check without the transaction index, and returns the bytes that it has checked. It also requires the
// time index to end with the largest timestamp, because a reader of a remote segment cannot find that otherwise.
func (s *Segment) checkComplete(pace func(int) error) (ExportedIndexes, error) {
	x, err := s.encodeIndexes()
	if err != nil {
		return x, err
	}
	last := beforeTimes
	if len(x.Times) > 0 {
		last = parseTimeEntry(x.Times[len(x.Times)-timeEntrySize:])
	}
	c := s.newChecker(x)
	if err := c.walk(pace); err != nil {
		return x, err
	}
	if c.max >= 0 && c.max > last.timestamp {
		return x, c.badEntry(TimeIndexFile, int64(last.offset), "the largest timestamp %d is missing", c.max)
	}
	return x, c.leftOver()
}

// EncodeAborted returns the content of a .txnindex file.
func EncodeAborted(list []AbortedTxn) []byte {
	b := slices.Grow([]byte(nil), len(list)*txnEntrySize)
	for _, a := range list {
		b = a.append(b)
	}
	return b
}
