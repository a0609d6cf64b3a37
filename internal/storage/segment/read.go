package segment

import (
	"fmt"
	"io"
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A BatchPosition locates a batch in the .log file.
type BatchPosition struct {
	BaseOffset int64 // for a compressed v0 or v1 wrapper, its last offset
	Position   int64
	Size       int
}

// A Slice is a view of the byte range [Position, Position+Size) of a .log file. It keeps the file open, even after the
// file is deleted, until Release is called. Release must be called exactly once for a slice and all its copies. The
// zero Slice is empty.
//
// When descriptors are scarce (see FileCache), a slice holds none, and reading it fails once the segment is removed or
// closed.
type Slice struct {
	file   *openFile   // nil if the file must be opened for each read
	scarce *cachedFile // nil if the slice holds a descriptor
	size   int
	first  BatchPosition // the batch at the start of the slice
}

// Size returns the number of bytes.
func (sl Slice) Size() int { return sl.size }

// Position returns where the slice starts in the file.
func (sl Slice) Position() int64 { return sl.first.Position }

// First returns the location of the first batch, which may be longer than the slice.
func (sl Slice) First() BatchPosition { return sl.first }

// FirstBatchIncomplete reports whether the slice ends inside its first batch.
func (sl Slice) FirstBatchIncomplete() bool { return sl.size < sl.first.Size }

// ReadAt reads bytes from off, counted from the start of the slice. It returns io.EOF at the
// end of the slice.
func (sl Slice) ReadAt(p []byte, off int64) (int, error) {
	if off < 0 {
		return 0, fmt.Errorf("segment: negative read position %d", off)
	}
	left := int64(sl.size) - off
	if left <= 0 {
		return 0, io.EOF
	}
	file := sl.file
	if file == nil {
		var err error
		if file, err = sl.scarce.acquire(); err != nil {
			return 0, err
		}
		defer file.release()
	}
	n, err := file.ReadAt(p[:min(int64(len(p)), left)], sl.first.Position+off)
	file.reportRead(err)
	if err == nil && n < len(p) {
		err = io.EOF
	}
	return n, err
}

// Fd returns the descriptor of the whole file, for use with sendfile starting at Position. It is valid until Release.
// ok is false if the slice holds no descriptor or the file system has none.
func (sl Slice) Fd() (fd uintptr, ok bool) {
	if sl.file == nil {
		return 0, false
	}
	return sl.file.Fd()
}

// Cut returns the slice shortened to size bytes, which must not exceed Size. The result replaces the original: release
// only one of them.
func (sl Slice) Cut(size int) Slice {
	sl.size = size
	return sl
}

// Release releases the slice's reference to the file.
func (sl Slice) Release() {
	if sl.file != nil {
		sl.file.release()
	}
}

// FirstBatch selects whether a read truncates its first batch if that batch alone exceeds the size limit.
type FirstBatch bool

// WholeFirst corresponds to Kafka's minOneMessage.
const (
	CutFirst   FirstBatch = false
	WholeFirst FirstBatch = true
)

// Read returns a slice that begins with the batch containing offset start, or else the next batch. The slice has at
// most maxBytes bytes, except that WholeFirst extends it to the end of the first batch. It never extends past
// maxPosition or into a quarantined range. The error is ErrNotFound if all batches are below start. The caller must
// release the slice even if it is empty. Read allocates only if it has to load a part of an index.
func (s *Segment) Read(start int64, maxBytes int, maxPosition int64, first FirstBatch) (Slice, error) {
	if maxBytes < 0 {
		return Slice{}, fmt.Errorf("segment: negative read size %d", maxBytes)
	}
	f, err := s.log.acquire()
	if err != nil {
		return Slice{}, err
	}
	var fr frame
	if s.health.progress.Load() == nil { // every byte is verified, or quarantine is off
		fr, err = s.locate(f, start, 0)
	} else {
		fr, err = s.verifiedFrame(f, start, maxBytes)
	}
	if err == ErrNotFound {
		err = s.errorPastEnd(start)
	}
	if err == nil && fr.corrupt {
		err = s.health.errorAt(&s.files, fr.position)
	}
	if err != nil {
		f.release()
		return Slice{}, err
	}
	maxPosition = s.health.before(fr.position, maxPosition)
	size := maxBytes
	if first == WholeFirst {
		size = max(size, fr.size)
	}
	size = int(max(0, min(int64(size), maxPosition-fr.position)))
	sl := Slice{file: f, size: size, first: fr.location()}
	if s.log.cache.crowded() {
		f.release()
		sl.file = nil
		sl.scarce = &s.log
	}
	return sl, nil
}

func (f frame) location() BatchPosition {
	return BatchPosition{BaseOffset: f.base, Position: f.position, Size: f.size}
}

// Translate returns the first batch at or after fromPosition whose last offset is at least offset. fromPosition must be
// the start of a batch. ok is false if there is no such batch.
func (s *Segment) Translate(offset, fromPosition int64) (p BatchPosition, ok bool, err error) {
	f, err := s.log.acquire()
	if err != nil {
		return BatchPosition{}, false, err
	}
	defer f.release()
	fr, err := s.locate(f, offset, fromPosition)
	if err == ErrNotFound {
		return BatchPosition{}, false, nil
	}
	return fr.location(), err == nil, err
}

// locate implements Translate for an open file. It quarantines corruption that it finds, and then retries.
func (s *Segment) locate(f *openFile, offset, from int64) (frame, error) {
	seen := s.health.quarantine.Load()
	fr, err := s.search(f, offset, from)
	if err == nil || err == ErrNotFound {
		return fr, err
	}
	if isCorruption(err) && s.quarantineNear(f, offset, seen) {
		seen = s.health.quarantine.Load()
		fr, err = s.search(f, offset, from)
	}
	if s.health.handleCorruption(&s.files, f, err, seen) {
		fr, err = s.search(f, offset, from)
	}
	if err == errTorn {
		err = ErrNotFound
	}
	return fr, err
}

// search scans for offset from the nearest index entry. If the entry turns out to be wrong, it tries again from an
// earlier entry or with rebuilt indexes. It returns errTorn if it reaches an incomplete batch.
func (s *Segment) search(f *openFile, offset, from int64) (frame, error) {
	sc := s.lookupScanner(f)
	defer sc.release()
	fr, ok := s.newestFrame(&sc, offset, from)
	if ok {
		return fr, nil
	}
	err := s.withIndexes(func(idx *indexes) (err error) {
		seen := s.health.quarantine.Load()
		fr, err = s.searchWith(f, idx, offset, from)
		if err == errBadIndex && s.quarantineNear(f, offset, seen) { // a batch was wrong, so the index may be correct
			fr, err = s.searchWith(f, idx, offset, from)
		}
		if err == errBadIndex && s.defersRebuilds() {
			fr, err = s.searchSkipping(f, idx, offset, from)
		}
		return err
	})
	return fr, err
}

func (s *Segment) searchWith(f *openFile, idx *indexes, offset, from int64) (frame, error) {
	if offset <= s.base { // no entry can help, so no page is read
		return s.searchFrom(f, idx, beforeOffsets, offset, from)
	}
	e, hit, err := nearFloor(s, idx, idx.offsets.Load(), byOffset, offset-s.base)
	if err != nil {
		return frame{}, err
	}
	if !hit {
		e = beforeOffsets
	}
	return s.searchFrom(f, idx, e, offset, from)
}

// searchFrom scans for offset from entry e of idx, or from position from if that is later.
func (s *Segment) searchFrom(f *openFile, idx *indexes, e offsetEntry, offset, from int64) (frame, error) {
	sc := s.lookupScanner(f)
	defer sc.release()
	if int64(e.position) <= from {
		return s.scan(&sc, from, offset)
	}
	fr, err := s.entryFrame(&sc, e)
	if err == nil {
		fr, err = s.walk(&sc, fr, offset)
	}
	if !isBadFrame(err) {
		return fr, err
	}
	if idx.built { // the entry is correct, so the log is corrupt or torn
		return s.scan(&sc, int64(e.position), offset)
	}
	return frame{}, errBadIndex
}

// newestFrame returns the last appended batch if it begins at offset, and not before position from. Followers and
// consumers that have caught up request this batch, and finding it takes neither the index nor a scan.
func (s *Segment) newestFrame(sc *scanner, offset, from int64) (frame, bool) {
	newest := s.newest.Load()
	position := int64(uint32(newest))
	isNewest := newest != 0 && s.base+int64(newest>>32) == offset
	if !isNewest || position < from || sc.quarantine != nil {
		return frame{}, false
	}
	sc.large = true // reads only the header
	fr, err := sc.at(position)
	return fr, err == nil && fr.base == offset
}

// entryFrame returns the batch that an index entry points to. It returns a frameError if that batch does not start
// between the segment's base offset and the entry's offset.
func (s *Segment) entryFrame(sc *scanner, e offsetEntry) (frame, error) {
	fr, err := sc.at(int64(e.position))
	if err != nil {
		return frame{}, err
	}
	first := fr.base
	if limit := s.base + int64(e.offset); fr.wrapper && fr.last > limit {
		if first, err = firstOffset(sc, fr); err != nil {
			return frame{}, err
		}
	}
	if first < s.base || first > s.base+int64(e.offset) {
		return frame{}, frameError("index entry points to the wrong batch")
	}
	return fr, nil
}

// firstOffset decompresses a wrapper to find its first offset. Lookups need this only for indexes written by Kafka 1.1
// or older.
func firstOffset(sc *scanner, fr frame) (int64, error) {
	if fr.size >= hugeBatch {
		return 0, frameError("compressed v0 or v1 message set is too large")
	}
	b := make([]byte, fr.size)
	if _, err := sc.file.ReadAt(b, fr.position); err != nil {
		return 0, err
	}
	first, err := record.Batch(b).FirstOffset()
	if err != nil {
		return 0, frameError(err.Error())
	}
	return first, nil
}

// isBadFrame reports whether err means that the bytes at a position are not a complete, well-formed batch.
func isBadFrame(err error) bool {
	_, bad := err.(frameError)
	return bad || err == errTorn
}

// walk advances from f to the first batch whose last offset is at least offset. Offsets that do not increase are a
// frameError, because they suggest that the index entry pointed into the middle of a batch.
func (s *Segment) walk(sc *scanner, f frame, offset int64) (frame, error) {
	for f.last < offset {
		next, err := sc.at(f.end())
		if err == io.EOF {
			return frame{}, ErrNotFound
		}
		if err != nil {
			return frame{}, err
		}
		if next.last <= f.last && !next.corrupt {
			return frame{}, frameError("offsets do not increase")
		}
		f = next
	}
	return f, nil
}

// scan is like walk, but starts at a position that is known to be a batch boundary. It therefore reports an invalid
// batch as corruption of the log.
func (s *Segment) scan(sc *scanner, position, offset int64) (frame, error) {
	last := s.base - 1
	for {
		f, err := sc.at(position)
		if err == nil {
			err = s.follows(f, last)
		}
		switch {
		case err == io.EOF:
			return frame{}, ErrNotFound
		case err == errTorn:
			return frame{}, err
		case isBadFrame(err):
			return frame{}, s.files.corrupt(position, -1, err)
		case err != nil:
			return frame{}, err
		case f.last >= offset:
			return f, nil
		}
		position = f.end()
		last = f.last
	}
}

// follows returns a frameError if f cannot be the next batch after offset last.
func (s *Segment) follows(f frame, last int64) error {
	if f.corrupt {
		return nil
	}
	if f.last <= last {
		return frameError("offsets do not increase")
	}
	if g := s.health.scope.Load(); g != nil && f.position < g.end && f.last >= g.bound {
		return frameError("batch offsets are past the end offset of the segment")
	}
	return nil
}

// NextOffset returns the offset after the last batch, or the base offset if the segment is empty.
func (s *Segment) NextOffset() (int64, error) {
	next, _, err := s.End()
	return next, err
}

// End returns the offset and the position after the last batch. The position is less than Size if the file ends in an
// incomplete batch, which can happen only with quarantine off.
func (s *Segment) End() (next, position int64, err error) {
	f, err := s.log.acquire()
	if err != nil {
		return 0, 0, err
	}
	defer f.release()
	seen := s.health.quarantine.Load()
	next, position, err = s.endIn(f)
	if err != nil && s.health.handleCorruption(&s.files, f, err, seen) {
		next, position, err = s.endIn(f)
	}
	return next, position, err
}

func (s *Segment) endIn(f *openFile) (next, position int64, err error) {
	err = s.withIndexes(func(idx *indexes) (err error) {
		seen := s.health.quarantine.Load()
		next, position, err = s.endWith(f, idx)
		if (err == errBadIndex || isCorruption(err)) && s.quarantineNear(f, s.base+math.MaxInt32, seen) {
			next, position, err = s.endWith(f, idx)
		}
		return err
	})
	return next, position, err
}

// endWith finds the end of the segment from the last entry of the offset index.
func (s *Segment) endWith(f *openFile, idx *indexes) (next, position int64, err error) {
	sc := s.scanner(f)
	defer sc.release()
	if e := idx.lastOffset(); e != beforeOffsets {
		fr, err := s.entryFrame(&sc, e)
		if err == nil {
			return s.walkToEnd(&sc, fr)
		}
		if !isBadFrame(err) {
			return 0, 0, err
		}
		if !idx.built {
			return 0, 0, errBadIndex
		}
	}
	fr, err := s.scan(&sc, 0, s.base)
	if err == ErrNotFound || s.endsAtTornBatch(err) {
		return s.base, 0, nil
	}
	if err != nil {
		return 0, 0, err
	}
	return s.walkToEnd(&sc, fr)
}

// endsAtTornBatch reports whether err stands for an incomplete batch that simply ends the segment. With quarantine on
// such a batch is corruption, because its offsets may have been acknowledged.
func (s *Segment) endsAtTornBatch(err error) bool {
	return err == errTorn && s.health.scope.Load() == nil
}

// walkToEnd advances from fr and returns the offset and position after the last complete batch.
func (s *Segment) walkToEnd(sc *scanner, fr frame) (next, position int64, err error) {
	for {
		f, err := sc.at(fr.end())
		if err == nil {
			err = s.follows(f, fr.last)
		}
		switch {
		case err == io.EOF || s.endsAtTornBatch(err):
			return fr.last + 1, fr.end(), nil
		case isBadFrame(err):
			return 0, 0, s.files.corrupt(fr.end(), fr.last+1, err)
		case err != nil:
			return 0, 0, err
		}
		fr = f
	}
}

// UpperBound returns an upper limit for the offsets in the byte range [startPosition, startPosition+size), taken from
// the next index entry. ok is false if there is no such entry; the caller can then use the next segment's base offset.
func (s *Segment) UpperBound(startPosition int64, size int) (offset int64, ok bool) {
	var e offsetEntry
	err := s.withIndexes(func(idx *indexes) (err error) {
		e, ok, err = ceilingEntry(idx.offsets.Load(), byPosition, startPosition+int64(size))
		if ok && !idx.built {
			err = s.checkOffsetEntry(e)
		}
		if err == errBadIndex && s.defersRebuilds() {
			e, ok = s.ceilingSkipping(idx, startPosition+int64(size))
			return nil
		}
		return err
	})
	if err != nil {
		return 0, false
	}
	return s.base + int64(e.offset), ok
}

// checkOffsetEntry returns errBadIndex if e does not point to its batch.
func (s *Segment) checkOffsetEntry(e offsetEntry) error {
	f, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer f.release()
	sc := s.scanner(f)
	defer sc.release()
	sc.large = true // reads only the header
	_, err = s.entryFrame(&sc, e)
	if isBadFrame(err) {
		return errBadIndex
	}
	return err
}
