package record

import (
	"encoding/binary"
	"hash/crc32"
	"math/bits"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
)

// CheckRecords checks the structure of the records of a v2 batch: each record fills its length exactly, their number
// matches the header, and their offsets increase and do not exceed the batch's last offset. limit is the maximum
// decompressed size. CheckRecords does not decode the records, so it is much faster than Records. It does not check the
// CRC. The error is an *InvalidRecordError.
func CheckRecords(b Batch, limit int) error {
	var c cursor
	c.open(b, &readOptions{maxTotal: limit, budget: decompression})
	defer c.close()
	w := structure{count: c.count, before: -1}
	if c.err == nil && (c.s == nil || c.s.isWhole()) {
		return w.finish(c.records, b.LastOffsetDelta())
	}
	for c.next() {
		if int64(c.offsetDelta) <= w.before {
			return w.errOrder(c.offsetDelta)
		}
		w.read, w.before = c.read, int64(c.offsetDelta)
	}
	if c.err != nil {
		return c.err
	}
	return w.checkLast(b.LastOffsetDelta())
}

// A Verification runs Verify and CheckRecords incrementally while a batch is being read, so that each byte is checked
// while it is still in the CPU cache. The zero value is ready to use. Reset it to the zero value for the next batch.
type Verification struct {
	sum     uint32
	summed  int // number of bytes of the batch that have been processed
	records structure
}

// pieceSize is the number of bytes that are checksummed before their records are checked. The records are then in the
// L1 cache, which halves the time to step through them.
const pieceSize = 24 << 10

// More processes the bytes that were added to b since the last call. On the first call b must have at least HeaderSize
// bytes or be the whole batch.
func (v *Verification) More(b Batch) {
	for v.summed < len(b) {
		v.piece(b[:min(len(b), v.summed+pieceSize)])
	}
}

func (v *Verification) piece(b Batch) {
	table, from := crc32c.Table, posAttributes
	if b.isMessage() {
		table, from = crc32.IEEETable, posMagic
	}
	v.sum = crc32.Update(v.sum, table, b[max(v.summed, from):])
	if !v.plain(b) {
		v.summed = len(b)
		return
	}
	if v.summed == 0 {
		v.records = structure{count: b.Count(), before: -1}
	}
	v.summed = len(b)
	v.records.advance(b[HeaderSize:])
}

// plain reports whether b is an uncompressed v2 batch, whose records can be checked before all of them are read.
func (v *Verification) plain(b Batch) bool { return !b.isMessage() && b.Codec() == None }

// CRC returns the result of Verify for the complete batch, whose framing must be valid.
func (v *Verification) CRC(b Batch) error {
	if want := b.CRC(); v.sum != want {
		return corrupt(b, "crc %08x, want %08x", v.sum, want)
	}
	return nil
}

// Records returns the result of CheckRecords for the complete v2 batch.
func (v *Verification) Records(b Batch, limit int) error {
	if !v.plain(b) {
		return CheckRecords(b, limit)
	}
	if b.Count() < 0 {
		return invalid("negative record count %d", b.Count())
	}
	return v.records.finish(b[HeaderSize:], b.LastOffsetDelta())
}

// A structure checks the records of a v2 batch without decoding them.
type structure struct {
	pos    int   // of the next record
	read   int32 // number of records checked so far
	count  int32 // record count in the header
	before int64 // offset delta of the previous record, or -1
}

// finish checks the remaining records. p holds all records, and lastDelta is the batch's last offset delta.
func (w *structure) finish(p []byte, lastDelta int32) error {
	w.advance(p)
	if w.read < w.count {
		c := cursor{records: p, count: w.count, pos: w.pos, read: w.read, maxRecord: Unlimited}
		if !c.next() {
			return c.err
		}
		return w.errOrder(c.offsetDelta)
	}
	if rest := len(p) - w.pos; rest > 0 {
		return invalid("%d bytes after the last of %d records", rest, w.count)
	}
	return w.checkLast(lastDelta)
}

func (w *structure) errOrder(offsetDelta int32) error {
	return invalid("record %d has offset delta %d, which is not greater than the previous delta %d", w.read, offsetDelta, w.before)
}

func (w *structure) checkLast(lastDelta int32) error {
	if w.before > int64(lastDelta) {
		return invalid("last record has offset delta %d, which exceeds the batch's last offset delta %d", w.before, lastDelta)
	}
	return nil
}

// advance moves past the valid, complete records in p. It stops at the first other record without reporting why.
func (w *structure) advance(p []byte) {
	for w.read < w.count {
		var r layout
		next, err := parseRecord(p, w.pos, &r)
		if err != nil || int64(r.offsetDelta) <= w.before {
			return
		}
		like := p[w.pos:]
		w.pos, w.read, w.before = next, w.read+1, int64(r.offsetDelta)
		w.skipSimilar(p, like)
	}
}

// skipSimilar moves past the records that have the same shape as the valid record at the start of like. Usually that is
// nearly all records of a batch.
func (w *structure) skipSimilar(p, like []byte) {
	s, ok := shapeOf(like)
	if !ok {
		return
	}
	at, left, before := s.walk(p, w.pos, w.count-w.read, s.encode(w.before))
	w.pos, w.read, w.before = at, w.count-left, s.decode(before)
}

// A shape describes consecutive records whose timestamp deltas have the same encoded size, and likewise their offset
// deltas.
type shape struct {
	size       int    // encoded size of both deltas
	mask, bits uint64 // the bits of the deltas that are equal in all such records, and their values
	offset     uint64 // mask of the offset delta
	shift      int    // bit position of the offset delta
}

// shapeOf returns the shape of the valid record at the start of p. ok is false if the record has 8 KiB or more, or its
// deltas are too long for the fast path.
func shapeOf(p []byte) (s shape, ok bool) {
	if len(p) < 16 {
		return s, false
	}
	length := varintBytes(binary.LittleEndian.Uint64(p))
	if length > 2 {
		return s, false
	}
	word := binary.LittleEndian.Uint64(p[length+1:])
	timestamp := varintBytes(word)
	s.size = timestamp + varintBytes(word>>(8*timestamp&63))
	if s.size > 8 || s.size-timestamp > 3 {
		return s, false
	}
	s.shift = 8 * timestamp
	s.offset = lowBytes(s.size) &^ lowBytes(timestamp)
	s.mask = moreBytes&lowBytes(s.size) | 1<<s.shift // rejects a negative offset delta
	s.bits = moreBytes & lowBytes(s.size) & word
	return s, true
}

// walk moves past up to left records of shape s, starting at position at. It stops at a record that is incomplete, has
// another shape, or has a key or value of 8 KiB or more. It returns the position reached, the number of records left,
// and the last offset delta. That delta and before are in encoded form.
//
// This is the innermost loop when a whole log is checked. The checksum costs only 4 ns per 100 bytes, so every
// nanosecond here is measurable. The loop therefore keeps its variables in registers, loads several bytes at once, and
// compares without decoding. Offset deltas of equal encoded size compare like their words. The value's length is
// compared with the only length that makes the fields fill the record.
func (s *shape) walk(p []byte, at int, left int32, before uint64) (int, int32, uint64) {
	size := 0 // of the previous record
	for left > 0 && at >= 0 && at < len(p)-16 {
		var i, end int
		word := binary.LittleEndian.Uint64(p[at:])
		switch { // skip the length and the attributes byte
		case word&0x81 == 0:
			i, end = at+2, at+1+int(word&0x7f>>1)
			word = binary.LittleEndian.Uint64(p[at+2:])
		case word&0x8081 == 0x80:
			i, end = at+3, at+2+int((word&0xffff+word&0x7f)>>2-0x20)
			word = binary.LittleEndian.Uint64(p[at+3:])
		default:
			return at, left, before
		}
		offset := word & s.offset
		if word&s.mask != s.bits || offset <= before {
			break
		}
		i += s.size
		key := int(p[i])
		switch {
		case key&0x81 == 0 || key == 1: // 1 is null
		case key&1 == 0 && p[i+1] < 0x80:
			i, key = i+1, key&0x7f|int(p[i+1])<<7
		default:
			return at, left, before
		}
		i += key >> 1 // the last byte before the value
		if i < 0 || i >= len(p)-9 || i >= end || end > len(p) {
			break
		}
		word = binary.LittleEndian.Uint64(p[i+1:])
		length := uint64(end-i-3) << 1 // excludes the length's own byte and the header count of zero
		if word&0x80 == 0 {
			word &= 0xff
		} else {
			word &= 0xffff
			length -= 2
			length += length&^0x7f + 0x80
		}
		if word^length|uint64(p[end-1]) != 0 && !valueAndHeaders(p[:end:end], i+1) {
			break
		}
		if end-at == size { // lets the CPU predict the next position instead of waiting for the length
			at += size
		} else {
			at, size = end, end-at
		}
		before = offset
		left--
	}
	return at, left, before
}

// valueAndHeaders reports whether p[i:] consists of exactly a value and at most 63 headers.
func valueAndHeaders(p []byte, i int) bool {
	_, i = cutSpan(p, i)
	return i != nowhere && i < len(p) && p[i]&0x81 == 0 && checkHeaders(p, i+1, int(p[i]>>1)) == nil
}

// encode returns an offset delta as it appears in the word of deltas of a record with this shape.
func (s *shape) encode(delta int64) uint64 {
	v := uint64(delta) << 1
	return (v&0x7f|v<<1&0x7f00|v<<2&0x7f0000)<<s.shift | s.bits&s.offset
}

// decode is the inverse of encode.
func (s *shape) decode(v uint64) int64 {
	v >>= s.shift
	return int64(v&0x7f|v>>1&0x3f80|v>>2&0x1fc000) >> 1
}

// lowBytes is a mask of the first n bytes of a word.
func lowBytes(n int) uint64 { return 1<<(8*n) - 1 }

// moreBytes has the varint continuation bit of every byte set.
const moreBytes = 0x8080808080808080

// varintBytes returns the size of the varint at the start of word, or 9 if it is longer than the word.
func varintBytes(word uint64) int { return bits.TrailingZeros64(^word&moreBytes)>>3 + 1 }
