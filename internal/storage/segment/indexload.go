package segment

import (
	"errors"
	"io"
	"io/fs"
	"os"
)

// endEntries is the number of entries at the end of an index file that are read and checked when it is opened.
const endEntries = 256

// loadLocked returns the indexes, and reads the ends of their files if they are not in memory. The error is errBadIndex
// if they must be rebuilt.
func (s *Segment) loadLocked() (*indexes, error) {
	idx := s.idx.Load()
	if idx != nil {
		return idx, nil
	}
	idx = newIndexes(false)
	idx.generation = s.index.generation
	if err := openIndex(&idx.offsets, s, offsetLayout); err != nil {
		return nil, err
	}
	if err := openIndex(&idx.times, s, timeLayout); err != nil {
		return nil, err
	}
	if !s.coversLogLocked(idx) {
		return nil, errBadIndex
	}
	if idx.lastTime() == beforeTimes && s.hasTimestamp() { // sealing would have added an entry
		return nil, errBadIndex
	}
	s.idx.Store(idx)
	s.cacheLocked(idx)
	return idx, nil
}

// maxUnindexed is the number of bytes by which the end of a log may exceed the index interval without an entry. Kafka
// up to 4.0 wrote at most one entry for all batches of a follower's fetch.
const maxUnindexed = 16 << 20

// coversLogLocked reports whether the offset index ends within the log and near its end. A truncated index would give
// correct results, but every lookup would scan the rest of the segment.
func (s *Segment) coversLogLocked(idx *indexes) bool {
	position := int64(idx.lastOffset().position)
	size := s.size.Load()
	near := size - int64(s.cfg.IndexIntervalBytes) - maxUnindexed
	if position >= near || idx.offsets.stored >= s.cfg.maxOffsetEntries() {
		return position < size
	}
	fr, err := s.frameAt(max(position, 0))
	return err != nil || fr.end() >= near // the lookup that uses the entry handles an error
}

// hasTimestamp reports whether the first batch has a timestamp. If so, the time index must not be empty.
func (s *Segment) hasTimestamp() bool {
	fr, err := s.frameAt(0)
	return err == nil && fr.maxTimestamp >= 0
}

// openIndex sets an empty index to the content of its file.
func openIndex[E entry[E]](x *pagedIndex[E], s *Segment, l *layout[E]) error {
	r, err := readIndexEnd(l, s)
	if err != nil {
		return err
	}
	x.Store(x.Load().withTail(r.first, r.entries, 0))
	markStored(x, s, l, false)
	return nil
}

// readIndexEnd returns the last endEntries entries of an index file. The error is errBadIndex if they are not in order,
// or if the file is missing although the segment has batches.
func readIndexEnd[E entry[E]](l *layout[E], s *Segment) (r entryRun[E], err error) {
	f, err := s.files.open(l.kind, os.O_RDONLY)
	switch {
	case errors.Is(err, fs.ErrNotExist) && s.size.Load() == 0:
		return r, nil
	case errors.Is(err, fs.ErrNotExist):
		return r, errBadIndex
	case err != nil:
		return r, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return r, err
	}
	endsInsideEntry := size%int64(l.size) != 0
	tooLarge := size>>31 != 0
	if endsInsideEntry || tooLarge {
		return r, errBadIndex
	}
	count := int(size) / l.size
	r, err = readBefore(l, f, count)
	if err == errBadIndex && l.padding {
		r, err = readBeforePadding(l, f, count)
	}
	if err == io.EOF {
		err = errBadIndex
	}
	return r, err
}

// readBefore returns up to endEntries entries before entry end.
func readBefore[E entry[E]](l *layout[E], f io.ReaderAt, end int) (entryRun[E], error) {
	if end == 0 {
		return entryRun[E]{}, nil
	}
	first := max(0, end-endEntries)
	b := make([]byte, (end-first)*l.size)
	if _, err := f.ReadAt(b, int64(first*l.size)); err != nil {
		return entryRun[E]{}, err
	}
	entries, ordered := parseOrdered(l, b)
	if !ordered {
		return entryRun[E]{}, errBadIndex
	}
	return entryRun[E]{first, entries}, nil
}

// readBeforePadding is readBefore for a file of count entries that ends in zeros, as Kafka preallocates it. It bisects
// to find where they start.
func readBeforePadding[E entry[E]](l *layout[E], f io.ReaderAt, count int) (entryRun[E], error) {
	b := make([]byte, l.size)
	low, high := 0, count
	for at := count - 1; low < high; at = (low + high) / 2 {
		if _, err := f.ReadAt(b, int64(at*l.size)); err != nil {
			return entryRun[E]{}, err
		}
		if allZero(b) {
			high = at
		} else {
			low = at + 1
		}
	}
	return readBefore(l, f, low)
}
