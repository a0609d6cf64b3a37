package record

import (
	"encoding/binary"
	"math"
	"slices"
)

// AppendRecords appends the encoded records of a v2 batch to dst, decompressing them if necessary, for use with a Scan.
// limit is the maximum decompressed size; 0 means DefaultMaxDecompressed. The error is an *InvalidRecordError.
func AppendRecords(dst []byte, b Batch, limit int) ([]byte, error) {
	codec := b.Codec()
	if codec == None || b.Count() == 0 {
		return append(dst, b[HeaderSize:]...), nil
	}
	s := openStream(payload{b[HeaderSize:], codec, 2}, &readOptions{maxTotal: limit, budget: decompression})
	defer s.close()
	start := len(dst)
	s.read(math.MaxInt64, func(piece []byte) {
		if len(piece) > cap(dst)-len(dst) {
			dst = slices.Grow(dst, max(len(piece), len(dst)-start)) // append would grow by a quarter only
		}
		dst = append(dst, piece...)
	})
	if err := s.failure(); err != nil {
		return dst[:start], err
	}
	return dst, nil
}

// A Scan iterates over the records of a v2 batch and decodes only the fields that the caller requests. It does not
// allocate. Compaction uses it.
type Scan struct {
	c     cursor
	start int // of the current record
}

// NewScan returns a Scan positioned before the first record. records is the output of AppendRecords, or b[HeaderSize:]
// for an uncompressed batch.
func NewScan(b Batch, records []byte) Scan {
	count := b.Count()
	s := Scan{c: cursor{records: records, count: count, maxRecord: Unlimited}}
	if count < 0 {
		s.c.count, s.c.err = 0, invalid("negative record count %d", count)
	}
	return s
}

// Next advances to the next record and validates its fields. It returns false at the end or after an error; see Err.
func (s *Scan) Next() bool {
	if s.c.err != nil {
		return false
	}
	s.start = s.c.pos
	return s.c.next()
}

// Err returns an *InvalidRecordError if the records are malformed or do not match the header, and otherwise nil.
func (s *Scan) Err() error { return s.c.err }

// OffsetDelta returns the record's offset relative to the base offset.
func (s *Scan) OffsetDelta() int32 { return s.c.offsetDelta }

// TimestampDelta returns the record's timestamp relative to the base timestamp. It is meaningless with LogAppendTime.
func (s *Scan) TimestampDelta() int64 { return s.c.timestampDelta }

// Key returns the key, which aliases the scanned bytes. ok is false if the key is null.
func (s *Scan) Key() (key []byte, ok bool) {
	return s.c.key.of(s.c.records), !s.c.key.isNull()
}

// IsTombstone reports whether the value is null.
func (s *Scan) IsTombstone() bool { return s.c.value.isNull() }

// Header returns the value of the last header with the given name. The value aliases the scanned bytes. ok is false if
// there is no such header.
func (s *Scan) Header(name string) (value []byte, ok bool) { return s.c.header(name) }

// header is Scan.Header for a record that is in memory.
func (c *cursor) header(name string) (value []byte, ok bool) {
	p, i := c.records, c.headers.start
	for range c.headerCount {
		var k, v span
		k, i = cutSpan(p, i)
		v, i = cutSpan(p, i)
		if string(k.of(p)) == name {
			value, ok = v.of(p), true
		}
	}
	return value, ok
}

// RetainOptions controls how compaction rebuilds a batch.
type RetainOptions struct {
	// DeleteHorizon, in ms, is stored in place of the base timestamp. 0 means no delete horizon. It is ignored if the
	// batch already has one.
	DeleteHorizon int64
	Level         int // compression level; 0 selects the codec's default
}

// AppendRetained appends to dst a copy of the v2 batch b that has only the records for which keep is true. records is
// the input of a Scan that finished without an error, and keep has one element per record. The copy keeps the base
// offset, last offset delta, producer, sequence number, leader epoch, codec and flags. If no record is kept, the result
// is EmptyBatch(b).
func AppendRetained(dst []byte, b Batch, records []byte, keep []bool, o RetainOptions) ([]byte, error) {
	first := slices.Index(keep, true)
	if first < 0 {
		return append(dst, EmptyBatch(b)...), nil
	}
	r := retention{b: b, records: records, keep: keep, first: first}
	if horizon, ok := b.DeleteHorizon(); ok {
		o.DeleteHorizon = horizon
	}
	start := len(dst)
	codec := b.Codec()
	if codec == None {
		dst = append(dst, b[:HeaderSize]...)
		dst = r.append(dst, o.DeleteHorizon)
	} else {
		s := scratches.Get().(*scratch)
		defer s.release()
		s.buf = r.append(s.buf[:0], o.DeleteHorizon)
		dst = append(dst, b[:HeaderSize]...)
		dst = compress(dst, s.buf, codec, o.Level, 2)
	}
	if r.bad {
		return dst[:start], invalid("records of a batch do not match its header")
	}
	size := len(dst) - start
	if size > batchSizeMax {
		return dst[:start], invalid("rebuilt batch of %d bytes exceeds the maximum batch size", size)
	}
	r.putHeader(Batch(dst[start:]), o.DeleteHorizon > 0)
	return dst, nil
}

// AppendFiltered is AppendRetained for a compressed batch of any format that is read as a stream. A Reader must have read
// the batch without an error, and at least one element of keep must be true. The error matches ErrTooLarge if the
// result would be far larger than b, which happens only if b was compressed much better than this package can.
func AppendFiltered(dst []byte, b Batch, keep []bool, o RetainOptions) ([]byte, error) {
	w := newRewriter()
	defer w.close()
	if b.isMessage() {
		w.beginSet(dst, SetOptions{Magic: b.Magic(), Codec: b.Codec(), Level: o.Level, TimestampType: b.TimestampType(), AppendTime: b.MaxTimestamp()}, rewrittenMax(b))
	} else {
		bo := BuilderOptions{
			Codec: b.Codec(), Level: o.Level, BaseOffset: b.BaseOffset(),
			TimestampType: b.TimestampType(), AppendTime: b.MaxTimestamp(), DeleteHorizon: o.DeleteHorizon,
		}
		if horizon, ok := b.DeleteHorizon(); ok {
			bo.DeleteHorizon = horizon
		}
		w.beginBatch(dst, bo.withIdentityOf(b), rewrittenMax(b))
	}
	var r Reader
	r.open(b, &readOptions{maxTotal: Unlimited, lease: &w.lease})
	defer r.Close()
	for i := 0; i < len(keep) && !w.isFull() && r.Next(); i++ {
		if keep[i] {
			w.add(&r, r.Offset)
		}
	}
	if err := r.Err(); err != nil {
		return dst, err
	}
	w.batch.SetLastOffset(b.LastOffset())
	return w.finish()
}

// A retention copies the retained records of a batch.
type retention struct {
	b       Batch
	records []byte
	keep    []bool
	first   int // index of the first record kept

	count         int
	baseTimestamp int64
	maxTimestamp  int64
	bad           bool
}

// append appends the retained records to dst. If the base timestamp changes, it re-encodes the length and timestamp
// delta of each record. Otherwise it copies each run of consecutive records in one call.
func (r *retention) append(dst []byte, horizon int64) []byte {
	r.maxTimestamp = -1
	at, run := 0, 0 // records[run:at] are retained but not yet copied
	for i, keep := range r.keep {
		head := r.headAt(at)
		if head.end == 0 {
			break // incomplete record; sets r.bad below
		}
		if keep {
			timestamp := r.retain(head.delta, i == r.first, horizon)
			if delta := timestamp - r.baseTimestamp; delta != head.delta {
				dst = append(dst, r.records[run:at]...)
				dst = appendRebased(dst, r.records[head.body], delta, r.records[head.rest:head.end])
				run = head.end
			}
		} else {
			dst = append(dst, r.records[run:at]...)
			run = head.end
		}
		at = head.end
	}
	r.bad = at != len(r.records)
	return append(dst, r.records[run:at]...)
}

// A recordHead locates the fields of a record that change when its batch is rebuilt.
type recordHead struct {
	body, rest, end int // positions of the attributes, the field after the timestamp delta, and the next record
	delta           int64
}

// headAt parses the start of the record at position at. The result's end is 0 if the record is incomplete.
func (r *retention) headAt(at int) (h recordHead) {
	length, body := varint(r.records, at)
	if body == nowhere || uint64(length) > uint64(len(r.records)-body) {
		return h
	}
	end := body + int(length)
	delta, rest := varint(r.records[:end], body+1)
	if rest == nowhere {
		return h
	}
	return recordHead{body, rest, end, delta}
}

// retain counts a retained record and returns its timestamp. The first record sets the base timestamp, unless there is
// a delete horizon.
func (r *retention) retain(delta int64, first bool, horizon int64) int64 {
	timestamp := r.b.BaseTimestamp() + delta
	if r.b.TimestampType() == LogAppendTime {
		timestamp = r.b.MaxTimestamp()
	}
	if first {
		r.baseTimestamp = timestamp
		if horizon > 0 {
			r.baseTimestamp = horizon
		}
	}
	r.count++
	r.maxTimestamp = max(r.maxTimestamp, timestamp)
	return timestamp
}

// appendRebased appends a record with a new timestamp delta.
func appendRebased(dst []byte, attributes byte, delta int64, rest []byte) []byte {
	dst = binary.AppendVarint(dst, int64(1+varintSize(delta)+len(rest)))
	dst = append(dst, attributes)
	dst = binary.AppendVarint(dst, delta)
	return append(dst, rest...)
}

// putHeader updates the copied header to describe the rebuilt batch.
func (r *retention) putHeader(batch Batch, horizon bool) {
	be := binary.BigEndian
	be.PutUint32(batch[posLength:], uint32(len(batch)-LogOverhead))
	batch[posAttributes] = 0
	if horizon {
		batch[posAttributes+1] |= attrDeleteHorizon
	}
	be.PutUint64(batch[posBaseTimestamp:], uint64(r.baseTimestamp))
	if batch.TimestampType() != LogAppendTime {
		be.PutUint64(batch[posMaxTimestamp:], uint64(r.maxTimestamp))
	}
	be.PutUint32(batch[posCount:], uint32(r.count))
	batch.setCRC()
}
