package segment

import "io"

// misplacedBytesMax limits how far a verifier looks ahead after an offset gap if the offset index fits the batches.
const misplacedBytesMax = 4 << 20

// A lookahead is a sequence of batches in order. All offset gaps in it share one walk, so that a compacted segment does
// not take quadratic time.
type lookahead struct {
	headerWalk
	first   frame
	indexed int64         // position of the last batch that fits its index entry, or -1
	after   *continuation // nil until it is needed

	// misplaced is true once a batch was found to be misplaced. All later ones belong to the same copy.
	misplaced bool
}

// A continuation is the first valid batch after a lookahead that ends with errOutOfOrder.
type continuation struct {
	frame // zero if there is none

	// The other fields are set only if the lookahead has a copy of the batch.
	indexed    bool  // the index shows that this is the original
	duplicates int64 // number of offsets that exist twice, if the rest of the file has no gap
}

// afterMisplaced detects a misdirected write that has put later batches at the position of first. Such batches have
// correct checksums and seem to follow a compaction gap, but the log then continues inside that gap:
//
//	+--------+--------+--------+--------+--------+
//	| 10..19 | 80..89 | 90..99 | 40..49 | 50..59 |   quarantined: offsets [20,40)
//	+--------+--------+--------+--------+--------+
//	           first             result
//
// If the copy touches or overlaps its source, the log continues with duplicates instead:
//
//	+--------+--------+--------+--------+--------+
//	| 10..19 | 30..39 | 40..49 | 40..49 | 50..59 |   quarantined: offsets [20,40)
//	+--------+--------+--------+--------+--------+
//
// It returns the batch with which the log continues, or ErrNotFound if nothing contradicts first. Batches that are in
// order are never misplaced, whatever the index says. It may overwrite the reader's buffer.
func (p *verifier) afterMisplaced(first frame) (frame, error) {
	if first.base <= p.next {
		return frame{}, ErrNotFound
	}
	l := p.lookAhead(first)
	if err := l.ioError(); err != nil {
		return frame{}, err
	}
	if l.misplaced {
		return l.after.frame, nil
	}
	singleBatch := l.batch.position == first.position // overlapsNext and hasSuspectBase check that case
	if l.end != errOutOfOrder || singleBatch {
		return frame{}, ErrNotFound
	}
	if l.after == nil {
		c, err := p.continuationOf(l)
		if err != nil && err != ErrNotFound {
			return frame{}, err
		}
		l.after = &c
	}
	c := l.after
	duplicatesFillGap := c.duplicates == first.base-p.next
	switch {
	case c.base <= p.next: // there is no continuation, or it leaves no offsets for overwritten batches
		return frame{}, ErrNotFound
	case c.last < first.base: // two batches must agree, because a single base offset may be corrupt
		second, err := p.r.frameAt(c.end())
		continuesInGap := c.last < second.base && second.base <= first.base
		if isBadFrame(err) || err == nil && !continuesInGap {
			return frame{}, ErrNotFound
		}
		l.misplaced = err == nil
		return c.frame, err
	case l.indexed >= first.position: // the index confirms the batches where they are
	case c.indexed, duplicatesFillGap:
		l.misplaced = true
		return c.frame, nil
	}
	return frame{}, ErrNotFound
}

// lookAhead follows the headers from first until a batch fits its index entry. Because the index may have been built
// from misplaced batches, it also passes as many offsets as the gap before first has, within misplacedBytesMax.
func (p *verifier) lookAhead(first frame) *lookahead {
	l := p.lookahead
	if l == nil || first.position < l.first.position || first.position > l.batch.position {
		l = &lookahead{headerWalk: p.walkFrom(first), first: first, indexed: -1}
		p.lookahead = l
	}
	for ; l.end == nil; l.advance() {
		if l.fitsEntry() {
			l.indexed = l.batch.position
		}
		near := l.batch.base-first.base < first.base-p.next && l.batch.position-first.position < misplacedBytesMax
		awaitsEntry := l.indexed < first.position && p.loadOffsets != nil
		if !near && !awaitsEntry {
			break
		}
	}
	return l
}

// continuationOf returns the continuation of l, or ErrNotFound.
func (p *verifier) continuationOf(l *lookahead) (continuation, error) {
	f, err := p.validAfter(l.batch)
	if err != nil {
		return continuation{}, err
	}
	c := continuation{frame: f}
	copied, err := l.hasCopyOf(f)
	if !copied {
		return c, err
	}
	// If f is the copy, it has overwritten other batches, and a gap follows the duplicates.
	w := p.walkFrom(f)
	for !w.matchesEntry() {
		if !w.advance() {
			if w.end == io.EOF && w.batch != f {
				c.duplicates = l.batch.last + 1 - f.base
			}
			return c, w.ioError()
		}
		if w.gap > 0 && w.batch.base > l.batch.last {
			return c, nil
		}
	}
	c.indexed = true
	return c, nil
}

// hasCopyOf reports whether a batch of l has the same header as f. A last batch after a gap does not count, because its
// base offset may be corrupt.
func (l *lookahead) hasCopyOf(f frame) (bool, error) {
	if f.base > l.batch.base || f.base == l.batch.base && l.gap > 0 {
		return false, nil
	}
	w := l.p.walkFrom(l.first)
	for w.batch.base < f.base && w.end == nil {
		w.advance()
	}
	f.position = w.batch.position
	return w.batch == f, w.ioError()
}

// afterShifted detects a misdirected write that has put earlier batches at the reader's position, and overlaps its
// source. Only its start is out of order. The rest begins with first, and ends at what seems to be a compaction gap:
//
//	+--------+--------+--------+--------+--------+
//	| 10..19 | 10..19 | 20..29 | 30..39 | 50..59 |   quarantined: offsets [20,50)
//	+--------+--------+--------+--------+--------+
//	           reader   first             result
//
// It returns the batch after that gap, or ErrNotFound.
func (p *verifier) afterShifted(first frame) (frame, error) {
	start, err := p.r.frameAt(p.r.position)
	if isBadFrame(err) || p.loadOffsets == nil {
		return frame{}, ErrNotFound
	}
	if err != nil {
		return frame{}, err
	}
	several := start.end() != first.position // otherwise only the base offset of one batch may be corrupt
	shifted := first.base == p.next || several && first.base == start.base
	startsWithEarlierBatches := several && start.base < p.next
	if !shifted && !startsWithEarlierBatches {
		return frame{}, ErrNotFound
	}
	var result frame // the batch after the last gap
	var missing int64
	w := p.walkFrom(first)
	for !w.matchesEntry() && w.advance() {
		shifted = shifted || w.indexedEarlier()
		if w.gap > 0 {
			result = w.batch
			missing += w.gap
		}
	}
	if err := w.ioError(); err != nil {
		return frame{}, err
	}
	repeated := p.next - start.base // the copy has overwritten as many offsets as it repeats
	confirmed := w.matchesEntry() || missing == repeated
	if shifted && missing > 0 && confirmed {
		return result, nil
	}
	return frame{}, ErrNotFound
}

// validAfter returns the first valid batch after last, which may be partly overwritten, without advancing the verifier.
func (p *verifier) validAfter(last frame) (frame, error) {
	position := p.r.position
	budget := p.budget
	defer func() {
		p.r.position = position
		p.budget = budget
	}()
	p.r.position = last.position
	f, err := p.candidate(last.end())
	if err != ErrNotFound {
		return f, err
	}
	err = p.r.verifyChecksum(last)
	if err == nil {
		p.r.position = last.end() // the records of an intact batch may contain bytes that resemble batches
	} else if !isCorruption(err) {
		return frame{}, err
	}
	return p.search()
}
