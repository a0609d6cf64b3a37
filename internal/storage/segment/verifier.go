package segment

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"math"
	"math/bits"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A verifier reads and verifies every batch of a file. A batch is valid if its framing and checksum are correct and its
// offsets come after those of the previous batch:
//
//	valid     corrupt                 valid
//	+--------+-----------------------+--------+
//	| 10..19 |  ?                    | 40..49 |   quarantined: offsets [20,40)
//	+--------+-----------------------+--------+
//	          ^ length field: may be intact
//
// After corrupt bytes it searches for the next valid batch: first where the length field points, then where it would
// point with one bit flipped, and finally at every byte.
//
// The checksum does not cover the base offset. So a batch that follows an offset gap, such as compaction leaves, is
// valid only if it does not overlap the next batch, and the gap is not a single bit flip too large for compaction to
// have caused. The log must also not continue inside the gap; see afterMisplaced.
type verifier struct {
	r     *batchReader
	next  int64 // smallest offset that the next batch may have
	bound int64 // all offsets are below it
	gap   bool  // the last valid batch followed an offset gap
	tail  bool  // no valid batch follows the last corrupt range

	// budget limits how many bytes are read to verify the checksums of candidates. Without it, a corrupt range full of
	// bytes that resemble long batches would take quadratic time.
	budget int64

	// loadOffsets returns the offset index, which shows how far to look for misplaced batches. If it is nil, the
	// verifier looks no further than misplacedBytesMax.
	loadOffsets func() *indexView[offsetEntry]
	offsets     *indexView[offsetEntry] // nil until it is needed
	ahead       scanner                 // reads the headers that the reader has not buffered
	lookahead   *lookahead              // the latest one, or nil
}

// newVerifier returns a verifier for the first limit bytes of the file, whose offsets must be below bound.
func newVerifier(files *fileSet, f *openFile, limit, bound int64) *verifier {
	r := newBatchReader(files, nil, f, 0, limit)
	ahead := scanner{file: f, limit: limit, large: true}
	return &verifier{r: r, ahead: ahead, next: files.base, bound: bound, budget: 4*limit + 64<<20}
}

func (p *verifier) release() {
	p.r.release()
	p.ahead.release()
}

// step returns either the next valid batch or a corrupt range, which has a nonzero Size. The error is io.EOF at the end
// of the file, or an I/O error. If no valid batch follows a corrupt range, step sets tail and the range's End is
// unknown.
func (p *verifier) step() (Located, Damage, error) {
	l, err := p.r.next()
	if err == nil {
		if err = p.check(l); err != nil {
			p.r.position = l.Position
		} else if p.r.n == 0 { // check overwrote the reader's buffer, so read the batch again
			p.r.position = l.Position
			l, err = p.r.next()
		}
	}
	if err == nil {
		p.gap = l.Batch.BaseOffset() > p.next
		p.next = l.Batch.LastOffset() + 1
		return l, Damage{}, nil
	}
	if err == io.EOF || !isCorruption(err) {
		return Located{}, Damage{}, err
	}
	d, err := p.skip(err)
	if err == nil && invariant.Enabled() {
		invariant.Assert(p.checkSkipped(d))
	}
	return Located{}, d, err
}

// checkSkipped checks that the reader has moved past a corrupt range. Callers would take an empty one for a batch.
func (p *verifier) checkSkipped(d Damage) error {
	if d.Size <= 0 || d.end() != p.r.position {
		return fmt.Errorf("verifier is at byte %d after skipping %v", p.r.position, d)
	}
	return nil
}

func isCorruption(err error) bool { return isBadFrame(err) || errors.Is(err, record.ErrCorrupt) }

// check verifies the checksum and offsets of the batch that the reader returned last.
func (p *verifier) check(l Located) error {
	if err := l.Batch.Verify(); err != nil {
		return err
	}
	from := l.Batch.BaseOffset() // for a wrapper, this is its last offset too
	last := l.Batch.LastOffset()
	if from < p.next || last < from || last >= p.bound {
		return badFrame("offsets %d-%d are outside the expected range [%d,%d)", from, last, p.next, p.bound)
	}
	tooFarForCompaction := (from-p.next)>>31 != 0 // the offsets of one segment differ by less than 2^31
	if tooFarForCompaction && bits.OnesCount64(uint64(from^p.next)) == 1 {
		return badFrame("base offset %d differs from the expected offset %d by a bit flip", from, p.next)
	}
	if from > p.next && p.overlapsNext(l, last) {
		return badFrame("offsets %d-%d overlap the next batch", from, last)
	}
	if from == p.next { // only a batch after a gap can be misplaced
		return nil
	}
	f, err := p.afterMisplaced(p.r.frame)
	switch err {
	case nil:
		return badFrame("offsets %d-%d are misplaced: the log continues with offset %d at byte %d",
			from, last, f.base, f.position)
	case ErrNotFound:
		return nil
	}
	return err
}

// overlapsNext reports whether the next valid batch after l starts at or below offset last. It may overwrite the
// reader's buffer.
func (p *verifier) overlapsNext(l Located, last int64) bool {
	end := l.Position + int64(l.Batch.Size())
	f, err := p.r.frameAt(end)
	suspect := f.base < p.next || !inRange(f.base, p.r.files.base)
	if isBadFrame(err) || err == nil && suspect { // the next header is corrupt itself, so it shows nothing
		position := p.r.position
		p.r.position = end
		f, err = p.search()
		p.r.position = position
	}
	return err == nil && f.base >= p.next && f.base <= last
}

// skip returns the corrupt range that starts at the reader's position and advances the reader past it.
func (p *verifier) skip(cause error) (Damage, error) {
	d := Damage{Position: p.r.position, First: p.next, End: p.next, Err: cause}
	if inner := (*CorruptError)(nil); errors.As(cause, &inner) {
		d.Err = inner.Err // the Damage already has the position
	}
	f, err := p.resume()
	p.tail = errors.Is(err, ErrNotFound)
	if p.tail {
		d.Size = p.r.limit - d.Position
		p.r.position = p.r.limit
		return d, nil
	}
	if err != nil {
		return d, err
	}
	d.Size = f.position - d.Position
	d.End = f.base
	p.r.position = f.position
	p.next = f.base
	p.r.last = f.base - 1
	return d, nil
}

// resume is like search, but also skips misplaced batches.
func (p *verifier) resume() (frame, error) {
	f, err := p.search()
	if err != nil {
		return f, err
	}
	after, err := p.afterMisplaced(f)
	if err == ErrNotFound {
		after, err = p.afterShifted(f)
	}
	if err == ErrNotFound {
		return f, nil
	}
	return after, err
}

// search returns the first valid batch after the reader's position, or ErrNotFound.
func (p *verifier) search() (frame, error) {
	if f, sure, err := p.byLength(); sure || err == nil {
		return f, err
	}
	return p.byContent()
}

// byLength looks for a valid batch where the length field points, and then where it would point with one bit flipped.
// sure is true if no further search is needed: a batch was found, or the corrupt batch extends to the end of the file.
func (p *verifier) byLength() (f frame, sure bool, err error) {
	var head [record.HeaderSize]byte
	position := p.r.position
	n := min(int64(len(head)), p.r.limit-position)
	if err := p.r.readFull(head[:n], position); err != nil {
		return frame{}, false, err
	}
	if n < record.HeaderSize {
		return frame{}, true, ErrNotFound
	}
	length := binary.BigEndian.Uint32(head[8:])
	base := int64(binary.BigEndian.Uint64(head[:]))
	endsFile := position+record.LogOverhead+int64(length) == p.r.limit
	headerFits := base == p.next && head[magicAt] == 2
	if endsFile && headerFits { // a search could only find bytes of its records that resemble a batch
		return frame{}, true, ErrNotFound
	}
	if f, err := p.candidate(position + record.LogOverhead + int64(length)); err == nil {
		return f, true, nil
	}
	if base < p.next && p.hasValidChecksum(position) { // a misplaced batch, whose length is correct
		return frame{}, false, ErrNotFound
	}
	for bit := range 31 {
		f, err := p.candidate(position + record.LogOverhead + int64(length^1<<bit))
		if err == nil && f.base == p.next+offsetCount(head[:]) { // a wrong guess may hit a later batch
			return f, true, nil
		}
	}
	return frame{}, false, ErrNotFound
}

func (p *verifier) hasValidChecksum(position int64) bool {
	f, err := p.r.frameAt(position)
	return err == nil && p.r.verifyChecksum(f) == nil
}

// offsetCount returns the number of offsets that a batch covers according to its header.
func offsetCount(head []byte) int64 {
	if head[magicAt] < 2 {
		return 1
	}
	return int64(record.Batch(head).LastOffsetDelta()) + 1
}

// byContent searches for a valid batch at every byte position.
func (p *verifier) byContent() (frame, error) {
	window := make([]byte, chunkSize)
	for start := p.r.position + 1; start < p.r.limit-minFrame; {
		n := min(int64(len(window)), p.r.limit-start)
		if err := p.r.readFull(window[:n], start); err != nil {
			return frame{}, err
		}
		if bytes.Count(window[:n], []byte{0}) == int(n) { // a hole has no header
			start += n - minFrame + 1
			continue
		}
		i := 0
		for ; int64(i)+minFrame <= n; i++ {
			if !p.plausible(window[i:]) {
				continue
			}
			f, err := p.candidate(start + int64(i))
			if err != ErrNotFound {
				return f, err
			}
			if p.budget < 0 {
				return frame{}, ErrNotFound
			}
		}
		start += int64(i)
	}
	return frame{}, ErrNotFound
}

// plausible is a cheap test of whether b could start with a batch header.
func (p *verifier) plausible(b []byte) bool {
	if b[magicAt] > 2 {
		return false
	}
	offset := int64(binary.BigEndian.Uint64(b))
	length := int64(int32(binary.BigEndian.Uint32(b[8:])))
	return p.canHaveOffsets(offset, offset) && length >= minLength
}

// canHaveOffsets reports whether the next valid batch can have the offsets from first to last.
func (p *verifier) canHaveOffsets(first, last int64) bool {
	return first >= p.next && last < p.bound && last-p.r.files.base <= math.MaxInt32
}

// candidate returns the batch at position if it is valid, and otherwise ErrNotFound. For a wrapper it decompresses the
// batch to find the true base offset.
func (p *verifier) candidate(position int64) (frame, error) {
	if position <= p.r.position || position >= p.r.limit {
		return frame{}, ErrNotFound
	}
	f, err := p.r.frameAt(position)
	if isBadFrame(err) {
		return frame{}, ErrNotFound
	}
	if err != nil {
		return frame{}, err
	}
	if !p.canHaveOffsets(f.base, f.last) {
		return frame{}, ErrNotFound
	}
	p.budget -= int64(f.size)
	if p.budget < 0 {
		return frame{}, ErrNotFound
	}
	if err := p.r.verifyChecksum(f); err != nil {
		if errors.Is(err, ErrCorrupt) {
			err = ErrNotFound
		}
		return frame{}, err
	}
	if p.hasSuspectBase(f) {
		return frame{}, ErrNotFound
	}
	if f.wrapper && f.size < hugeBatch {
		sc := scanner{file: p.r.file, limit: p.r.limit}
		if f.base, err = firstOffset(&sc, f); isBadFrame(err) {
			return frame{}, ErrNotFound
		}
		f.base = max(f.base, p.next)
	}
	return f, err
}

// hasSuspectBase reports whether the base offset of a batch that follows a corrupt range must be wrong. That is the
// case if the batch overlaps the next one. It is also the case if the corrupt range is large enough for a batch but
// would cover no offsets, unless the next batch starts exactly where this one ends.
func (p *verifier) hasSuspectBase(f frame) bool {
	suspect := f.base == p.next && f.position-p.r.position >= record.HeaderSize
	next, err := p.r.frameAt(f.end())
	if err != nil || next.base < p.next {
		return suspect
	}
	overlapsNext := next.base <= f.last
	gapFollows := next.base > f.last+1
	return overlapsNext || suspect && gapFollows
}

// frameAt reads the header at position without changing the reader's buffer.
func (r *batchReader) frameAt(position int64) (frame, error) {
	left := max(r.limit-position, 0)
	if skip := position - r.start; skip >= 0 && skip+record.HeaderSize <= int64(r.n) {
		return parseFrame(r.chunk[skip:r.n], position, left)
	}
	var head [record.HeaderSize]byte
	n := min(left, record.HeaderSize)
	if _, err := r.file.ReadAt(head[:n], position); err != nil {
		if err == io.EOF {
			err = errTorn
		}
		return frame{}, err
	}
	return parseFrame(head[:n], position, left)
}

// verifyChecksum verifies the checksum of a batch without loading the whole batch. It overwrites the reader's buffer.
func (r *batchReader) verifyChecksum(f frame) error {
	head := make([]byte, record.HeaderSize)
	n := min(len(head), f.size)
	if err := r.readFull(head[:n], f.position); err != nil {
		return err
	}
	var sum hash.Hash32
	var skip int64 // the checksum is in the last four of these bytes
	if f.magic < 2 {
		sum = crc32.NewIEEE()
		skip = magicAt
	} else {
		sum = crc32c.New()
		skip = checksummedAt
	}
	body := io.NewSectionReader(r.file, f.position+skip, int64(f.size)-skip)
	r.rebase(chunkSize) // the chunk is used as a buffer
	if _, err := io.CopyBuffer(onlyWriter{sum}, body, r.chunk[:]); err != nil {
		return err
	}
	if want := binary.BigEndian.Uint32(head[skip-4:]); sum.Sum32() != want {
		return r.corrupt(badFrame("crc %08x, want %08x", sum.Sum32(), want))
	}
	return nil
}

// verifyHuge verifies a batch of at least hugeBatch bytes. It first tests whether the highest bit of the length field
// is flipped, which saves reading a large part of the segment.
func (r *batchReader) verifyHuge(f frame) error {
	length := uint(f.size - record.LogOverhead)
	shorter := f
	shorter.size -= 1 << (bits.Len(length) - 1)
	_, err := r.frameAt(shorter.end())
	if err == nil && shorter.size >= smallest[f.magic] && r.verifyChecksum(shorter) == nil {
		err := badFrame("batch size %d differs from the true size %d by a bit flip", f.size, shorter.size)
		return r.corrupt(err)
	}
	return r.verifyChecksum(f)
}

// HasBatch reports whether the file contains a valid batch, even after corrupt bytes.
func (s *Segment) HasBatch() (bool, error) {
	f, err := s.log.acquire()
	if err != nil {
		return false, err
	}
	defer f.release()
	p := newVerifier(&s.files, f, s.size.Load(), math.MaxInt64)
	defer p.release()
	_, _, err = p.step()
	if err == io.EOF || p.tail {
		return false, nil
	}
	return err == nil, err
}

// VerifyEnd verifies the whole segment and returns the offset after the last valid batch whose offsets are below bound.
// certain is false if the file ends in corrupt bytes. It is also false if that batch follows an offset gap, because the
// checksum does not cover the base offset.
func (s *Segment) VerifyEnd(bound int64) (end int64, certain bool, err error) {
	f, err := s.log.acquire()
	if err != nil {
		return 0, false, err
	}
	defer f.release()
	p := newVerifier(&s.files, f, s.size.Load(), bound)
	defer p.release()
	from := s.base   // smallest possible offset of the last batch
	last := int64(0) // position of the last batch
	for {
		before := p.next
		l, _, err := p.step()
		if err == io.EOF {
			return p.next, !p.tail && !p.gapAt(last, from), nil
		}
		if err != nil {
			return 0, false, err
		}
		from = before
		last = l.Position
	}
}

// gapAt reports whether the last valid batch, at position, starts above offset from. A wrapper has to be decompressed
// to find its first offset.
func (p *verifier) gapAt(position, from int64) bool {
	if !p.gap {
		return false
	}
	f, err := p.r.frameAt(position)
	if err != nil || !f.wrapper {
		return true
	}
	sc := scanner{file: p.r.file, limit: p.r.limit}
	base, err := firstOffset(&sc, f)
	return err != nil || base > from
}
