package txnindex

import (
	"errors"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

const (
	// stepBytes is the size of one read in search of markers. A segment up to this size is simply scanned.
	stepBytes = 64 << 10

	// lookaheadBytesMax limits the bytes that the search reads after a slice. Each fetch repeats it, so one scan is
	// cheaper for longer transactions.
	lookaheadBytesMax = 640 << 10
)

// LookAhead returns the aborted transactions of a slice of segments[i] if Lookup would first have to scan a large
// segment. It uses no index and no snapshot: it reads on until it has seen the marker of each transactional batch in
// the slice. The first offset of a transaction is that of its first batch in the slice, which is all that a consumer
// needs.
//
// ok is false if the caller must use Lookup, because that is cheap or because the batches do not show every outcome.
func (x *Index) LookAhead(
	segments []*segment.Segment, i int, slice segment.Slice,
) (aborted []segment.AbortedTxn, ok bool) {
	if !x.needsLongScan(segments[i:]) {
		return nil, false
	}
	if !x.Recorded().IsEmpty() || hasCorruption(segments[i]) { // the batches may not show every outcome
		return nil, false
	}
	w := markerSearch{open: map[int64]int64{}, bytesLeft: lookaheadBytesMax}
	err := segment.SliceHeaders(slice, func(h segment.BatchHeader) bool { return w.inSlice(segments[i], h) })
	for _, s := range segments[i:] {
		if err != nil || !w.continues() {
			break
		}
		err = s.MarkerHeaders(w.position, func(h segment.BatchHeader, cost int) bool {
			return w.afterSlice(s, h, cost)
		})
		w.position = 0
	}
	if w.transactional {
		x.wantVerified(0)
	} else {
		x.wantVerified(segments[i].BaseOffset())
	}
	return w.aborted, err == nil && !w.failed && len(w.open) == 0
}

// needsLongScan reports whether a Lookup in the first of the segments may scan a large segment.
func (x *Index) needsLongScan(segments []*segment.Segment) bool {
	for _, s := range segments {
		if s.ConfirmRecalledTxns() != nil {
			return false // Lookup reports the error
		}
		r, ok := x.resultOf(s)
		if !ok && s.Size() > stepBytes {
			return true
		}
		if !ok {
			continue
		}
		if r == nil || len(r.open) == 0 {
			return false // no transaction continues after s
		}
		if s != segments[0] && r.open[0].FirstOffset >= segments[1].BaseOffset() {
			return false // even the oldest one that continues starts after the first segment
		}
	}
	return false
}

// A markerSearch follows the transactions of a slice to their markers.
type markerSearch struct {
	open      map[int64]int64 // first offset in the slice, by producer ID
	aborted   []segment.AbortedTxn
	next      int64 // offset after the previous batch
	position  int64 // after the previous batch
	bytesLeft int

	transactional bool // the slice has transactional records
	failed        bool // a marker may be missing
}

func (w *markerSearch) continues() bool { return len(w.open) > 0 && !w.failed && w.bytesLeft > 0 }

func (w *markerSearch) inSlice(s *segment.Segment, h segment.BatchHeader) bool {
	w.visit(s, h)
	_, isOpen := w.open[h.ProducerID]
	// An empty batch starts no transaction, because compaction may have removed its marker.
	hasTxnRecords := h.Transactional && !h.Control && !h.Empty
	if hasTxnRecords && !isOpen {
		w.open[h.ProducerID] = h.First
		w.transactional = true
	}
	return !w.failed
}

func (w *markerSearch) afterSlice(s *segment.Segment, h segment.BatchHeader, cost int) bool {
	w.visit(s, h)
	w.bytesLeft -= cost
	return w.continues()
}

// visit applies a batch to the open transactions. A gap fails the search, because it may be a lost marker.
func (w *markerSearch) visit(s *segment.Segment, h segment.BatchHeader) {
	first, isOpen := w.open[h.ProducerID]
	gapInTxn := len(w.open) > 0 && h.First != w.next
	endedWithoutMarker := isOpen && !h.Transactional
	w.failed = gapInTxn || endedWithoutMarker
	w.next = h.Last + 1
	w.position = h.Position + int64(h.Size)
	if w.failed || !isOpen || !h.Control {
		return
	}
	if h.Size > stepBytes { // the length is corrupt
		w.failed = true
		return
	}
	b := make(record.Batch, h.Size)
	if s.ReadBytes(b, h.Position) != nil || b.Verify() != nil {
		w.failed = true
		return
	}
	m := producer.ParseMarker(b)
	w.failed = !m.Valid
	delete(w.open, h.ProducerID)
	if m.Abort {
		w.aborted = append(w.aborted, segment.AbortedTxn{
			ProducerID:       h.ProducerID,
			FirstOffset:      first,
			LastOffset:       h.Last,
			LastStableOffset: first,
		})
	}
}

// verifiedHeaders calls visit for the batches of s from an offset on, until it returns false. It reads them as a fetch
// does, so their checksums are verified and a corrupt range is an error.
func verifiedHeaders(s *segment.Segment, offset int64, visit func(segment.BatchHeader) bool) error {
	for more := true; more; {
		slice, err := s.Read(offset, stepBytes, s.Size(), segment.WholeFirst)
		if err == segment.ErrNotFound {
			return nil
		}
		if err != nil {
			return err
		}
		more = false
		err = segment.SliceHeaders(slice, func(h segment.BatchHeader) bool {
			more = visit(h)
			offset = max(offset, h.Last) + 1
			return more
		})
		slice.Release()
		if err != nil {
			return err
		}
	}
	return nil
}

// wantVerified asks VerifyWanted to scan the segments from a base offset on.
func (x *Index) wantVerified(base int64) {
	for {
		old := x.wanted.Load()
		alreadyWanted := old != 0 && old <= base+1
		if alreadyWanted || x.wanted.CompareAndSwap(old, base+1) {
			return
		}
	}
}

// WantsVerification reports whether VerifyWanted has work.
func (x *Index) WantsVerification() bool { return x.wanted.Load() != 0 }

// VerifyWanted scans the segments that readers have avoided with LookAhead, newest first. If a reader has met a
// transaction, that is the whole log. pace is called with a number of bytes that were read; it may wait, or stop the
// scan with an error. No reader waits for these scans: one that needs a segment meanwhile scans it at full speed, and
// its result ends the paced scan. A segment is skipped if the log changes during its scan, until the next reader asks
// for it.
func (x *Index) VerifyWanted(log Log, segments []*segment.Segment, pace func(bytes int) error) error {
	from := x.wanted.Swap(0) - 1
	if from < 0 {
		return nil
	}
	for _, s := range slices.Backward(segments[max(0, segment.Floor(segments, from)):]) {
		if err := x.verifyPaced(log, s, pace); err != nil {
			return err
		}
	}
	return nil
}

var errScanned = errors.New("a reader has scanned the segment meanwhile")

func (x *Index) verifyPaced(log Log, s *segment.Segment, pace func(bytes int) error) error {
	if _, ok := x.resultOf(s); ok {
		return nil
	}
	log.Lock()
	sc := x.newScanner(log.View())
	running := x.scanning[s] != nil
	log.Unlock()
	i := slices.Index(sc.segments, s)
	if i < 0 || running {
		return nil
	}
	sc.policy.Pace = func(bytes int) error { // it may sleep, because this scan is not in x.scanning
		if _, ok := x.resultOf(s); ok {
			return errScanned
		}
		return pace(bytes)
	}
	publish, err := x.verify(sc, i)
	log.Lock()
	defer log.Unlock()
	if _, ok := x.resultOf(s); ok || errors.Is(err, errScanned) {
		return nil
	}
	_, err = x.publishScan(log.View(), sc, i, publish, err)
	return err
}
