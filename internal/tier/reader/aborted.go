package reader

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// transactions tracks the transactions that have records in a read, so that indexes are consulted only for those whose
// outcome matters and is not known.
type transactions struct {
	wanted  bool           // the read is read_committed
	open    map[int64]bool // the producers whose last transaction has no marker in the read
	aborted bool           // a transaction was aborted within the read
}

// add records a transactional batch. whole is needed only for a marker.
func (t *transactions) add(b *batch, whole record.Batch) {
	if !b.control {
		if t.open == nil {
			t.open = map[int64]bool{}
		}
		t.open[b.producerID] = true
		return
	}
	if t.open[b.producerID] {
		kind, ok := whole.ControlType()
		t.aborted = t.aborted || !ok || kind != record.ControlCommit
		delete(t.open, b.producerID)
	}
}

// An abortSearch collects the aborted transactions that have records below upper.
type abortSearch struct {
	*transactions
	upper int64
	next  int64 // the markers below it have been added; a scan that failed midway resumes here
	list  []segment.AbortedTxn
	done  bool
}

// add takes the next transaction in the order of the markers.
func (s *abortSearch) add(t segment.AbortedTxn) {
	if t.FirstOffset < s.upper {
		s.list = append(s.list, t)
		if t.LastOffset >= s.upper {
			delete(s.open, t.ProducerID)
		}
	}
	s.next = t.LastOffset + 1
	s.done = t.LastStableOffset >= s.upper || t.LastOffset >= s.upper && len(s.open) == 0
}

// aborted returns the aborted transactions that have records in the offsets of first below upper. Their markers are in
// that segment, in a later remote one, or in the local log.
func (a *attempt) aborted(first span, upper int64, txns *transactions) ([]segment.AbortedTxn, error) {
	if !txns.aborted && len(txns.open) == 0 {
		return nil, nil
	}
	search := abortSearch{transactions: txns, upper: upper}
	scan := func(s span) error { return a.scanAborted(s, &search) }
	s, err := a.use(first, remote.TxnIndex, scan)
	offset := s.to
	finished := func() bool { return err != nil || search.done || offset >= upper && len(txns.open) == 0 }

	skip, skipping := hintKey{first.ID, -1, a.source.Log.LatestEpoch()}, offset == first.to
	if to, ok := a.hints.get(skip); ok && skipping {
		offset = max(offset, to)
	}
	for !finished() {
		s, ok := a.spanFrom(offset, math.MinInt64)
		if offset < a.offsets.LocalStart() && (!ok || s.from > offset) { // an abort marker may be in the gap
			return nil, errNoSegment
		}
		if skipping && (!ok || !s.TxnIndexEmpty) {
			skipping = false
			a.hints.put(skip, offset)
		}
		if ok {
			s, err = a.use(s, remote.TxnIndex, scan)
			offset = s.to
			continue
		}
		var local []segment.AbortedTxn
		if a.mode == cachedOnly {
			local, err = a.source.Log.TryAbortedIn(first.from, upper)
		} else {
			local, err = a.source.Log.AbortedIn(first.from, upper)
		}
		if a.source.Log.Offsets().LocalStart() != a.offsets.LocalStart() { // retention has deleted a segment meanwhile
			err = a.refresh()
			continue
		}
		local = slices.DeleteFunc(local, func(t segment.AbortedTxn) bool { return t.LastOffset < offset }) // listed already
		return slices.Concat(search.list, local), err
	}
	return search.list, err
}

// scanAborted passes the transactions whose markers are in s to the search.
func (a *attempt) scanAborted(s span, search *abortSearch) error {
	if s.TxnIndexEmpty {
		return nil
	}
	return a.searchIndex(s, remote.TxnIndex, func(index *remote.IndexReader) error {
		return index.Scan(a.ctx, max(s.from, search.next), func(entry []byte) bool {
			field := func(n int) int64 { return int64(binary.BigEndian.Uint64(entry[2+8*n:])) }
			t := segment.AbortedTxn{ProducerID: field(0), FirstOffset: field(1), LastOffset: field(2), LastStableOffset: field(3)}
			if t.LastOffset >= s.to {
				return false
			}
			search.add(t)
			return !search.done
		})
	})
}
