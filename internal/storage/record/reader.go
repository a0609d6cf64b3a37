package record

import "encoding/binary"

// A Field is a key, a value or the headers of the current record of a Reader. It is valid until the next record.
// The fields of a large compressed record are not in memory, and are decompressed again when they are read.
type Field struct {
	data []byte
	size int     // -1 is null
	s    *stream // nil if the field is in data
	at   int64   // position in s
}

func heldField(data []byte) Field {
	if data == nil {
		return Field{size: -1}
	}
	return Field{data: data, size: len(data)}
}

// IsNull reports whether the field is null, which is not the same as empty.
func (f Field) IsNull() bool { return f.size < 0 }

// Len returns the number of bytes, 0 for null.
func (f Field) Len() int { return max(f.size, 0) }

// Each passes the bytes to visit in pieces, each of which is valid only during the call. To avoid decompressing the
// batch from its start, read the fields of a record in order and only once.
func (f Field) Each(visit func([]byte)) { f.each(0, visit) }

func (f Field) each(replay int, visit func([]byte)) {
	switch {
	case f.size <= 0:
	case f.s == nil:
		visit(f.data)
	default:
		f.s.replay(replay, f.at).mustRead(int64(f.size), visit)
	}
}

// Head returns at most cap(buffer) bytes from the start of the field. It uses the empty buffer only if the field is not in memory.
func (f Field) Head(buffer []byte) []byte {
	if f.s == nil {
		return f.data[:min(len(f.data), cap(buffer))]
	}
	head := buffer
	f.s.replay(0, f.at).mustRead(int64(min(f.Len(), cap(buffer))), func(piece []byte) { head = append(head, piece...) })
	return head
}

// Bytes returns the whole field, nil for null. It allocates Len bytes if the field is not in memory.
func (f Field) Bytes() []byte {
	if f.s == nil || f.IsNull() {
		return f.data
	}
	data := make([]byte, 0, f.size)
	f.Each(func(piece []byte) { data = append(data, piece...) })
	return data
}

// A Reader reads and validates the records of a batch of any format, in memory that depends neither on the decompressed
// size of the batch nor on the size of a record. An open Reader holds a part of the decompression budget of the process,
// so its user must not block, and must not open another one, before Close.
type Reader struct {
	Offset     int64
	Timestamp  int64
	Key, Value Field

	timestampType TimestampType
	b             Batch
	cursor        cursor  // for v2
	wrapped       wrapped // for a wrapper
	messagesLeft  int     // for v0 and v1
	err           error   // for v0 and v1
}

// Open puts the Reader before the first record of b. Err reports a failure. The caller must call Close.
func (r *Reader) Open(b Batch) { r.open(b, &readOptions{maxTotal: Unlimited, budget: decompression}) }

func (r *Reader) open(b Batch, o *readOptions) {
	*r = Reader{b: b, timestampType: b.TimestampType()}
	switch {
	case !b.isMessage():
		r.cursor.open(b, o)
	case b.Codec() == None:
		r.messagesLeft = 1
	default:
		r.err = r.wrapped.open(b, o)
		r.messagesLeft = r.wrapped.count
	}
}

// Close releases the memory of the Reader.
func (r *Reader) Close() {
	r.cursor.close()
	r.wrapped.s.close()
	r.wrapped.s = nil
}

// Err returns why Next returned false, or nil at the end of a valid batch. The errors are those of Batch.Records.
func (r *Reader) Err() error {
	if r.err != nil {
		return r.err
	}
	return r.cursor.err
}

// Next moves to the next record.
func (r *Reader) Next() bool {
	if r.b.isMessage() {
		return r.nextMessage()
	}
	c := &r.cursor
	if !c.next() {
		return false
	}
	r.Offset, r.Timestamp = r.b.BaseOffset()+int64(c.offsetDelta), r.b.BaseTimestamp()+c.timestampDelta
	if r.timestampType == LogAppendTime {
		r.Timestamp = r.b.MaxTimestamp()
	}
	r.Key, r.Value = c.field(c.key), c.field(c.value)
	return true
}

func (r *Reader) nextMessage() bool {
	if r.messagesLeft == 0 || r.err != nil {
		return false
	}
	r.messagesLeft--
	if r.wrapped.s != nil {
		r.err = r.wrapped.next(r)
	} else {
		r.Offset, r.Timestamp = r.b.BaseOffset(), r.b.MaxTimestamp()
		r.err = r.setMessage(r.b)
	}
	return r.err == nil
}

// setMessage sets the key and the value from an uncompressed message.
func (r *Reader) setMessage(b Batch) error {
	m, err := b.parseMessage()
	r.Key, r.Value = heldField(m.key), heldField(m.value)
	return err
}

// headers returns the number of headers of the current record and their encoded bytes.
func (r *Reader) headers() (count int, encoded Field) {
	if r.cursor.headerCount == 0 {
		return 0, Field{}
	}
	return r.cursor.headerCount, r.cursor.field(r.cursor.headers)
}

// HeadersSize returns the encoded size of the current record's headers.
func (r *Reader) HeadersSize() int {
	_, encoded := r.headers()
	return encoded.Len()
}

// AppendHeaders appends the headers of the current record, whose values are valid until the next record. Its memory grows with
// HeadersSize.
func (r *Reader) AppendHeaders(dst []Header) []Header {
	count, encoded := r.headers()
	data, i := encoded.Bytes(), 0
	for range count {
		var key, value span
		key, i = cutSpan(data, i)
		value, i = cutSpan(data, i)
		dst = append(dst, Header{Key: string(key.of(data)), Value: value.of(data)})
	}
	return dst
}

// position returns how many decompressed bytes of a compressed batch lie before the end of the current record.
func (r *Reader) position() int64 {
	switch c := &r.cursor; {
	case r.wrapped.s != nil:
		return r.wrapped.s.position()
	case c.large:
		return c.s.position()
	default:
		return c.s.base + int64(c.pos)
	}
}

// Int64Header returns the value of the last header with a name as a big-endian number. It reports false if there is no
// such header or its value does not have 8 bytes.
func (r *Reader) Int64Header(name string) (value int64, ok bool) {
	var buffer [9]byte
	data, _ := r.AppendHeader(buffer[:0], name)
	if len(data) != 8 {
		return 0, false
	}
	return int64(binary.BigEndian.Uint64(data)), true
}

// AppendHeader appends as much of the value of the last header with a name as the capacity of dst allows.
func (r *Reader) AppendHeader(dst []byte, name string) (_ []byte, found bool) {
	count, encoded := r.headers()
	switch {
	case count == 0:
		return dst, false
	case encoded.s == nil:
		data, found := r.cursor.header(name)
		return appendWithin(dst, data), found
	}
	k := skimmer{s: encoded.s.replay(0, encoded.at), start: encoded.at, size: encoded.size}
	key, value := make([]byte, 0, len(name)+1), make([]byte, 0, cap(dst)-len(dst))
	for range count {
		key = key[:0]
		k.field(func(piece []byte) { key = appendWithin(key, piece) })
		if string(key) != name {
			k.field(nil)
			continue
		}
		value, found = value[:0], true
		k.field(func(piece []byte) { value = appendWithin(value, piece) })
	}
	return append(dst, value...), found
}

// appendWithin appends as much of data as fits into the capacity of dst.
func appendWithin(dst, data []byte) []byte {
	return append(dst, data[:min(len(data), cap(dst)-len(dst))]...)
}
