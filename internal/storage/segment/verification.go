package segment

import (
	"errors"
	"io"
	"math"
	"slices"
)

// errStale means that the scope or the quarantined ranges have changed during a verification, which must be repeated.
var errStale = errors.New("segment changed during its verification")

// A verification verifies a part of a .log file. It reads without a lock, and takes health.mu only to publish its
// result. Two verifications of the same bytes therefore both do the work, but neither waits for the other.
type verification struct {
	*verifier
	health *health
	scope  *verifyScope
	seen   *corruptRanges // the quarantined ranges when it began
}

// begin returns a verification that is positioned at the start of the file. The caller must release it.
func (h *health) begin(files *fileSet, f *openFile, g *verifyScope, pace func(int) error) verification {
	p := newVerifier(files, f, g.end, g.bound)
	p.r.pace = pace
	p.loadOffsets = h.segment.uncheckedOffsets
	return verification{verifier: p, health: h, scope: g, seen: h.quarantine.Load()}
}

func (v verification) at() boundary { return boundary{v.r.position, v.next} }

func (v verification) seek(b boundary) {
	v.r.position = b.position
	v.r.last = b.offset - 1
	v.next = b.offset
}

// within returns the quarantined range that the current position would split.
func (v verification) within() (Damage, bool) {
	if v.seen == nil {
		return Damage{}, false
	}
	d, ok := v.seen.at(v.r.position)
	return d, ok && d.Position < v.r.position
}

// run verifies up to the first batch or corrupt range that reaches offset, and at least size bytes from the start of
// that. It publishes the result, and reports whether it found a new corrupt range.
func (v verification) run(offset, size int64) (sp span, found bool, err error) {
	if d, ok := v.within(); ok {
		v.seek(boundary{d.Position, d.First})
	}
	sp.from = v.at()
	start := v.r.position
	var list []Damage
	var largest int64 // timestamp
	for {
		l, d, err := v.step()
		if err == io.EOF {
			break
		}
		if err != nil && v.health.scope.Load() != v.scope {
			err = errStale // the file may have been truncated
		}
		if err != nil {
			return span{}, false, err
		}
		if v.tail { // no later batch limits the lost offsets
			d.End = max(d.First, v.bound)
		}
		if d.Size > 0 {
			list = append(list, d)
		} else {
			largest = max(largest, l.Batch.MaxTimestamp())
		}
		_, splits := v.within() // stopping here would publish only a part of a known range
		if v.next <= offset {
			start = v.r.position
		} else if v.r.position-start >= size && !splits {
			break
		}
	}
	sp.to = v.at()
	found, err = v.publish(sp, list)
	if err == nil {
		v.health.segment.stamps.learnVerified(largest)
	}
	return sp, found, err
}

// publish records sp as verified, and makes list its corrupt ranges.
func (v verification) publish(sp span, list []Damage) (found bool, err error) {
	h := v.health
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.scope.Load() != v.scope || h.quarantine.Load() != v.seen {
		return false, errStale
	}
	list = replaceRanges(h.list(), sp, list)
	if !slices.EqualFunc(list, h.list(), sameRange) {
		found = h.setLocked(v.r.files, list)
	}
	// This is stored last, so that a reader who sees it also sees the ranges.
	h.progress.Store(h.progress.Load().with(sp, v.scope.end))
	return found, nil
}

// replaceRanges returns known with the corrupt bytes in sp replaced by found. It keeps the lost offsets, which a
// verification cannot detect.
func replaceRanges(known []Damage, sp span, found []Damage) (list []Damage) {
	for _, d := range known {
		for len(found) > 0 && found[0].Position < d.Position {
			list = append(list, found[0])
			found = found[1:]
		}
		verifiedAgain := sp.from.position <= d.Position && d.Position < sp.to.position
		if d.Size == 0 || !verifiedAgain {
			list = append(list, d)
		}
	}
	return append(list, found...)
}

func sameRange(a, b Damage) bool {
	sameBytes := a.Position == b.Position && a.Size == b.Size
	sameOffsets := a.First == b.First && a.End == b.End
	return sameBytes && sameOffsets
}

// verifyAll verifies every byte in the scope, replaces the list of quarantined ranges, and reports whether a new one
// was found during the call. It does nothing if quarantine is off. It works without the indexes.
func (h *health) verifyAll(files *fileSet, f *openFile, pace func(int) error) (found bool, err error) {
	known := len(h.list())
	for g := h.scope.Load(); g != nil; g = h.scope.Load() {
		v := h.begin(files, f, g, pace)
		_, found, err = v.run(math.MaxInt64, 0)
		v.release()
		if err != errStale {
			return found || len(h.list()) > known, err
		}
	}
	return false, nil
}

// verifyAt verifies the batch with an offset and size bytes from its start; see verification.run. It begins at from,
// which must be a boundary of scope g, or near an index entry if from is nil.
func (s *Segment) verifyAt(
	f *openFile, g *verifyScope, from *boundary, offset, size int64, pace func(int) error,
) (span, error) {
	v := s.health.begin(&s.files, f, g, pace)
	defer v.release()
	if from == nil {
		b, err := s.boundaryBefore(v, offset)
		if err != nil {
			return span{}, err
		}
		from = &b
	}
	v.seek(*from)
	sp, _, err := v.run(offset, size)
	return sp, err
}

// boundaryBefore returns a boundary at or shortly below offset. Neither index entries nor base offsets have a checksum,
// so it goes back in growing steps until the batches confirm an entry.
func (s *Segment) boundaryBefore(v verification, offset int64) (boundary, error) {
	for step := int64(1); offset >= s.base; step *= 2 {
		e, ok, err := s.floorEntry(offset)
		if err != nil {
			return boundary{}, err
		}
		if !ok {
			break
		}
		entry := s.base + int64(e.offset)
		b, ok, err := v.confirm(int64(e.position), entry)
		if ok && b.position != int64(e.position) {
			return v.preferExact(b)
		}
		if ok || err != nil {
			return b, err
		}
		offset = min(offset, entry) - step
	}
	return boundary{0, s.base}, nil
}

// preferExact handles a boundary that is after the position of its index entry. Kafka up to 4.0 wrote such entries, but
// a misdirected write may also have shifted the batches, which shows only at its start. So preferExact returns an
// earlier boundary with an exact entry if it finds one within misplacedBytesMax, and otherwise b.
func (v verification) preferExact(b boundary) (boundary, error) {
	for distance := int64(blockSize); distance <= misplacedBytesMax; distance *= 4 {
		if distance >= b.position {
			return boundary{0, v.r.files.base}, nil
		}
		e := v.entryFrom(b.position - distance)
		if e.position >= b.position {
			continue
		}
		f, err := v.r.frameAt(e.position)
		if err != nil || f.last != e.offset {
			continue
		}
		exact, ok, err := v.confirm(e.position, e.offset)
		if ok && exact.offset < b.offset || err != nil {
			return exact, err
		}
	}
	return b, nil
}

// confirm reads valid batches from the position of an index entry, and returns the start of the one that contains the
// entry's offset. Its offsets need a second source: it ends at that offset, or the next batch starts where it ends.
// Batches below the entry's offset confirm nothing, because a misdirected write may have put them there. Neither
// does a batch that the index has at an earlier position.
func (v verification) confirm(position, entry int64) (b boundary, ok bool, err error) {
	v.r.position = max(position, 0)
	following := v.entryFrom(position + 1)
	for next := int64(-1); ; {
		l, err := v.r.next()
		if err != nil && err != io.EOF && !isCorruption(err) {
			return b, false, err
		}
		if err != nil || l.Batch.Verify() != nil {
			return b, false, nil
		}
		first, err := l.Batch.FirstOffset()
		last := l.Batch.LastOffset()
		switch {
		case err != nil || first < max(next, v.r.files.base) || last >= v.bound:
			return b, false, nil
		case first == next && next > entry: // this batch starts where the one with the entry's offset ends
			return b, true, nil
		case first > entry: // no batch contains the entry's offset
			return b, false, nil
		case following.offset >= 0 && l.Position >= following.position: // the index has later offsets here
			return b, false, nil
		}
		b = boundary{l.Position, first}
		next = last + 1
		if last == entry {
			return b, true, nil
		}
	}
}
