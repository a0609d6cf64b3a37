package commitlog

import (
	"fmt"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A Quarantined is a corrupt range of a segment. A read of its offsets fails with a *segment.CorruptError, which
// matches segment.ErrCorrupt and gives the first offset after the range. The records before and after it are served.
// Its offsets are never reused.
//
// Corruption is found by recovery after a crash, by the first read of data from before Open, by a lookup and by Scrub.
// The log does not record corrupt bytes, because the next Open finds them in the same ways. Ranges whose bytes are
// gone are recorded in gregor-losses.
type Quarantined struct {
	Segment int64 // base offset
	segment.Damage
}

// Quarantine lists the known corrupt ranges in offset order.
func (l *Log) Quarantine() []Quarantined {
	var list []Quarantined
	for _, s := range l.offsets.Load().segments {
		for _, d := range s.CorruptRanges() {
			list = append(list, Quarantined{s.BaseOffset(), d})
		}
	}
	return list
}

// BytesTruncated returns how many bytes recovery truncated from the end of the log.
func (l *Log) BytesTruncated() int64 {
	if l.loaded == nil {
		return 0
	}
	return l.loaded.bytesTruncated
}

// Scrub reads the sealed segments, and the part of the active segment that existed at Open. It quarantines and logs any
// corruption. pace may be nil; it is called with the number of bytes before each read, and may wait or stop the scrub
// with an error. Segments that are deleted in the meantime are skipped.
func (l *Log) Scrub(pace func(bytes int) error) error {
	for _, s := range l.offsets.Load().segments {
		if s.BaseOffset() < l.offsets.Load().segments[0].BaseOffset() {
			continue
		}
		if _, err := s.Scrub(pace); err != nil {
			return fmt.Errorf("%v: %w", l.partition, err)
		}
	}
	return nil
}

// ScrubPart is like Scrub for about size bytes of one segment; see segment.Segment.ScrubPart. The log may change freely
// between two calls. done is true at the end of the log. After an error the cursor is past the segment that has failed.
func (l *Log) ScrubPart(c *segment.ScrubCursor, size int64, pace func(bytes int) error) (done bool, err error) {
	o := l.offsets.Load()
	i := max(0, o.floor(c.Offset))
	s := o.segments[i]
	next := int64(math.MaxInt64)
	if s != o.active() {
		next = o.segments[i+1].BaseOffset()
	}
	done, err = s.ScrubPart(c, size, pace)
	for err == nil && !done && c.Offset >= next { // bytes after the last offset, which no cursor can select
		done, err = s.ScrubPart(c, size, pace)
	}
	if err != nil && !slices.Contains(l.offsets.Load().segments, s) {
		return false, nil // the segment was deleted or replaced
	}
	if err != nil {
		done, err = true, fmt.Errorf("%v: %w", l.partition, err)
	}
	if done {
		*c = segment.ScrubCursor{Offset: next}
	}
	return done && s == o.active(), err
}

func (l *Log) logCorruption(path string, d segment.Damage) {
	l.MarkChanged()
	l.logger.Error("corrupt data is quarantined; reads of these offsets fail until the segment is repaired",
		"partition", l.partition,
		"file", path,
		"position", d.Position,
		"bytes", d.Size,
		"first", d.First,
		"end", d.End,
		"err", d.Err)
}

// storeLossesLocked makes gregor-losses list the given ranges and the gaps, or removes the file if there are none.
func (l *Log) storeLossesLocked(list []checkpoint.Loss) (err error) {
	t := checkpoint.LossTable{Lost: list}
	if g, o := l.gaps.Load(), l.offsets.Load(); g != nil {
		t.Unsynced = g.pending()
		if g.reserved.End > 0 {
			t.Reserved = []checkpoint.Loss{g.reserved}
		}
		// Holes that retention or a truncation has removed need no entry any more.
		t.Skipped = slices.DeleteFunc(slices.Clone(g.skipped), func(h checkpoint.Loss) bool { return !o.hasHole(h) })
	}
	l.mu.losses, err = l.mu.losses.Replace(l.fs, l.dirLocked(), t)
	return err
}
