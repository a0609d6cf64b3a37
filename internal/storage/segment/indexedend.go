package segment

import (
	"errors"
	"io"
	"math"
)

// IndexedEnd detects batches that are missing at the end of the .log file. It returns the offset after the last batch
// in the index files if that is past the last valid batch, and otherwise 0. next is the apparent end offset. bound is
// the base offset of the next segment, or math.MaxInt64.
//
// An index file may belong to another log or have a bit flip, so an entry is trusted only if both conditions hold:
//
//   - Both of its fields (the offset, and the position or timestamp) are beyond the valid batches. The same must be
//     true of every earlier entry that has one such field.
//   - Something else confirms it: its offset is in the gap between the last batch and the next segment, the file ends
//     in corrupt bytes, the other index also points past the end, or another entry of the same index matches its batch.
//
// Only the ends of the index files are read, unless an entry points to next or beyond.
func (s *Segment) IndexedEnd(next, bound int64) (int64, error) {
	w, err := s.readIndexedEndsFrom(next)
	if err != nil {
		return 0, err
	}
	return s.IndexedEndFrom(w, next, bound)
}

// IndexedEndFrom is like IndexedEnd, but uses index entries that ReadIndexedEnds read earlier.
func (s *Segment) IndexedEndFrom(w *IndexedEnds, next, bound int64) (int64, error) {
	if !w.reaches(next) {
		return 0, nil
	}
	f, err := s.log.acquire()
	if err != nil {
		return 0, err
	}
	defer f.release()
	p := newVerifier(&s.files, f, s.size.Load(), math.MaxInt64)
	defer p.release()
	if err := w.walk(p); err != nil {
		return 0, err
	}
	return w.end(s.size.Load(), bound), nil
}

// IndexedEnds holds the entries of a segment's index files while they are compared with its batches.
type IndexedEnds struct {
	base    int64
	offsets []offsetEntry // entries not yet compared; the last entry is never removed
	times   []timeEntry

	position   int64 // position after the last valid batch
	next       int64 // offset after the last valid batch
	largest    int64 // largest timestamp of the valid batches
	offsetsFit bool  // an entry of the offset index matches its batch
	timesFit   bool
}

// ReadIndexedEnds reads the index files. Call it before Recover, which rebuilds them.
func (s *Segment) ReadIndexedEnds() (*IndexedEnds, error) {
	offsets, _, _, err := loadIndex(offsetLayout, s, func(offsetEntry) bool { return true })
	times, _, _, timesErr := loadIndex(timeLayout, s, func(timeEntry) bool { return true })
	w := &IndexedEnds{base: s.base, next: s.base, offsets: offsets, times: times, largest: -1}
	return w, errors.Join(err, timesErr)
}

// readIndexedEndsFrom is like ReadIndexedEnds, but reads only the ends of the files if they are below offset next.
func (s *Segment) readIndexedEndsFrom(next int64) (*IndexedEnds, error) {
	offsets, err := readIndexEnd(offsetLayout, s)
	if err != nil && err != errBadIndex {
		return nil, err
	}
	times, err := readIndexEnd(timeLayout, s)
	if err != nil && err != errBadIndex {
		return nil, err
	}
	w := &IndexedEnds{base: s.base, offsets: offsets.entries, times: times.entries}
	if !w.reaches(next) {
		return w, nil
	}
	return s.ReadIndexedEnds()
}

// reaches reports whether an entry has an offset of at least next.
func (w *IndexedEnds) reaches(next int64) bool { return w.offset(next) > 0 || w.time(next) > 0 }

// offset returns the offset after the last entry of the offset index, or 0 if that entry is below next.
func (w *IndexedEnds) offset(next int64) int64 {
	if n := len(w.offsets); n > 0 && w.base+int64(w.offsets[n-1].offset) >= next {
		return w.base + int64(w.offsets[n-1].offset) + 1
	}
	return 0
}

// time returns the offset after the last entry of the time index, or 0 if that entry is below next.
func (w *IndexedEnds) time(next int64) int64 {
	if n := len(w.times); n > 0 && w.base+int64(w.times[n-1].offset) >= next {
		return w.base + int64(w.times[n-1].offset) + 1
	}
	return 0
}

// walk compares every valid batch with the index entries.
func (w *IndexedEnds) walk(p *verifier) error {
	for {
		l, d, err := p.step()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if d.Size == 0 {
			w.pass(l)
		}
	}
}

// pass consumes the index entries up to the end of a batch and records whether one of them matches it.
func (w *IndexedEnds) pass(l Located) {
	w.position = l.Position + int64(l.Batch.Size())
	w.largest = max(w.largest, l.Batch.MaxTimestamp())
	last := l.Batch.LastOffset()
	for ; len(w.offsets) > 1 && int64(w.offsets[0].position) < w.position; w.offsets = w.offsets[1:] {
		e := w.offsets[0]
		// Older versions of Kafka index other offsets than the last one; see offsetEntry.
		if int64(e.position) == l.Position && w.base+int64(e.offset) >= w.next {
			w.offsetsFit = true
		}
	}
	for ; len(w.times) > 1 && w.base+int64(w.times[0].offset) <= last; w.times = w.times[1:] {
		w.timesFit = w.timesFit || w.times[0].timestamp == l.Batch.MaxTimestamp()
	}
	w.next = last + 1
}

// end applies the rules of IndexedEnd after walk has read the whole file.
func (w *IndexedEnds) end(size, bound int64) int64 {
	byOffsets := w.offsetIndexEnd(bound)
	byTimes := w.timeIndexEnd(bound)

	endsInCorruptBytes := w.position < size
	precedesNextSegment := bound < math.MaxInt64 && w.position > 0
	indexesAgree := byOffsets > 0 && byTimes > 0
	switch {
	case endsInCorruptBytes, precedesNextSegment, indexesAgree:
		return max(byOffsets, byTimes)
	case byOffsets > 0 && w.offsetsFit: // the match shows that the index belongs to this log
		return byOffsets
	case byTimes > 0 && w.timesFit:
		return byTimes
	}
	return 0
}

// offsetIndexEnd returns the offset after the last entry of the offset index, or 0 unless all entries that walk has
// left are beyond the valid batches and below bound.
func (w *IndexedEnds) offsetIndexEnd(bound int64) int64 {
	end := w.offset(w.next)
	if end == 0 || end > bound {
		return 0
	}
	first := w.offsets[0] // the entries are in order, so the first one decides for all
	positionBeyond := int64(first.position) >= w.position
	offsetBeyond := w.base+int64(first.offset) >= w.next
	if !positionBeyond || !offsetBeyond { // a bit flip can move one field, but not both
		return 0
	}
	return end
}

// timeIndexEnd is offsetIndexEnd for the time index.
func (w *IndexedEnds) timeIndexEnd(bound int64) int64 {
	end := w.time(w.next)
	if end == 0 || end > bound {
		return 0
	}
	if w.times[0].timestamp <= w.largest { // the entry of a lost batch would have a new largest timestamp
		return 0
	}
	return end
}
