package segment

import (
	"io"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// misplacedBytesMax limits how far a verifier looks ahead after an offset gap.
const misplacedBytesMax = 4 << 20

// afterMisplaced detects a misdirected write that has put later batches at the position of first. Such batches have
// correct checksums and seem to follow a compaction gap, but the log then continues inside that gap:
//
//	+--------+--------+--------+--------+--------+
//	| 10..19 | 80..89 | 90..99 | 40..49 | 50..59 |   quarantined: offsets [20,40)
//	+--------+--------+--------+--------+--------+
//	           first             result
//
// It returns the batch with which the log continues, or ErrNotFound if nothing contradicts first. Two batches must
// agree, because a single base offset may be corrupt. It may overwrite the reader's buffer.
func (p *verifier) afterMisplaced(first frame) (frame, error) {
	if first.base <= p.next {
		return frame{}, ErrNotFound
	}
	last, err := p.lastInOrder(first)
	if err != nil {
		return frame{}, err
	}
	if last.position == first.position { // overlapsNext and hasSuspectBase check a single batch
		return frame{}, ErrNotFound
	}
	f, err := p.validAfter(last)
	if err != nil {
		return frame{}, err
	}
	if f.base == p.next || f.last >= first.base {
		return frame{}, ErrNotFound
	}
	second, err := p.r.frameAt(f.end())
	if isBadFrame(err) || err == nil && (second.base <= f.last || second.base > first.base) {
		return frame{}, ErrNotFound
	}
	return f, err
}

// lastInOrder follows the headers from first, and returns the one before an invalid header or a decreasing offset. It
// returns ErrNotFound once it has passed more offsets than the gap before first has, so small gaps cost little.
func (p *verifier) lastInOrder(first frame) (frame, error) {
	sc := scanner{file: p.r.file, limit: p.r.limit, large: true}
	defer sc.release()
	gap := first.base - p.next
	for last := first; last.base-first.base < gap && last.position-first.position < misplacedBytesMax; {
		f, err := p.peek(&sc, last.end())
		switch {
		case err == io.EOF:
			return frame{}, ErrNotFound
		case isBadFrame(err) || err == nil && (f.base <= last.last || f.last >= p.bound):
			return last, nil
		case err != nil:
			return frame{}, err
		}
		last = f
	}
	return frame{}, ErrNotFound
}

// peek returns the header at position from the reader's buffer, or else from sc.
func (p *verifier) peek(sc *scanner, position int64) (frame, error) {
	if position >= p.r.start && position+record.HeaderSize <= p.r.start+int64(p.r.n) {
		return p.r.frameAt(position)
	}
	return sc.at(position)
}

// validAfter returns the first valid batch after last, which may be partly overwritten, without advancing the verifier.
func (p *verifier) validAfter(last frame) (frame, error) {
	position, budget := p.r.position, p.budget
	defer func() { p.r.position, p.budget = position, budget }()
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
