package reader

import (
	"io"
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

const (
	// cachedMin is the size from which cached batches are returned without waiting for the rest of a read.
	cachedMin = 256 << 10
	// seekSlack is about the distance between two entries of an offset index.
	seekSlack = 8 << 10
)

// records are whole, verified batches of one segment.
type records struct {
	slice   segment.Slice // if empty, the remote segments have no batch below next
	next    int64         // the offset after the last batch
	aborted []segment.AbortedTxn
}

// read returns the batches from q.Offset on. The first one may exceed q.MaxBytes.
func (a *attempt) read(q Query) (found records, err error) {
	limit := a.offsets.Limit(q.Isolation)
	for offset := q.Offset; ; {
		s, ok := a.spanFrom(offset, math.MinInt64)
		switch {
		case offset == q.Offset && offset < a.offsets.LocalStart() && (!ok || s.from > offset):
			return found, errNoSegment
		case !ok || s.from > offset || offset >= limit:
			return records{next: offset}, nil
		}
		var txns transactions
		s, err = a.use(s, logPart, func(s span) (err error) {
			txns = transactions{wanted: q.Isolation == commitlog.ReadCommitted}
			found, err = a.readSpan(s, q.MaxBytes, limit, &txns)
			return err
		})
		if err != nil {
			return records{}, err
		}
		if found.slice.Size() == 0 {
			offset = min(s.to, limit)
			continue
		}
		if found.aborted, err = a.aborted(s, found.next, &txns); err != nil {
			found.slice.Release()
			return records{}, err
		}
		position := found.slice.Position()
		end := position + int64(found.slice.Size())
		if end < s.Size {
			a.hints.put(hintKey{segment: s.ID, offset: found.next}, end)
		}
		a.repaired(s.Segment, position, end)
		a.storage.ReadAhead(s.Segment, position, end, a.following(s.to))
		return found, nil
	}
}

// following returns the segments that a consumer needs from an offset on.
func (a *attempt) following(offset int64) func(yield func(remote.Segment) bool) {
	return func(yield func(remote.Segment) bool) {
		for s, ok := a.spanFrom(offset, math.MinInt64); ok && yield(*s.Segment); {
			s, ok = a.spanFrom(s.to, math.MinInt64)
		}
	}
}

// readSpan reads the batches of s below the offset limit. If a later batch fails, it returns those before it, and the
// next read meets the error.
func (a *attempt) readSpan(s span, maxBytes int, limit int64, txns *transactions) (records, error) {
	c, err := a.open(s, maxBytes+seekSlack)
	if err != nil {
		return records{}, err
	}
	defer c.release()
	limit = min(limit, s.to)
	first, err := c.first()
	if err == io.EOF || err == nil && first.last >= limit {
		return records{}, nil
	}
	if err != nil {
		return records{}, c.reject(err)
	}
	last := first
	for b := first; err == nil && b.last < limit; b, err = c.next(first.Position + int64(maxBytes)) {
		last = b
		if txns.wanted && b.transactional {
			whole := record.Batch(nil)
			if b.control {
				whole, _ = c.bytes(b.Position, b.Size) // the window has it
			}
			txns.add(&b, whole)
		}
	}
	if err == errNotCached && last.end()-first.Position < cachedMin {
		return records{}, err
	}
	return records{slice: c.slice(first.BatchPosition, last.end()), next: last.last + 1}, nil
}
