package check

import (
	"fmt"
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/recovery"
)

// gapsMax limits the number of offset gaps that are remembered. They are reported only if the log turns out not to be
// compacted.
const gapsMax = 100

// An offsetWalk checks the continuity of offsets across the segments of a log. The checksum does not cover a batch's
// base offset, so only its neighbors can confirm it.
type offsetWalk struct {
	expected     int64 // the next offset if there is no gap
	started      bool
	inconsistent bool   // a batch has wrong offsets, so the log end offset is unknown
	lost         bool   // a corrupt batch follows the last valid one
	lostIn       string // the file of that batch
	prev         batchLocation
	gaps         []gap
}

// A batchLocation holds the position and offsets of a batch.
type batchLocation struct {
	path        string
	position    int64
	first, last int64
	expected    int64 // the expected value of first
}

// A gap is a range of missing offsets before a batch or a segment.
type gap struct {
	path     string
	position int64
	from, to int64
}

// segment checks the base offset of the next segment.
func (w *offsetWalk) segment(s *segmentCheck) {
	switch {
	case !w.started:
		w.started = true
		w.expected = s.base
	case s.base < w.expected:
		// An empty segment has no batch that could be wrong, so the log end offset stays known.
		w.inconsistent = w.inconsistent || s.size > 0
		s.damage(s.path, 0, s.base, "segment begins below %d and overlaps the previous segment", w.expected)
		if s.size > 0 {
			w.expected = s.base
		}
	case s.base > w.expected:
		s.afterGap = true
		w.skip(s, gap{s.path, 0, w.expected, s.base})
		w.expected = s.base
		w.lost = false
	}
}

// skip records that the log continues after some offsets. If corrupt bytes precede them, their finding names the
// offsets.
func (w *offsetWalk) skip(s *segmentCheck, g gap) {
	if w.lost {
		s.amend(w.lostIn, g.from, fmt.Sprintf("; offsets %d-%d are affected", g.from, g.to-1))
		return
	}
	w.gap(g)
}

func (w *offsetWalk) gap(g gap) {
	if len(w.gaps) < gapsMax {
		w.gaps = append(w.gaps, g)
	}
}

// batch checks the offsets of the next valid batch. It returns false if they are out of range for the segment.
func (w *offsetWalk) batch(s *segmentCheck, position int64, in batchInfo) (belongs bool) {
	belongs = true
	now := batchLocation{s.path, position, in.first, in.last, w.expected}
	length := in.last - in.first + 1
	// The indexes store an offset relative to the base offset, in 32 bits.
	fitsSegment := in.first >= s.base && in.last-s.base <= math.MaxInt32
	switch {
	case length <= 0 || !fitsSegment:
		w.inconsistent = true
		s.damage(s.path, position, in.first,
			"batch has corrupt offsets: %d-%d do not belong in the segment with base offset %d",
			in.first, in.last, s.base)
		w.expected += max(0, length) // the checksum covers the number of offsets, so the next batch can still fit
		now.last = w.expected - 1
		belongs = false
	case in.first < w.expected:
		w.overlap(s, now, length)
	default:
		if in.first > w.expected {
			w.skip(s, gap{s.path, position, w.expected, in.first})
		}
		w.expected = in.last + 1
	}
	w.prev = now
	w.lost = false
	return belongs
}

// overlap determines which of two overlapping batches has a wrong base offset. It blames the previous batch if a gap
// precedes that batch and closing the gap makes the current one fit exactly, and the current batch if there is no gap.
// Otherwise it reports both.
func (w *offsetWalk) overlap(s *segmentCheck, now batchLocation, length int64) {
	const wrong = "batch may have a corrupt base offset: its offsets %d-%d overlap those of the batch at byte %d, %d-%d"
	shift := w.prev.first - w.prev.expected // the size of the gap before the previous batch
	w.inconsistent = true
	if shift > 0 && w.prev.path == s.path {
		s.damage(w.prev.path, w.prev.position, w.prev.first, wrong,
			w.prev.first, w.prev.last, now.position, now.first, now.last)
		if now.first == w.prev.last+1-shift {
			w.expected = now.last + 1
			return
		}
	}
	s.damage(s.path, now.position, now.first, wrong, now.first, now.last, w.prev.position, w.prev.first, w.prev.last)
	if shift > 0 {
		w.expected = now.last + 1
	} else {
		w.expected += length
	}
}

// noteGaps mentions the offsets between two batches of a log that is not compacted, unless the survey has them.
func (p *partition) noteGaps(s *recovery.Survey) {
	if p.compacted {
		return
	}
	last := p.offsets.prev
	for _, g := range p.offsets.gaps {
		if s.WrongOffset && g.path == last.path && g.position == last.position {
			continue // reportMissing has reported the batch
		}
		for _, l := range s.Without(g.from, g.to) {
			why := "; compaction or a truncation may have removed them"
			if l.End <= p.logStart {
				why = ", but they are below the log start offset"
			}
			p.note(g.path, g.position, l.First, "offsets %d-%d are missing before this batch%s", l.First, l.End-1, why)
		}
	}
}
