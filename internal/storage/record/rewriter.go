package record

import (
	"encoding/binary"
	"hash/crc32"
	"math"
)

// rewrittenMax returns the size limit for a rewritten set where max.message.bytes does not apply. Without a limit, a
// batch that only its producer's encoder can compress well would take memory out of proportion to its size.
func rewrittenMax(set []byte) int { return int(min(max(16<<20, 8*int64(len(set))), batchSizeMax)) }

// A rewriter writes the records of a Reader as a v2 batch, as messages or as a wrapper. It holds neither the
// uncompressed records nor a large record in memory. Its Readers share its lease.
type rewriter struct {
	packer
	lease lease

	batch    Builder    // tracks the header of a v2 batch
	set      SetBuilder // tracks the fields of messages
	oversize int64      // size of a record that no format can hold, or 0
}

// newRewriter returns a rewriter. The caller must close it, after its Readers.
func newRewriter() *rewriter {
	w := &rewriter{lease: lease{budget: decompression}}
	w.packer.lease = &w.lease
	return w
}

func (w *rewriter) close() {
	w.packer.close()
	w.lease.release()
}

// beginBatch starts a v2 batch of at most limit bytes after dst. A limit of 0 is that of the format.
func (w *rewriter) beginBatch(dst []byte, o BuilderOptions, limit int) {
	w.batch.Reset(o)
	w.begin(append(dst, make([]byte, HeaderSize)...), len(dst), o.Codec, o.Level, 2, sizeLimit(limit))
}

// beginSet is beginBatch for messages, or for a wrapper if there is a codec. It discards an unfinished set.
func (w *rewriter) beginSet(dst []byte, o SetOptions, limit int) {
	w.set = SetBuilder{opts: o, maxTimestamp: -1, lastOffset: -1}
	start := len(dst)
	if o.Codec != None {
		dst = w.set.appendMessage(dst, 0, 0, o.Codec, nil, nil)
	}
	w.begin(dst, start, o.Codec, o.Level, o.Magic, sizeLimit(limit))
}

func sizeLimit(limit int) int {
	if limit <= 0 {
		return batchSizeMax
	}
	return min(limit, batchSizeMax)
}

// add appends the current record of r with an offset. It does nothing once the output is too large.
func (w *rewriter) add(r *Reader, offset int64) {
	switch {
	case w.isFull():
	case w.magic == 2:
		w.addRecord(r, offset)
	default:
		w.addMessage(r, offset)
	}
}

func (w *rewriter) addRecord(r *Reader, offset int64) {
	timestampDelta, offsetDelta := w.batch.deltas(offset, r.Timestamp)
	w.batch.admit(offset, r.Timestamp)
	headerCount, headers := r.headers()
	size := int64(1+varintSize(timestampDelta)+varintSize(offsetDelta)+varintSize(int64(r.Key.size))+varintSize(int64(r.Value.size))+
		varintSize(int64(headerCount))) + int64(r.Key.Len()) + int64(r.Value.Len()) + int64(headers.Len())
	if size > math.MaxInt32 {
		w.oversize = size
		return
	}
	p := append(binary.AppendVarint(w.buf, size), 0)
	p = binary.AppendVarint(binary.AppendVarint(p, timestampDelta), offsetDelta)
	p = w.appendField(binary.AppendVarint(p, int64(r.Key.size)), &r.Key)
	p = w.appendField(binary.AppendVarint(p, int64(r.Value.size)), &r.Value)
	w.buf = w.appendField(binary.AppendVarint(p, int64(headerCount)), &headers)
	w.wrote()
}

// appendField appends a field to p, which is the packer's buffer, and returns the new buffer.
func (w *rewriter) appendField(p []byte, f *Field) []byte {
	if f.s == nil && f.size <= packerPiece {
		return append(p, f.data...)
	}
	w.buf = p
	f.Each(w.write)
	return w.buf
}

func (w *rewriter) addMessage(r *Reader, offset int64) {
	offset, timestamp := w.set.admit(offset, r.Timestamp)
	if r.Key.s == nil && r.Value.s == nil {
		w.buf = w.set.appendMessage(w.buf, offset, timestamp, None, r.Key.data, r.Value.data)
		w.wrote()
		return
	}
	be, keyAt := binary.BigEndian, posMessageKey(w.magic)
	size := int64(keyAt+8) + int64(r.Key.Len()) + int64(r.Value.Len())
	if size > math.MaxInt32 {
		w.oversize = size
		return
	}
	head := be.AppendUint32(make([]byte, keyAt), uint32(r.Key.size))
	valueSize := be.AppendUint32(nil, uint32(r.Value.size))
	w.set.putHead(head, int(size), offset, timestamp, None)

	crc := crc32.ChecksumIEEE(head[posMagic:])
	sum := func(p []byte) { crc = crc32.Update(crc, crc32.IEEETable, p) }
	r.Key.each(1, sum)
	sum(valueSize)
	r.Value.each(1, sum)
	be.PutUint32(head[posMessageCRC:], crc)

	p := w.appendField(append(w.buf, head...), &r.Key)
	w.buf = w.appendField(append(p, valueSize...), &r.Value)
	w.wrote()
}

// finish returns the dst of beginBatch or beginSet with the result appended. The error is a *TooLargeError.
func (w *rewriter) finish() ([]byte, error) {
	dst, err := w.packer.finish()
	switch {
	case err != nil:
		return nil, err
	case w.oversize > 0:
		return nil, &TooLargeError{Size: int(min(w.oversize, math.MaxInt)), Max: w.limit}
	}
	b := Batch(dst[w.start:])
	switch {
	case w.magic == 2:
		w.batch.putHeader(b)
	case w.codec != None:
		valueAt := posMessageKey(w.magic) + 8
		w.set.putHead(b, len(b), w.set.lastOffset, w.set.wrapperTimestamp(), w.codec)
		binary.BigEndian.PutUint32(b[valueAt-4:], uint32(len(b)-valueAt))
		b.setCRC()
	}
	return dst, nil
}
