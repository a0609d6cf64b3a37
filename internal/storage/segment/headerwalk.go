package segment

import (
	"errors"
	"io"
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// errOutOfOrder ends a headerWalk at an invalid header or at offsets that do not increase.
var errOutOfOrder = errors.New("next batch is invalid or out of order")

// A headerWalk follows the batch headers ahead of a verifier, together with the entries of the offset index.
type headerWalk struct {
	p     *verifier
	batch frame
	gap   int64 // number of offsets between the previous batch of the walk and this one
	end   error // nil, io.EOF, errOutOfOrder or an I/O error

	entry  indexedPosition // the first one at or after the batch
	passed indexedPosition // the entry that the walk had before
}

// An indexedPosition is an entry of the offset index with an absolute offset, which is -1 if there is no entry.
type indexedPosition struct{ offset, position int64 }

func (p *verifier) walkFrom(f frame) headerWalk {
	return headerWalk{p: p, batch: f, entry: p.entryFrom(f.position), passed: indexedPosition{offset: -1}}
}

// advance moves to the next batch. If there is none in order, it sets end and returns false.
func (w *headerWalk) advance() bool {
	f, err := w.p.peek(w.batch.end())
	inOrder := f.base > w.batch.last && f.last < w.p.bound
	if isBadFrame(err) || err == nil && !inOrder {
		err = errOutOfOrder
	}
	if err != nil {
		w.end = err
		return false
	}
	w.gap = f.base - w.batch.last - 1
	w.batch = f
	if w.entry.position < f.position {
		w.passed = w.entry
		w.entry = w.p.entryFrom(f.position)
	}
	return true
}

// ioError returns the I/O error that has ended the walk, or nil.
func (w *headerWalk) ioError() error {
	if w.end == io.EOF || w.end == errOutOfOrder {
		return nil
	}
	return w.end
}

// fitsEntry reports whether the batch has an entry that some version of Kafka could have written for it.
func (w *headerWalk) fitsEntry() bool {
	return w.entry.position == w.batch.position && (w.batch.base <= w.entry.offset || w.batch.wrapper)
}

// matchesEntry reports whether the batch has an entry with exactly its last offset.
func (w *headerWalk) matchesEntry() bool {
	return w.entry == indexedPosition{w.batch.last, w.batch.position}
}

// indexedEarlier reports whether the index has the offsets of the batch before its position.
func (w *headerWalk) indexedEarlier() bool {
	return w.entry.position == w.batch.position && w.batch.base <= w.passed.offset
}

// peek returns the header at position without changing the reader.
func (p *verifier) peek(position int64) (frame, error) {
	if position >= p.r.start && position+record.HeaderSize <= p.r.start+int64(p.r.n) {
		return p.r.frameAt(position)
	}
	return p.ahead.at(position)
}

// entryFrom returns the first entry of the offset index at or after position. If the page is unreadable, the result has
// no offset, and its position is where to try again.
func (p *verifier) entryFrom(position int64) indexedPosition {
	none := indexedPosition{-1, math.MaxInt64}
	if p.loadOffsets == nil {
		return none
	}
	if p.offsets == nil {
		p.offsets = p.loadOffsets()
	}
	e, ok, err := ceilingEntry(p.offsets, byPosition, position)
	switch {
	case err != nil:
		return indexedPosition{-1, position + chunkSize}
	case !ok:
		return none
	}
	return indexedPosition{p.r.files.base + int64(e.offset), int64(e.position)}
}

// uncheckedOffsets returns the offset index, which may be stale or corrupt. It never waits for a rebuild.
func (s *Segment) uncheckedOffsets() *indexView[offsetEntry] {
	idx := s.idx.Load()
	if idx == nil {
		return s.storedOffsets()
	}
	return idx.offsets.Load()
}

// storedOffsets returns the content of the .index file, or an empty index if its end is unreadable.
func (s *Segment) storedOffsets() *indexView[offsetEntry] {
	idx := newIndexes(false)
	if openIndex(&idx.offsets, s, offsetLayout) != nil {
		return &noOffsets
	}
	return idx.offsets.Load()
}
