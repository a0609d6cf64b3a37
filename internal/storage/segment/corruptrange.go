package segment

import (
	"fmt"
	"slices"
)

// A Damage is a corrupt range of a .log file: bytes that are not valid batches, or batches that are missing. The range
// is quarantined. A read stops before it, a read of one of its offsets returns a *CorruptError, and later batches are
// served normally. The corrupt bytes are never modified.
type Damage struct {
	Position, Size int64 // the byte range [Position, Position+Size); Size is 0 if the bytes are missing
	First, End     int64 // the lost offsets [First, End); none if the two are equal
	Err            error // the problem found at Position
}

func (d Damage) end() int64 { return d.Position + d.Size }

// through returns d extended to the end of a later range.
func (d Damage) through(later Damage) Damage {
	d.Size = later.end() - d.Position
	d.End = later.End
	return d
}

func (d Damage) String() string {
	return fmt.Sprintf("bytes [%d,%d) offsets [%d,%d): %v", d.Position, d.end(), d.First, d.End, d.Err)
}

// frame describes the range as a pseudo-batch with the lost offsets, so that header scans can step over it.
func (d Damage) frame() frame {
	return frame{
		position:     d.Position,
		size:         int(d.Size),
		base:         d.First,
		last:         d.End - 1,
		maxTimestamp: -1,
		leaderEpoch:  -1,
		corrupt:      true,
	}
}

// A corruptRanges is an immutable list of disjoint ranges, sorted by position.
type corruptRanges []Damage

// at returns the range that contains a byte position.
func (l *corruptRanges) at(position int64) (Damage, bool) {
	i := l.from(position)
	if i < len(*l) && (*l)[i].Position <= position {
		return (*l)[i], true
	}
	return Damage{}, false
}

// from returns the index of the first range that ends after position.
func (l *corruptRanges) from(position int64) int {
	i, _ := slices.BinarySearchFunc(*l, position, func(d Damage, position int64) int {
		if d.end() <= position {
			return -1
		}
		return 1
	})
	return i
}

// with returns the range that contains an offset.
func (l corruptRanges) with(offset int64) (Damage, bool) {
	for _, d := range l {
		if d.First <= offset && offset < d.End {
			return d, true
		}
	}
	return Damage{}, false
}

// CorruptRanges returns the quarantined ranges in order. The caller must not modify the list.
func (s *Segment) CorruptRanges() []Damage { return s.health.list() }

// OnCorruption registers a function that is called for each range when it is quarantined. The function may run with the
// segment's locks held and must not call the segment. Call OnCorruption before any other method.
func (s *Segment) OnCorruption(found func(path string, d Damage)) {
	s.health.mu.Lock()
	defer s.health.mu.Unlock()
	s.health.mu.onCorruption = found
}

// AddLoss quarantines the offsets [first, end), whose batches are missing between the last batch and the next segment.
// why says how the loss was detected. The loss is kept in memory only.
func (s *Segment) AddLoss(first, end int64, why error) {
	s.health.mu.Lock()
	defer s.health.mu.Unlock()
	d := Damage{Position: s.size.Load(), First: first, End: end, Err: why}
	if known, ok := corruptRanges(s.CorruptRanges()).with(first); ok && known.End >= end {
		return
	}
	s.health.setLocked(&s.files, append(slices.Clone(s.CorruptRanges()), d))
}
