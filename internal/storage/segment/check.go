package segment

import (
	"errors"
	"fmt"
	"io"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// Check verifies the whole segment: the checksum of each batch, that offsets increase and fit the segment, and that the
// indexes agree with the batches. It returns a *CorruptError for the first problem, or an I/O error. The segment must
// not be appended to or truncated during the call.
func (s *Segment) Check() error {
	x, err := s.encodeIndexes()
	if err != nil {
		return err
	}
	c := s.newChecker(x)
	if err := c.walk(nil); err != nil {
		return err
	}
	if err := c.leftOver(); err != nil {
		return err
	}
	return s.CheckTxnIndex()
}

// A checker walks the batches and consumes each index entry when it reaches the entry's batch.
type checker struct {
	s       *Segment
	offsets []byte // the remaining entries, as in the file
	times   []byte
	last    int64 // last offset of the previous batch
	entry   int64 // offset of the previous offset index entry
	max     int64 // largest timestamp of the batches so far, or -1
}

func (s *Segment) newChecker(x ExportedIndexes) *checker {
	c := &checker{s: s, offsets: x.Offsets, times: x.Times, last: s.base - 1, entry: s.base - 1, max: -1}
	c.leaveOut(s.CorruptRanges())
	return c
}

// leaveOut drops the index entries that point into ranges which were quarantined after the entries were written.
func (c *checker) leaveOut(list []Damage) {
	for _, d := range list {
		c.offsets = withoutEntries(offsetLayout, c.offsets, func(e offsetEntry) bool {
			return int64(e.position) >= d.Position && int64(e.position) < d.end()
		})
		c.times = withoutEntries(timeLayout, c.times, func(e timeEntry) bool {
			offset := c.s.base + int64(e.offset)
			return offset >= d.First && offset < d.End
		})
	}
}

// withoutEntries returns a copy of the encoded entries b without those for which drop is true.
func withoutEntries[E entry[E]](l *layout[E], b []byte, drop func(E) bool) (kept []byte) {
	for ; len(b) > 0; b = b[l.size:] {
		if !drop(l.parse(b)) {
			kept = append(kept, b[:l.size]...)
		}
	}
	return kept
}

func (c *checker) walk(pace func(int) error) error {
	f, err := c.s.log.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	r := newBatchReader(&c.s.files, c.s.health.quarantine.Load(), f, 0, c.s.size.Load())
	defer r.release()
	r.pace = pace
	for {
		l, err := r.next()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if err := c.batch(l); err != nil {
			return err
		}
	}
}

func (c *checker) batch(l Located) error {
	b := l.Batch
	err := b.Verify()
	if err == nil {
		err = fitsBase(b.LastOffset(), c.s.base)
	}
	// Only format v2 has the first offset in its header.
	overlapsPrevious := b.LastOffset() <= c.last || b.Magic() == 2 && b.BaseOffset() <= c.last
	if err == nil && overlapsPrevious {
		err = fmt.Errorf("offsets %d-%d do not come after %d", b.BaseOffset(), b.LastOffset(), c.last)
	}
	if err != nil {
		return c.s.files.corrupt(l.Position, c.last+1, err)
	}
	c.last = b.LastOffset()
	c.max = max(c.max, b.MaxTimestamp())
	return errors.Join(c.offsetEntry(l), c.timeEntries(b))
}

// offsetEntry checks the next offset index entry if its position is at or before this batch. An entry must point to a
// batch whose first offset is at most the entry's offset and greater than the previous entry's offset.
func (c *checker) offsetEntry(l Located) error {
	if len(c.offsets) == 0 || int64(parseOffsetEntry(c.offsets).position) > l.Position {
		return nil
	}
	e := parseOffsetEntry(c.offsets)
	c.offsets = c.offsets[offsetEntrySize:]
	if int64(e.position) < l.Position {
		return c.badEntry(IndexFile, int64(e.offset), "no batch at position %d", e.position)
	}
	first, err := l.Batch.FirstOffset()
	if err != nil {
		return c.s.files.corrupt(l.Position, l.Batch.BaseOffset(), err)
	}
	if first > c.s.base+int64(e.offset) || first <= c.entry {
		return c.badEntry(IndexFile, int64(e.offset), "batch at position %d begins at offset %d", e.position, first)
	}
	c.entry = c.s.base + int64(e.offset)
	return nil
}

// timeEntries checks the time index entries for offsets up to the end of this batch. Entries for v0 messages cannot be
// verified, because the messages lost their timestamps when they were stored.
func (c *checker) timeEntries(b record.Batch) error {
	for len(c.times) > 0 && c.s.base+int64(parseTimeEntry(c.times).offset) <= c.last {
		e := parseTimeEntry(c.times)
		c.times = c.times[timeEntrySize:]
		if b.Magic() > 0 && (e.timestamp != b.MaxTimestamp() || e.timestamp != c.max) {
			return c.badEntry(TimeIndexFile, int64(e.offset),
				"timestamp %d does not match the batch's maximum %d or the segment's maximum so far %d",
				e.timestamp, b.MaxTimestamp(), c.max)
		}
	}
	return nil
}

func (c *checker) leftOver() error {
	if len(c.offsets) > 0 {
		e := parseOffsetEntry(c.offsets)
		return c.badEntry(IndexFile, int64(e.offset), "no batch at position %d", e.position)
	}
	if c.entry > c.last {
		return c.badEntry(IndexFile, c.entry-c.s.base, "no batch with that offset")
	}
	if len(c.times) > 0 {
		return c.badEntry(TimeIndexFile, int64(parseTimeEntry(c.times).offset), "no batch with that offset")
	}
	return nil
}

func (c *checker) badEntry(kind Kind, offset int64, format string, args ...any) error {
	return &CorruptError{
		Path: c.s.Path(kind), Position: -1, Offset: c.s.base + offset,
		Err: fmt.Errorf("index entry: "+format, args...),
	}
}
