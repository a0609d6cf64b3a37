package segment

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
	"github.com/gregor-kafka/gregor/vfs"
)

// txnEntrySize is the size of an entry of a .txnindex file, in bytes.
const txnEntrySize = 34

// An AbortedTxn is an aborted transaction, whose records read_committed consumers must skip. It is indexed in the
// segment that contains its ABORT marker.
type AbortedTxn struct {
	ProducerID       int64
	FirstOffset      int64
	LastOffset       int64 // offset of the ABORT marker
	LastStableOffset int64 // last stable offset of the partition after the marker
}

func (a AbortedTxn) append(b []byte) []byte {
	b = binary.BigEndian.AppendUint16(b, 0) // version
	for _, v := range [...]int64{a.ProducerID, a.FirstOffset, a.LastOffset, a.LastStableOffset} {
		b = binary.BigEndian.AppendUint64(b, uint64(v))
	}
	return b
}

func parseAbortedTxn(b []byte) AbortedTxn {
	field := func(i int) int64 { return int64(binary.BigEndian.Uint64(b[2+8*i:])) }
	return AbortedTxn{field(0), field(1), field(2), field(3)}
}

// AppendAborted adds a transaction to the .txnindex file. Its LastOffset must be larger than that of the previous
// entry. If the disk is full, the entry stays in memory and is written with the next entry or when the segment is
// sealed or closed. Only the writer may call it.
func (s *Segment) AppendAborted(a AbortedTxn) error {
	if s.cfg.ReadOnly {
		return ErrReadOnly
	}
	s.index.Lock()
	defer s.index.Unlock()
	txns, err := s.loadTxnsLocked()
	if err != nil {
		return err
	}
	if txns.count() > 0 && a.LastOffset <= txns.lastOffset() {
		return errTxnOutOfOrder(a.LastOffset, txns.lastOffset())
	}
	s.txns.Store(txns.with(a))
	if s.index.txnHeld {
		s.pageOutHeldLocked()
	}
	if err := s.storeTxnsLocked(); err != nil && !vfs.IsFull(err) {
		return err
	}
	return nil
}

func errTxnOutOfOrder(offset, previous int64) error {
	return fmt.Errorf("aborted transaction ends at offset %d, which is not after the previous one at %d",
		offset, previous)
}

// checkTxnOrder returns an error unless each marker follows the previous one. A file with other entries is corrupt.
func checkTxnOrder(list []AbortedTxn) error {
	last := int64(math.MinInt64)
	for _, a := range list {
		if a.LastOffset <= last {
			return errTxnOutOfOrder(a.LastOffset, last)
		}
		last = a.LastOffset
	}
	return nil
}

// storeTxnsLocked writes the transactions that are not in the file yet.
func (s *Segment) storeTxnsLocked() (err error) {
	txns := s.txns.Load()
	if txns == nil || s.index.txnHeld || txns.count() == s.index.storedTxns {
		return nil
	}
	s.index.noTxnFile = false
	f, err := s.files.open(TxnIndexFile, os.O_RDWR|os.O_CREATE)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	s.index.txnUnsynced = true
	if s.index.storedTxns == 0 { // the file may be new; later aborts need not wait for a sync of the directory
		s.files.renamed.Store(true)
	}
	b := EncodeAborted(txns.tail[s.index.storedTxns-txns.paged():])
	if _, err := f.WriteAt(b, int64(s.index.storedTxns)*txnEntrySize); err != nil {
		return err
	}
	s.txnsStoredLocked()
	return nil
}

// txnsStoredLocked records that the file has all entries, and drops those of full pages from memory.
func (s *Segment) txnsStoredLocked() {
	txns := s.txns.Load().pagedOut()
	s.txns.Store(txns)
	s.index.storedTxns = txns.count()
}

// Aborted returns the aborted transactions that overlap the offsets [fetchOffset, upper) and whose markers are in this
// segment. done is true if, according to the last stable offsets in the index, no later segment can have more.
// The error is a *CorruptError if a page of the file has changed.
func (s *Segment) Aborted(fetchOffset, upper int64) (list []AbortedTxn, done bool, err error) {
	for {
		txns, err := s.loadTxns()
		if err != nil {
			return nil, false, err
		}
		list, done, err = s.abortedIn(txns, fetchOffset, upper)
		if err == nil || s.txns.Load() == txns { // the writer replaces the list before it changes a page
			return list, done, err
		}
	}
}

func (s *Segment) abortedIn(txns *txnList, fetchOffset, upper int64) (list []AbortedTxn, done bool, err error) {
	collect := func(entries []AbortedTxn) {
		for _, a := range entries[txnsFrom(entries, fetchOffset):] {
			if a.FirstOffset < upper {
				list = append(list, a)
			}
			done = done || a.LastStableOffset >= upper
		}
	}
	r := txnPageReader{s: s}
	defer r.close()
	for _, p := range txns.pages[txns.pageFrom(fetchOffset):] {
		if p.FirstOffset >= upper {
			done = done || p.LastStableOffset >= upper
			continue
		}
		entries, err := r.read(p)
		if err != nil {
			return nil, false, err
		}
		collect(entries)
	}
	collect(txns.tail)
	return list, done, nil
}

// SetNoTxnIndex records that the segment has no .txnindex file, which saves a failed open. Most segments have none.
func (s *Segment) SetNoTxnIndex() {
	s.index.Lock()
	defer s.index.Unlock()
	s.index.noTxnFile = true
}

// openTxnsLocked opens the .txnindex file. It remembers that the file is missing and does not try again.
func (s *Segment) openTxnsLocked(flag int) (vfs.File, error) {
	if s.index.noTxnFile {
		return nil, fs.ErrNotExist
	}
	f, err := s.files.open(TxnIndexFile, flag)
	s.index.noTxnFile = errors.Is(err, fs.ErrNotExist)
	return f, err
}

func (s *Segment) loadTxns() (*txnList, error) {
	if t := s.txns.Load(); t != nil {
		return t, nil
	}
	s.index.Lock()
	defer s.index.Unlock()
	return s.loadTxnsLocked()
}

// A TxnIndexState describes the condition of a .txnindex file.
type TxnIndexState int8

// The file is created with its first entry, so a missing file is normal and an empty one is not.
const (
	TxnIndexValid TxnIndexState = iota
	TxnIndexMissing
	TxnIndexEmpty
	TxnIndexCorrupt // the file has an invalid or incomplete entry
)

// StoredAborted returns the entries of the .txnindex file up to the first invalid one, and the state of the file. If
// more entries are in memory than in the file, it returns those instead.
func (s *Segment) StoredAborted() ([]AbortedTxn, TxnIndexState, error) {
	s.index.Lock()
	defer s.index.Unlock()
	list, state, err := s.storedAborted()
	t := s.txns.Load()
	aheadOfFile := t != nil && t.count() > len(list) && !s.index.txnHeld
	switch {
	case err != nil || !aheadOfFile:
		return list, state, err
	case len(list) < t.paged(): // the file has lost entries that are not in memory
		return list, TxnIndexCorrupt, nil
	}
	return append(list[:t.paged()], t.tail...), state, nil
}

// StoredAbortedIn returns the valid entries of the .txnindex file whose markers are in the offsets [first, end). Unlike
// StoredAborted, it needs no memory for the others, and ignores entries that are not in the file yet.
func (s *Segment) StoredAbortedIn(first, end int64) ([]AbortedTxn, error) {
	s.index.Lock()
	defer s.index.Unlock()
	list, _, err := s.storedAbortedIn(first, end-1)
	return list, err
}

func (s *Segment) storedAborted() ([]AbortedTxn, TxnIndexState, error) {
	return s.storedAbortedIn(math.MinInt64, math.MaxInt64)
}

// storedAbortedIn returns the entries with a marker in the offsets [first, last], and the state of the whole file.
func (s *Segment) storedAbortedIn(first, last int64) (list []AbortedTxn, state TxnIndexState, err error) {
	f, err := s.openTxnsLocked(os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, TxnIndexMissing, nil
	}
	if err != nil {
		return nil, 0, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, 0, err
	}
	var bad error
	next := s.base
	for position := int64(0); position+txnEntrySize <= size && bad == nil; position += TxnPageEntries * txnEntrySize {
		var page []AbortedTxn
		count := min(TxnPageEntries, (size-position)/txnEntrySize)
		page, bad, err = decodeTxns(io.NewSectionReader(f, position, size), count, next)
		if err != nil {
			return nil, 0, err
		}
		for _, a := range page {
			if first <= a.LastOffset && a.LastOffset <= last {
				list = append(list, a)
			}
			next = a.LastOffset + 1
		}
	}
	switch {
	case bad != nil || size%txnEntrySize != 0:
		state = TxnIndexCorrupt
	case size == 0:
		state = TxnIndexEmpty
	}
	return list, state, err
}

// CheckTxnIndex reads the .txnindex file and reports corruption as a *CorruptError. Recover rebuilds the file.
func (s *Segment) CheckTxnIndex() error {
	s.index.Lock()
	defer s.index.Unlock()
	_, err := s.loadTxnsLocked()
	return err
}

// loadTxnsLocked reads the file once; the descriptions of its pages and its tail then stay in memory.
func (s *Segment) loadTxnsLocked() (*txnList, error) {
	if t := s.txns.Load(); t != nil {
		return t, nil
	}
	t, err := s.readTxns()
	if err != nil {
		return nil, err
	}
	s.txns.Store(t)
	s.index.storedTxns = t.count()
	return t, nil
}

// readTxns reads all complete entries and ignores an incomplete one at the end.
func (s *Segment) readTxns() (*txnList, error) {
	f, err := s.openTxnsLocked(os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		return noTxns, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	t := noTxns
	for position := int64(0); position+txnEntrySize <= size; position += TxnPageEntries * txnEntrySize {
		count := min(TxnPageEntries, (size-position)/txnEntrySize)
		list, bad, err := decodeTxns(io.NewSectionReader(f, position, size), count, max(s.base, t.lastOffset()+1))
		if err != nil {
			return nil, err
		}
		if bad != nil {
			position += int64(len(list)) * txnEntrySize
			return nil, &CorruptError{Path: f.Name(), Position: position, Offset: -1, Err: bad}
		}
		t = t.with(list...).pagedOut()
	}
	return t, nil
}

// decodeTxns reads count entries. It reads them a page at a time, because a huge corrupt file should fail at its first
// invalid entry. bad describes the invalid entry that follows list, if any.
func decodeTxns(r io.ReaderAt, count, base int64) (list []AbortedTxn, bad, err error) {
	last := base - 1
	list = slices.Grow(list, int(min(count, TxnPageEntries)))
	page := make([]byte, min(count, TxnPageEntries)*txnEntrySize)
	for i := int64(0); i < count; i += TxnPageEntries {
		page = page[:min(count-i, TxnPageEntries)*txnEntrySize]
		if _, err := r.ReadAt(page, i*txnEntrySize); err != nil {
			return nil, nil, err
		}
		for b := range slices.Chunk(page, txnEntrySize) {
			a := parseAbortedTxn(b)
			switch {
			case int8(b[0]) > 0: // like Kafka, check only the first byte of the two-byte version
				return list, fmt.Errorf("unknown version %d", b[0]), nil
			case a.LastOffset <= last:
				return list, fmt.Errorf("last offset %d is not above %d", a.LastOffset, last), nil
			}
			last = a.LastOffset
			list = append(list, a)
		}
	}
	return list, nil, nil
}

// truncateTxnsLocked drops the transactions that end at or after offset.
func (s *Segment) truncateTxnsLocked(offset int64) error {
	txns, err := s.loadTxnsLocked()
	if err != nil || txns.lastOffset() < offset {
		return err
	}
	i := txns.pageFrom(offset)
	tail := txns.tail
	if i < len(txns.pages) {
		r := txnPageReader{s: s}
		defer r.close()
		if tail, err = r.read(txns.pages[i]); err != nil {
			return err
		}
	}
	kept := &txnList{ // clipped, so that later appends do not overwrite entries that readers still use
		pages:    slices.Clip(txns.pages[:i]),
		tail:     slices.Clip(tail[:txnsFrom(tail, offset)]),
		recalled: txns.recalled,
	}
	s.txns.Store(kept)
	s.index.storedTxns = min(s.index.storedTxns, kept.count())
	return s.trimTxnFile(int64(s.index.storedTxns) * txnEntrySize)
}

// holdTxnsLocked starts a new, empty transaction index in memory. The file is not touched until keepTxns, so a crash
// during recovery cannot lose entries that the batches can no longer supply.
func (s *Segment) holdTxnsLocked() {
	s.txns.Store(noTxns)
	s.index.storedTxns = 0
	s.index.txnHeld = true
	s.txnsVerified.Store(true)
}

// pageOutHeldLocked drops a full page of rebuilt entries from memory if the file has the same page, as it does after
// most crashes. From the first page that differs or cannot be read, the entries stay in memory for keepTxns.
func (s *Segment) pageOutHeldLocked() {
	txns := s.txns.Load()
	if len(txns.tail) != TxnPageEntries {
		return
	}
	r := txnPageReader{s: s}
	defer r.close()
	stored, err := r.decode(int64(txns.paged())*txnEntrySize, TxnPageEntries)
	if err == nil && slices.Equal(stored, txns.tail) {
		s.txns.Store(txns.pagedOut())
	}
}

// keepTxns merges the stored transaction index into the one that was built since holdTxnsLocked, and writes the result.
// It keeps the stored entries that the batches cannot refute:
//
//   - entries whose marker is in a corrupt range
//   - entries that give a transaction an earlier first offset
//   - entries for an ABORT marker whose transaction recovery did not see open
//
// aborts maps the offset of each ABORT marker without a built entry to its producer ID. If a stored entry is kept,
// keepTxns returns the index as it was built.
func (s *Segment) keepTxns(ranges corruptRanges, aborts map[int64]int64) (unmerged *txnList, err error) {
	s.index.Lock()
	defer s.index.Unlock()
	held := s.txns.Load()
	// The file starts with these entries, so only the later ones are merged.
	same := &txnList{pages: slices.Clip(held.pages)}
	stored, state, err := s.storedAbortedIn(same.lastOffset()+1, math.MaxInt64)
	if err != nil {
		return nil, err
	}
	list, keptStored := s.mergeStoredTxns(held.tail, stored, ranges, aborts)
	if invariant.Enabled() {
		invariant.Assert(checkTxnOrder(list))
	}
	if keptStored {
		unmerged = held
	}
	s.txnsVerified.Store(!keptStored) // only the built entries come from the batches
	s.txnsComplete.Store(true)
	s.index.txnHeld = false
	s.txns.Store(&txnList{pages: same.pages, tail: list})
	if slices.Equal(list, stored) && state != TxnIndexCorrupt {
		s.txnsStoredLocked()
		s.index.txnUnsynced = state != TxnIndexMissing // an empty file may have been truncated without a sync
		return unmerged, nil
	}
	if len(same.pages) == 0 {
		return unmerged, s.replaceTxnsLocked(list)
	}
	s.index.storedTxns = same.count()
	switch err := s.rewriteTxnFile(s.txns.Load()); {
	case err == nil:
		s.txnsStoredLocked()
	case !vfs.IsFull(err): // on a full disk, the write is deferred
		return nil, err
	}
	return unmerged, nil
}

// mergeStoredTxns returns a copy of built with the stored entries that keepTxns keeps, and whether there was one.
func (s *Segment) mergeStoredTxns(
	built, stored []AbortedTxn, ranges corruptRanges, aborts map[int64]int64,
) (list []AbortedTxn, keptStored bool) {
	list = slices.Clone(built)
	for _, a := range stored {
		if checkTxnEntry(a, s.base) != nil {
			continue
		}
		i := txnsFrom(built, a.LastOffset)
		derived := i < len(built) && built[i].LastOffset == a.LastOffset
		_, markerQuarantined := ranges.with(a.LastOffset)
		markerUnindexed := offsetOr(aborts, a.LastOffset, -1) == a.ProducerID
		switch {
		case !derived && (markerQuarantined || markerUnindexed):
			list = append(list, a)
			keptStored = true
		case derived && list[i].ProducerID == a.ProducerID && list[i].FirstOffset > a.FirstOffset:
			list[i] = a // a corrupt range may hide the first batch
			keptStored = true
		}
	}
	sortTxns(list)
	return list, keptStored
}

// rewriteTxnFile replaces the .txnindex file atomically with the entries of t, whose pages it copies from the old file.
func (s *Segment) rewriteTxnFile(t *txnList) error {
	path := s.Path(TxnIndexFile)
	f, err := s.files.fs.OpenFile(path+".tmp", os.O_RDWR|os.O_CREATE|os.O_TRUNC, filemode.File)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(io.NewOffsetWriter(f, 0), 64<<10)
	err = s.eachTxn(t, func(a AbortedTxn) error {
		_, err := w.Write(a.append(w.AvailableBuffer()))
		return err
	})
	if err == nil {
		err = w.Flush()
	}
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		_ = s.files.fs.Remove(path + ".tmp") // it may have filled the disk
		return err
	}
	if err := s.files.fs.Rename(path+".tmp", path); err != nil {
		return err
	}
	return s.files.fs.SyncDir(filepath.Dir(path))
}

func sortTxns(list []AbortedTxn) {
	slices.SortFunc(list, func(a, b AbortedTxn) int { return cmp.Compare(a.LastOffset, b.LastOffset) })
}

// replaceTxnsLocked replaces the contents of the .txnindex file with list. If the disk is full, the write is deferred.
func (s *Segment) replaceTxnsLocked(list []AbortedTxn) error {
	s.index.storedTxns = 0
	if len(list) == 0 {
		return s.trimTxnFile(0)
	}
	s.index.noTxnFile = false
	err := vfs.WriteFileAtomic(s.files.fs, s.Path(TxnIndexFile), EncodeAborted(list))
	switch {
	case err == nil:
		s.txnsStoredLocked()
	case vfs.IsFull(err):
		err = nil
	}
	return err
}

func (s *Segment) trimTxnFile(size int64) (err error) {
	var f vfs.File
	f, err = s.openTxnsLocked(os.O_RDWR)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	s.index.txnUnsynced = true
	return trimFile(f, size)
}
