package segment

import (
	"io"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A TxnScan lists the transactions that the batch headers of a segment show.
type TxnScan struct {
	// Aborted lists the transactions that ABORT markers ended, in marker order.
	Aborted []ScannedTxn

	// Open lists the transactions that have records but no marker in the segment, sorted by first offset.
	Open []OpenTxn

	End int64 // offset after the last batch

	// Intact is true if the scan found no corruption. Otherwise the other fields are meaningless.
	Intact bool
}

// A ScannedTxn is a transaction that an ABORT marker ended.
type ScannedTxn struct {
	ProducerID  int64
	FirstOffset int64 // first offset of its records in the segment, or -1
	LastOffset  int64 // offset of the marker
	After       int64 // offset after the producer's previous marker in the segment, or -1
	StableMax   int64 // upper limit of the last stable offset after the marker; earlier segments may lower it
}

func (t ScannedTxn) is(a AbortedTxn) bool {
	return t.ProducerID == a.ProducerID && t.FirstOffset == a.FirstOffset && t.LastOffset == a.LastOffset
}

// An OpenTxn is a transaction that is still open at the end of a segment.
type OpenTxn struct {
	ProducerID  int64
	FirstOffset int64 // first known offset of its records
}

// ScanTxns scans the first size bytes for transactions. It reads only batch headers, markers, and the first batch of
// each transaction, whose checksum it verifies. Corruption that it finds is quarantined.
func (s *Segment) ScanTxns(size int64) (TxnScan, error) { return s.ScanTxnsPaced(size, nil) }

// txnPaceBytes is how many bytes a scan passes between two calls of its pace function.
const txnPaceBytes = 64 << 10

// ScanTxnsPaced is ScanTxns with a pace function as for Scrub.
func (s *Segment) ScanTxnsPaced(size int64, pace func(bytes int) error) (TxnScan, error) {
	if len(s.CorruptRanges()) > 0 {
		return TxnScan{}, nil
	}
	f, err := s.log.acquire()
	if err != nil {
		return TxnScan{}, err
	}
	defer f.release()
	w := txnScanner{s: s, f: f, pace: pace, open: map[int64]int64{}, ended: map[int64]int64{}, next: s.base}
	w.sc = scanner{file: f, limit: min(size, s.size.Load())}
	defer w.sc.release()
	intact, err := w.run()
	if err != nil || !intact {
		return TxnScan{}, err
	}
	return TxnScan{Aborted: w.aborted, Open: append([]OpenTxn(nil), w.byFirst...), End: w.next, Intact: true}, nil
}

type txnScanner struct {
	s        *Segment
	f        *openFile
	sc       scanner
	pace     func(bytes int) error // may be nil
	next     int64                 // offset after the previous batch
	aborted  []ScannedTxn
	open     map[int64]int64 // first offset of the open transaction, by producer ID
	byFirst  []OpenTxn       // the same transactions, by first offset
	ended    map[int64]int64 // offset after the last marker, by producer ID
	verified bool            // the segment was verified, so offset gaps are not corruption
}

func (w *txnScanner) run() (intact bool, err error) {
	for position, paced := int64(0), int64(0); ; {
		if w.pace != nil && position-paced >= txnPaceBytes {
			if err := w.pace(int(position - paced)); err != nil {
				return false, err
			}
			paced = position
		}
		fr, err := w.sc.at(position)
		if err == io.EOF {
			return true, nil
		}
		corrupt := isBadFrame(err)
		if err != nil && !corrupt {
			return false, err
		}
		if !corrupt && fr.magic == 2 {
			if corrupt, err = w.batch(fr); err != nil {
				return false, err
			}
		}
		if corrupt || !w.follows(fr) {
			// Headers cannot show whether a gap comes from compaction or from corruption.
			found, err := w.s.health.verifyAll(&w.s.files, w.f, w.pace)
			if err != nil {
				return false, err
			}
			if found || corrupt || len(w.s.CorruptRanges()) > 0 {
				return false, nil
			}
			w.verified = true
		}
		w.next = fr.last + 1
		position = fr.end()
	}
}

// follows reports whether fr starts where the previous batch ended, or after a gap that needs no verification.
func (w *txnScanner) follows(fr frame) bool {
	switch {
	case w.verified, fr.base == w.next:
		return true
	case fr.base < w.next:
		return false
	case fr.magic < 2: // the header of a wrapper has only its last offset
		return true
	}
	return w.s.health.progress.Load() == nil // no byte awaits verification
}

// batch records a v2 batch. corrupt is true if the batch is corrupt.
func (w *txnScanner) batch(fr frame) (corrupt bool, err error) {
	head := record.Batch(w.sc.block[fr.position-w.sc.start:][:record.HeaderSize])
	id := head.ProducerID()
	if head.IsControl() {
		return w.marker(fr)
	}
	_, isOpen := w.open[id]
	asExpected := isOpen == head.IsTransactional()
	if asExpected || head.Count() == 0 { // compaction leaves headers without records
		return false, nil
	}
	// A bit flip in the attributes or the producer ID could make a transaction seem to start or end here.
	if ok, err := w.s.checksumValid(w.f, fr); !ok || err != nil {
		return true, err
	}
	if !head.IsTransactional() {
		return false, nil // the producer's open transaction must have ended
	}
	w.open[id] = fr.base
	w.byFirst = append(w.byFirst, OpenTxn{id, fr.base})
	return false, nil
}

func (w *txnScanner) marker(fr frame) (corrupt bool, err error) {
	if fr.size > maxMarker {
		return true, nil
	}
	b := make(record.Batch, fr.size)
	if _, err := w.f.ReadAt(b, fr.position); err != nil {
		return false, err
	}
	if b.Verify() != nil {
		return true, nil
	}
	t, ok := b.ControlType()
	endsTxn := ok && (t == record.ControlAbort || t == record.ControlCommit)
	if !endsTxn {
		return false, nil
	}
	id := b.ProducerID()
	first := w.end(id)
	if t == record.ControlAbort {
		stable := fr.last + 1
		if len(w.byFirst) > 0 {
			stable = w.byFirst[0].FirstOffset
		}
		w.aborted = append(w.aborted, ScannedTxn{
			ProducerID:  id,
			FirstOffset: first,
			LastOffset:  fr.last,
			After:       offsetOr(w.ended, id, -1),
			StableMax:   stable,
		})
	}
	w.ended[id] = fr.last + 1
	return false, nil
}

// end closes the producer's open transaction and returns its first offset, or -1 if there is none.
func (w *txnScanner) end(producerID int64) int64 {
	first, ok := w.open[producerID]
	if !ok {
		return -1
	}
	delete(w.open, producerID)
	i := slices.Index(w.byFirst, OpenTxn{producerID, first})
	w.byFirst = slices.Delete(w.byFirst, i, i+1)
	return first
}

func offsetOr(offsets map[int64]int64, id, otherwise int64) int64 {
	if offset, ok := offsets[id]; ok {
		return offset
	}
	return otherwise
}

// checksumValid reports whether the checksum of a batch is correct.
func (s *Segment) checksumValid(f *openFile, fr frame) (bool, error) {
	r := newBatchReader(&s.files, s.health.quarantine.Load(), f, fr.position, fr.end())
	defer r.release()
	err := r.verifyChecksum(fr)
	if err != nil && isCorruption(err) {
		return false, nil
	}
	return err == nil, err
}

// A Header holds the fields of a batch header that are relevant to transactions.
type Header struct {
	First, Last   int64
	Position      int64
	ProducerID    int64 // -1 for none
	Magic         int8  // the message format
	Transactional bool
	Control       bool
}

// Headers calls visit with the header of each batch that starts in the byte range [from, to), until visit returns
// false. It skips quarantined ranges.
func (s *Segment) Headers(from, to int64, visit func(Header) bool) error {
	f, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	sc := s.scanner(f)
	defer sc.release()
	for position := from; position < to; {
		fr, err := sc.at(position)
		if err == io.EOF || err == errTorn {
			return nil
		}
		if isBadFrame(err) {
			err = s.files.corrupt(position, -1, err)
		}
		if err != nil {
			return err
		}
		h := Header{First: fr.base, Last: fr.last, Position: position, ProducerID: -1, Magic: int8(fr.magic)}
		if fr.magic == 2 {
			head := record.Batch(sc.block[position-sc.start:][:record.HeaderSize])
			h.ProducerID = head.ProducerID()
			h.Transactional = head.IsTransactional()
			h.Control = head.IsControl()
		}
		if !fr.corrupt && !visit(h) {
			return nil
		}
		position = fr.end()
	}
	return nil
}
