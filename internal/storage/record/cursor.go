package record

import (
	"encoding/binary"
	"fmt"
	"math"
)

// A cursor reads and validates the records of a v2 batch.
type cursor struct {
	layout         // of the current record
	records []byte // all records, or the buffer of s
	pos     int    // in records, of the next record
	read    int32
	count   int32
	err     error // why next returned false, or nil at the end

	s         *stream // nil if the batch is not compressed
	maxRecord int

	// large means that the current record is not in records. Its spans count from position largeAt of the stream.
	large   bool
	largeAt int64
}

// open positions a zero cursor before the first record of a batch and stores any failure in c.err. For a compressed
// batch the caller must close the cursor. For an uncompressed batch that is unnecessary, and o is not used.
func (c *cursor) open(b Batch, o *readOptions) {
	c.records, c.count, c.maxRecord = b[HeaderSize:], b.Count(), Unlimited
	if c.count < 0 {
		c.stop(invalid("negative record count %d", c.count))
		return
	}
	if codec := b.Codec(); codec != None && c.count > 0 {
		if o.maxRecord > 0 {
			c.maxRecord = o.maxRecord
		}
		c.s = openStream(payload{c.records, codec, 2}, o)
		c.s.fill(1)
		c.records = c.s.buf
		if c.s.failure() != nil {
			c.stop(nil)
		}
	}
}

func (c *cursor) close() {
	c.s.close()
	c.s = nil
}

// stop ends the iteration with an error and returns false. A failure of the decompressor takes precedence over err,
// because it is the cause.
func (c *cursor) stop(err error) bool {
	if c.s != nil && c.s.failure() != nil {
		err = c.s.failure()
	}
	c.err, c.count = err, c.read
	return false
}

// next advances to the next record. It fails if the number of records differs from the count in the header.
func (c *cursor) next() bool {
	if c.read == c.count {
		c.checkEnd()
		return false
	}
	next, err := parseRecord(c.records, c.pos, &c.layout)
	if err != nil || next-c.pos > c.maxRecord {
		return c.nextFromStream(err)
	}
	c.pos = next
	c.read++
	return true
}

// checkEnd checks that nothing follows the last record.
func (c *cursor) checkEnd() {
	if c.err != nil {
		return
	}
	rest := len(c.records) - c.pos
	if c.s != nil {
		c.syncStream()
		c.s.fill(1)
		c.records, c.pos, rest = c.s.buf, c.s.pos, len(c.s.unread())
	}
	if rest > 0 {
		c.stop(invalid("%d bytes after the last of %d records", rest, c.count))
	} else {
		c.stop(nil)
	}
}

// syncStream moves the stream to the next record.
func (c *cursor) syncStream() {
	if !c.large {
		c.s.pos = c.pos
	}
	c.large = false
}

// nextFromStream is next for a record that is invalid, close to the size limit, or not completely in the buffer.
// parseErr is what parseRecord returned for the buffer.
func (c *cursor) nextFromStream(parseErr error) bool {
	s := c.s
	if s == nil {
		return c.fail(parseErr, c.pos == len(c.records))
	}
	c.syncStream()
	s.fill(binary.MaxVarintLen64)
	length, body := varint(s.buf, s.pos)
	switch {
	case body == nowhere || length < 0 || length > math.MaxInt32:
		return c.fail(errRecordLength, len(s.unread()) == 0)
	case length > int64(c.maxRecord):
		return c.fail(errRecordTooLarge(length, c.maxRecord), false)
	case length > int64(heldRecordMax-(body-s.pos)) && length > int64(len(s.buf)-body):
		s.pos = body
		c.records, c.pos, c.large, c.largeAt = nil, 0, true, s.position()
		if err := skimRecord(s, int(length), &c.layout); err != nil {
			return c.fail(err, false)
		}
	default:
		s.fill(body - s.pos + int(length))
		next, err := parseRecord(s.buf, s.pos, &c.layout)
		if err != nil {
			return c.fail(err, false)
		}
		c.records, c.pos = s.buf, next
	}
	if s.failure() != nil {
		return c.stop(nil)
	}
	c.read++
	return true
}

// fail stops at a record that is invalid, or missing because the data has ended.
func (c *cursor) fail(err error, missing bool) bool {
	if missing {
		return c.stop(invalid("batch has %d records, but its header says %d", c.read, c.count))
	}
	return c.stop(&InvalidRecordError{Reason: fmt.Sprintf("record %d", c.read), Err: err})
}

func errRecordTooLarge(size int64, limit int) error {
	return fmt.Errorf("%w: record size %d exceeds the configured maximum record size of %d (max.decompressed.message.bytes)",
		ErrDecompressedTooLarge, size, limit)
}

// field returns a span of the current record.
func (c *cursor) field(f span) Field {
	switch {
	case f.isNull():
		return Field{size: -1}
	case c.large:
		return Field{size: f.end - f.start, s: c.s, at: c.largeAt + int64(f.start)}
	}
	return Field{data: c.records[f.start:f.end:f.end], size: f.end - f.start}
}

// A skimmer reads the fields of one record from a stream without holding them. It does nothing after its first error.
type skimmer struct {
	s     *stream
	start int64 // position of the record's attributes in the stream
	size  int
	err   error
}

func (k *skimmer) offset() int { return int(k.s.position() - k.start) }

func (k *skimmer) left() int64 { return int64(k.size) - (k.s.position() - k.start) }

func (k *skimmer) fail(err error) {
	if k.err == nil {
		k.err = err
	}
}

func (k *skimmer) varint() int64 {
	if k.err != nil {
		return 0
	}
	v, ok := k.s.varint()
	if !ok || k.left() < 0 {
		k.fail(errRecordField)
		return 0
	}
	return v
}

// field reads a length and passes that many bytes to visit, which may be nil.
func (k *skimmer) field(visit func([]byte)) span {
	length := k.varint()
	start := k.offset()
	switch {
	case length < 0 || k.err != nil:
	case length > k.left():
		k.fail(errRecordField)
	case !k.s.read(length, visit):
		k.fail(errRecordLength)
	default:
		return span{start, k.offset()}
	}
	return span{nowhere, nowhere}
}

// skimRecord is parseRecord for a record of size bytes, after its length field, that is too large to hold.
func skimRecord(s *stream, size int, r *layout) error {
	k := skimmer{s: s, start: s.position(), size: size}
	if !s.read(1, func(p []byte) { r.attributes = int8(p[0]) }) {
		return errRecordLength
	}
	r.timestampDelta = k.varint()
	delta := k.varint()
	if r.offsetDelta = int32(delta); int64(r.offsetDelta) != delta {
		k.fail(errRecordField)
	}
	r.key = k.field(nil)
	r.value = k.field(nil)
	count := k.varint()
	if count < 0 || count > k.left()/2 {
		k.fail(errHeaderCount)
	}
	r.headerCount, r.headers = int(count), span{k.offset(), size}
	for ; count > 0 && k.err == nil; count-- {
		if k.field(nil).isNull() {
			k.fail(errHeaderKey)
		}
		k.field(nil)
	}
	if k.left() > 0 {
		k.fail(errRecordTail)
	}
	return k.err
}
