package segment

import (
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"
	"sort"
	"unsafe"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/vfs"
)

// TxnPageEntries is the largest number of entries in a TxnPage.
const TxnPageEntries = 256

// A TxnPage describes consecutive entries of a .txnindex file. A lookup reads only the pages whose offsets overlap its
// own, and the checksum shows that they still have the entries that were written or verified.
type TxnPage struct {
	Start, Count int32  // in entries
	Checksum     uint32 // CRC-32C

	FirstOffset      int64 // the lowest of the entries
	LastOffset       int64 // the highest
	LastStableOffset int64 // the highest
}

func newTxnPage(start int, entries []AbortedTxn) TxnPage {
	p := TxnPage{
		Start:       int32(start),
		Count:       int32(len(entries)),
		Checksum:    crc32c.Checksum(EncodeAborted(entries)),
		FirstOffset: math.MaxInt64,
	}
	for _, a := range entries {
		p.FirstOffset = min(p.FirstOffset, a.FirstOffset)
		p.LastOffset = a.LastOffset
		p.LastStableOffset = max(p.LastStableOffset, a.LastStableOffset)
	}
	return p
}

// A txnList is the part of a transaction index that is in memory. It is immutable. A successor may share its arrays,
// but only extends them.
type txnList struct {
	pages []TxnPage    // their entries are only in the file
	tail  []AbortedTxn // the entries after them

	recalled bool // see RecallTxnPages
}

// Most segments have no aborted transactions, and share these lists.
var noTxns, noTxnsRecalled = &txnList{}, &txnList{recalled: true}

// paged returns the number of entries before the tail.
func (t *txnList) paged() int {
	if len(t.pages) == 0 {
		return 0
	}
	last := t.pages[len(t.pages)-1]
	return int(last.Start + last.Count)
}

func (t *txnList) count() int { return t.paged() + len(t.tail) }

// lastOffset returns the offset of the last marker, or math.MinInt64.
func (t *txnList) lastOffset() int64 {
	switch {
	case len(t.tail) > 0:
		return t.tail[len(t.tail)-1].LastOffset
	case len(t.pages) > 0:
		return t.pages[len(t.pages)-1].LastOffset
	}
	return math.MinInt64
}

// with returns the list with more entries.
func (t *txnList) with(entries ...AbortedTxn) *txnList {
	return &txnList{t.pages, append(t.tail, entries...), t.recalled}
}

// pagedOut returns the list with a tail of less than a page. All entries must be in the file.
func (t *txnList) pagedOut() *txnList {
	if len(t.tail) < TxnPageEntries {
		return t
	}
	next := *t
	for ; len(next.tail) >= TxnPageEntries; next.tail = next.tail[TxnPageEntries:] {
		next.pages = append(next.pages, newTxnPage(next.paged(), next.tail[:TxnPageEntries]))
	}
	next.tail = append([]AbortedTxn(nil), next.tail...)
	return &next
}

// pageFrom returns the position of the first page with a marker at or after offset.
func (t *txnList) pageFrom(offset int64) int {
	return sort.Search(len(t.pages), func(i int) bool { return t.pages[i].LastOffset >= offset })
}

// txnsFrom returns the position of the first entry with a marker at or after offset.
func txnsFrom(list []AbortedTxn, offset int64) int {
	return sort.Search(len(list), func(i int) bool { return list[i].LastOffset >= offset })
}

var errTxnPageChanged = errors.New("the entries are missing or do not match their checksum")

// A txnPageReader opens the .txnindex file when the first page is needed. It takes no index lock.
type txnPageReader struct {
	s    *Segment
	file vfs.File
}

func (r *txnPageReader) close() {
	if r.file != nil {
		r.file.Close()
	}
}

// read returns the entries of a page, or a *CorruptError if the file no longer has them.
func (r *txnPageReader) read(p TxnPage) ([]AbortedTxn, error) {
	position := int64(p.Start) * txnEntrySize
	list, err := r.decode(position, int64(p.Count))
	if err != nil && err != io.EOF && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if newTxnPage(int(p.Start), list) != p {
		return nil, &CorruptError{Path: r.s.Path(TxnIndexFile), Position: position, Offset: -1, Err: errTxnPageChanged}
	}
	return list, nil
}

func (r *txnPageReader) decode(position, count int64) ([]AbortedTxn, error) {
	if r.file == nil {
		f, err := r.s.files.open(TxnIndexFile, os.O_RDONLY)
		if err != nil {
			return nil, err
		}
		r.file = f
	}
	list, _, err := decodeTxns(io.NewSectionReader(r.file, position, count*txnEntrySize), count, r.s.base)
	return list, err
}

// eachTxn calls visit for each entry of t, in order, and returns the first error.
func (s *Segment) eachTxn(t *txnList, visit func(AbortedTxn) error) (err error) {
	r := txnPageReader{s: s}
	defer r.close()
	for i := range len(t.pages) + 1 {
		entries := t.tail
		if i < len(t.pages) {
			if entries, err = r.read(t.pages[i]); err != nil {
				return err
			}
		}
		for _, a := range entries {
			if err := visit(a); err != nil {
				return err
			}
		}
	}
	return nil
}

// CheckTxnPages returns a *CorruptError if a page of the .txnindex file has changed since it was written or loaded.
func (s *Segment) CheckTxnPages() error {
	t := s.txns.Load()
	if t == nil {
		return nil
	}
	return s.eachTxn(t, func(AbortedTxn) error { return nil })
}

// TxnPages describes the whole .txnindex file without reading it. ok is false unless the file is known to list exactly
// the aborted transactions of the segment.
func (s *Segment) TxnPages() (pages []TxnPage, ok bool) {
	s.index.Lock()
	defer s.index.Unlock()
	t := s.txns.Load()
	if t == nil || !s.TxnsComplete() {
		return nil, false
	}
	trusted := s.TxnIndexVerified() || t.recalled
	allInFile := t.count() == s.index.storedTxns // a full disk keeps entries in memory
	if !trusted || !allInFile {
		return nil, false
	}
	if len(t.tail) == 0 {
		return t.pages, true
	}
	return append(slices.Clip(t.pages), newTxnPage(t.paged(), t.tail)), true
}

// RecallTxnPages restores an earlier process's result of TxnPages for a segment whose .log file has not changed since.
// It reads nothing. ConfirmRecalledTxns then compares the index with the pages instead of the batches.
func (s *Segment) RecallTxnPages(pages []TxnPage) {
	t := noTxnsRecalled
	if len(pages) > 0 {
		t = &txnList{pages: slices.Clip(pages), recalled: true}
	}
	s.index.Lock()
	defer s.index.Unlock()
	s.txns.Store(t)
	s.index.storedTxns = t.count()
	s.txnsVerified.Store(false)
	s.txnsComplete.Store(true)
}

// TxnsRecalled reports whether the trust in the transaction index rests on RecallTxnPages. This process has then not
// checked that the markers are still readable.
func (s *Segment) TxnsRecalled() bool {
	t := s.txns.Load()
	return t != nil && t.recalled
}

// ConfirmRecalledTxns marks a recalled index as verified if the size and the last page of its file are as expected, and
// otherwise forgets it. The other pages are checked whenever they are read.
func (s *Segment) ConfirmRecalledTxns() error {
	t := s.txns.Load()
	if t == nil || !t.recalled || s.TxnIndexVerified() {
		return nil
	}
	size, err := s.files.size(TxnIndexFile)
	if err == nil && len(t.pages) > 0 {
		r := txnPageReader{s: s}
		defer r.close()
		_, err = r.read(t.pages[len(t.pages)-1])
	}
	if IgnoreCorrupt(err) != nil {
		return err
	}
	s.index.Lock()
	defer s.index.Unlock()
	switch {
	case s.txns.Load() != t || s.TxnIndexVerified(): // another caller was faster
	case err != nil || size != int64(t.count())*txnEntrySize:
		s.forgetTxnsLocked()
	default:
		s.txnsVerified.Store(true)
	}
	return nil
}

// InvalidateTxnIndex marks the transaction index as neither verified nor complete, so that it is compared with the
// batches again.
func (s *Segment) InvalidateTxnIndex() {
	s.index.Lock()
	defer s.index.Unlock()
	s.txnsComplete.Store(false)
	s.txnsVerified.Store(false)
	t := s.txns.Load()
	switch {
	case t == nil || !t.recalled:
	case t.count() == s.index.storedTxns:
		s.txns.Store(nil)
	default: // a full disk has kept entries out of the file
		s.txns.Store(&txnList{pages: t.pages, tail: t.tail})
	}
}

// ForgetTxnIndex is InvalidateTxnIndex for a file that has changed, which must also be loaded again. Only the writer
// may call it.
func (s *Segment) ForgetTxnIndex() {
	s.index.Lock()
	defer s.index.Unlock()
	s.forgetTxnsLocked()
}

func (s *Segment) forgetTxnsLocked() {
	s.txnsComplete.Store(false)
	s.txnsVerified.Store(false)
	s.txns.Store(nil)
}

// TxnMemory returns the size of the part of a segment's transaction index that is in memory. It takes no lock.
func TxnMemory(s *Segment) int64 {
	txns := s.txns.Load()
	if txns == nil {
		return 0
	}
	return int64(cap(txns.pages)*int(unsafe.Sizeof(TxnPage{})) + cap(txns.tail)*int(unsafe.Sizeof(AbortedTxn{})))
}
