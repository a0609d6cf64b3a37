package segment

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A .txnindex file has no checksum, so its entries are verified against the batches:
//
//	first offset                 last offset
//	+--------+                   +--------+
//	| data,  |  ...              | ABORT  |    both belong to the producer; compaction may have
//	| in txn |                   | marker |    removed the data, but not the marker
//	+--------+                   +--------+
//
// The last stable offset must not be beyond the offset after the marker. Verifying its exact value would require a
// replay of all producers; ScanTxns gives an upper limit.

// maxMarker limits the number of bytes that are read for a transaction marker.
const maxMarker = 4 << 10

// TxnIndexVerified reports whether the transaction index has been verified or needs no verification.
func (s *Segment) TxnIndexVerified() bool { return s.txnsVerified.Load() }

// VerifyScannedTxnIndex compares the .txnindex file with the batches and reports a mismatch as a *CorruptError. It
// reads no batch for an entry that scanned, the result of ScanTxns, confirms. For a transaction that starts before this
// segment it calls begins, which reports whether the producer's transaction could start at that offset. An error from
// begins is returned.
func (s *Segment) VerifyScannedTxnIndex(
	scanned []ScannedTxn, begins func(producerID, offset int64) (bool, error),
) error {
	txns, err := s.loadWholeTxns()
	if err != nil {
		return err
	}
	p := txnVerifier{s: s, begins: begins}
	position := int64(0)
	err = s.eachTxn(txns, func(a AbortedTxn) error {
		for len(scanned) > 0 && scanned[0].LastOffset < a.LastOffset {
			scanned = scanned[1:]
		}
		err := checkTxnEntry(a, s.base)
		if len(scanned) == 0 || !scanned[0].is(a) {
			err = IgnoreCorrupt(p.verify(a)) // corrupt batches cannot refute the entry
		}
		if isBadFrame(err) {
			return &CorruptError{Path: s.Path(TxnIndexFile), Position: position, Offset: -1, Err: err}
		}
		position += txnEntrySize
		return err
	})
	if err != nil {
		return err
	}
	s.index.Lock()
	defer s.index.Unlock()
	if s.txns.Load() != nil { // otherwise the file has changed meanwhile
		s.txnsVerified.Store(true)
	}
	return nil
}

// loadWholeTxns is loadTxns, but does not ignore an incomplete entry.
func (s *Segment) loadWholeTxns() (*txnList, error) {
	if err := s.checkTxnFileSize(); err != nil {
		return nil, err
	}
	return s.loadTxns()
}

// CanAppendAborted reports whether the .txnindex file is well-formed and accepts the entry of a marker at offset. It
// reads no batches.
func (s *Segment) CanAppendAborted(offset int64) bool {
	txns, err := s.loadWholeTxns()
	return err == nil && txns.lastOffset() < offset
}

// checkTxnFileSize reports an incomplete entry at the end of the file, which a clean shutdown never leaves.
func (s *Segment) checkTxnFileSize() error {
	s.index.Lock()
	defer s.index.Unlock()
	f, err := s.openTxnsLocked(os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := f.Size()
	if torn := size % txnEntrySize; err == nil && torn != 0 {
		why := badFrame("incomplete entry of %d bytes", torn)
		err = &CorruptError{Path: f.Name(), Position: size - torn, Offset: -1, Err: why}
	}
	return err
}

// checkTxnEntry checks that an entry is consistent with itself and with the segment's base offset.
func checkTxnEntry(a AbortedTxn, base int64) error {
	switch {
	case a.FirstOffset < 0 || a.FirstOffset >= a.LastOffset || !inRange(a.LastOffset, base):
		return badFrame("invalid transaction offsets %d to %d", a.FirstOffset, a.LastOffset)
	case a.LastStableOffset < 0 || a.LastStableOffset > a.LastOffset+1:
		return badFrame("invalid last stable offset %d for the transaction that ends at offset %d",
			a.LastStableOffset, a.LastOffset)
	}
	return nil
}

// A txnVerifier checks transaction index entries against the batches.
type txnVerifier struct {
	s      *Segment
	begins func(producerID, offset int64) (bool, error) // for transactions that start before the segment

	// allowGaps accepts an entry whose marker offset falls into a gap between batches.
	allowGaps bool
}

func (p txnVerifier) verify(a AbortedTxn) error {
	if err := checkTxnEntry(a, p.s.base); err != nil {
		return err
	}
	if err := p.marker(a); err != nil {
		return err
	}
	begins := p.begins
	if a.FirstOffset >= p.s.base {
		begins = p.s.TxnMayBegin
	}
	ok, err := begins(a.ProducerID, a.FirstOffset)
	if err == nil && !ok {
		err = badFrame("no transaction of producer %d begins at offset %d", a.ProducerID, a.FirstOffset)
	}
	return err
}

// ContradictsTxn reports whether the batches show that a is not a transaction that was aborted in this segment. Corrupt
// batches do not refute it. Neither does a gap at the marker's offset, because the .log file may belong to another log.
// begins is as for VerifyScannedTxnIndex.
func (s *Segment) ContradictsTxn(a AbortedTxn, begins func(producerID, offset int64) (bool, error)) (bool, error) {
	err := txnVerifier{s: s, begins: begins, allowGaps: true}.verify(a)
	switch {
	case isBadFrame(err):
		return true, nil
	case errors.Is(err, ErrCorrupt):
		return false, nil
	}
	return false, err
}

// marker checks that the transaction's ABORT marker exists. A corrupt batch at that offset is accepted, because it may
// have been the marker.
func (p txnVerifier) marker(a AbortedTxn) error {
	f, err := p.s.log.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	fr, b, err := p.s.headAt(f, a.LastOffset)
	if err == ErrNotFound {
		return p.missing(a)
	}
	inAllowedGap := p.allowGaps && fr.base > a.LastOffset
	if err != nil || fr.corrupt || inAllowedGap {
		return err
	}
	// b is nil for older formats and cut off for large batches, so the frame is checked first.
	mayBeMarker := fr.last == a.LastOffset && fr.magic == 2 && fr.size <= maxMarker
	if !mayBeMarker || !isAbortOf(b, a.ProducerID) {
		return badFrame("no ABORT marker of producer %d at offset %d", a.ProducerID, a.LastOffset)
	}
	return nil
}

// missing checks an entry whose marker offset is after the last batch. The entry is accepted if that offset is
// quarantined or lies before the next segment.
func (p txnVerifier) missing(a AbortedTxn) error {
	if _, ok := corruptRanges(p.s.CorruptRanges()).with(a.LastOffset); ok {
		return nil
	}
	if g := p.s.health.scope.Load(); g != nil && a.LastOffset < g.bound {
		return nil
	}
	return badFrame("no transaction marker at offset %d", a.LastOffset)
}

// headAt returns the batch that contains offset, or else the next batch, and up to maxMarker of its bytes. A batch with
// a wrong checksum is quarantined.
func (s *Segment) headAt(f *openFile, offset int64) (frame, record.Batch, error) {
	for {
		fr, err := s.locate(f, offset, 0)
		if err != nil || fr.corrupt || fr.magic != 2 {
			return fr, nil, err
		}
		ok, err := s.checksumValid(f, fr)
		if err != nil {
			return fr, nil, err
		}
		if ok {
			b := make(record.Batch, min(fr.size, maxMarker))
			_, err := f.ReadAt(b, fr.position)
			return fr, b, err
		}
		if found, err := s.health.verifyAll(&s.files, f, nil); err != nil || !found {
			fr.corrupt = true
			return fr, nil, err
		}
	}
}

func isAbortOf(b record.Batch, producerID int64) bool {
	return b.IsControl() && b.ProducerID() == producerID && isAbort(b)
}

func isAbort(b record.Batch) bool {
	t, ok := b.ControlType()
	return ok && t == record.ControlAbort
}

// TxnMayBegin reports whether a transaction of the producer could start at offset. That is the case if one of its
// transactional batches starts there, or if the batch at that offset is corrupt or was removed by compaction.
func (s *Segment) TxnMayBegin(producerID, offset int64) (bool, error) {
	f, err := s.log.acquire()
	if err != nil {
		return false, err
	}
	defer f.release()
	fr, b, err := s.headAt(f, offset)
	switch {
	case err == ErrNotFound:
		return true, nil
	case err != nil || fr.corrupt:
		return err == nil, err
	case fr.base != offset: // the offset is in a gap, or else inside a batch
		return fr.base > offset, nil
	case fr.magic != 2:
		return false, nil
	}
	return b.IsTransactional() && !b.IsControl() && b.ProducerID() == producerID, nil
}

// ReplaceAborted replaces the transaction index with list and marks it as verified and complete. The list must be built
// from the batches and sorted by last offset. If the disk is full, the file stays unchanged and the list in memory is
// used. Only the writer may call it; reads may run concurrently.
func (s *Segment) ReplaceAborted(list []AbortedTxn) error {
	if s.cfg.ReadOnly {
		return ErrReadOnly
	}
	if err := checkTxnOrder(list); err != nil {
		return err
	}
	s.index.Lock()
	defer s.index.Unlock()
	s.txns.Store(&txnList{tail: slices.Clip(list)})
	s.txnsVerified.Store(true)
	s.txnsComplete.Store(true)
	return s.replaceTxnsLocked(list)
}

// TxnsComplete reports whether the transaction index is known to list every aborted transaction, because this process
// built or checked it, or TrustTxnIndex was called.
func (s *Segment) TxnsComplete() bool { return s.txnsComplete.Load() }

// TrustTxnIndex marks the transaction index as complete without checking it.
func (s *Segment) TrustTxnIndex() { s.txnsComplete.Store(true) }

// IsTxnIndexCorrupt reports whether err is a *CorruptError for a .txnindex file.
func IsTxnIndexCorrupt(err error) bool {
	c, ok := errors.AsType[*CorruptError](err)
	if !ok {
		return false
	}
	_, kind, _, ok := ParseName(filepath.Base(c.Path))
	return ok && kind == TxnIndexFile
}
