package api

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
)

// Fetch versions 0 to 3 support only message formats v0 and v1, so records are down-converted for them. A short range
// of the log is converted before the response is written, and its exact size is known. For a long range the response
// announces a size, and the records are converted a few batches at a time while they are sent. The rest of the
// announced size is padded with the start of a batch that never completes, as in Kafka's LazyDownConversionRecords. The
// type conversions limits the memory that all of this uses.

const (
	oldWholeMax = 64 << 10  // the longest range that is converted up front
	oldReadyMax = 256 << 10 // the most bytes converted up front for one response
	oldPiece    = 128 << 10 // the bytes converted at a time while sending
)

// errOldMessages is returned if message.downconversion.enable is false.
var errOldMessages = errcode.New(kerr.UnsupportedVersion, "this Fetch version requires down-conversion, but message.downconversion.enable is false for the topic; upgrade the client")

// newestFormat returns the newest message format that a version of Fetch supports.
func newestFormat(version int16) int8 {
	switch {
	case version < 2:
		return 0
	case version < 4:
		return 1
	}
	return 2
}

// oldRecords are the down-converted records of one partition. They are either converted up front, or converted while
// they are sent as a wire.Body.
type oldRecords struct {
	ctx         context.Context
	conversions *conversions

	batches   batchReader
	converter record.DownConverter
	ready     []byte
	size      int   // the length of ready, or the announced size
	next      int64 // the offset after the last batch that was read
}

// fetchOld serves a fetch before version 4. It skips ranges that are empty after conversion, such as control batches
// and batches emptied by compaction, and keeps waiting for records after them.
func (f *fetchWork) fetchOld(ctx context.Context) error {
	deadline := time.Now().Add(f.req.MaxWait)
	for {
		if err := f.s.Replicas.Fetch(ctx, &f.req, f.refs); err != nil {
			return err
		}
		if again := f.convertAll(ctx); !again {
			return nil
		}
		if f.req.MaxWait = time.Until(deadline); f.req.MaxWait <= 0 {
			return nil
		}
	}
}

// convertAll converts the records that were read. It reports whether the fetch should be repeated, because it skipped
// some batches and no partition has records or an error to return.
func (f *fetchWork) convertAll(ctx context.Context) (again bool) {
	f.old = f.old[:0]
	ready := 0
	empty := true
	for _, p := range f.refs {
		offset := p.Offset
		o := f.convert(ctx, p, ready)
		f.old = append(f.old, o)
		ready += len(o.ready)
		empty = empty && p.Result.Err == nil && o.size == 0
		again = again || p.Offset > offset
	}
	return again && empty
}

// convert takes over the slice in a partition's result and returns the down-converted records. ready is the number of
// bytes already converted up front for this response.
func (f *fetchWork) convert(ctx context.Context, p *replica.FetchPartition, ready int) (o oldRecords) {
	r := &p.Result
	if r.Err != nil {
		return o
	}
	log, err := p.Partition().Log()
	if err != nil {
		f.failPartition(r, err)
		return o
	}
	config := log.Config()
	if config.Compression == record.Zstd {
		f.failPartition(r, record.ErrUnsupportedCompression)
		return o
	}
	if !config.DownConversion && config.MessageFormat > newestFormat(f.version) {
		f.failPartition(r, errOldMessages)
		return o
	}
	for {
		if r.Read.Slice.Size() == 0 && !f.readBatch(log, p) {
			return o
		}
		o = oldRecords{ctx: ctx, conversions: f.s.conversions, batches: batchReader{slice: r.Read.Slice}, converter: record.DownConverter{
			Magic: newestFormat(f.version), Start: p.Offset, MaxDecompressed: record.Unlimited,
		}}
		r.Read.Slice = segment.Slice{}
		if err := f.s.conversions.inTurn(ctx, func() error { return o.begin(f.hardMax(p), ready) }); err != nil {
			o.Release()
			f.failPartition(r, oldError(err))
			return oldRecords{}
		}
		f.conversions += o.converter.Converted
		p.Partition().Stats().Add(replica.FetchConversions, o.converter.Converted)
		if o.size > 0 || o.next <= p.Offset {
			return o
		}
		p.Offset = o.next // nothing was left after conversion; skip these batches
	}
}

// readBatch reads again when the result has no records, and reports whether it has some now. There are two reasons for
// a second read: the first batch exceeded the size limit although its individual messages may fit, or the previous
// batches were empty after conversion.
func (f *fetchWork) readBatch(log *commitlog.Log, p *replica.FetchPartition) bool {
	r := &p.Result
	if p.MaxBytes <= 0 || p.Offset >= r.Read.Offsets.HighWatermark {
		return false
	}
	r.Read, r.Err = p.Partition().Read(log, reader.Query{Offset: p.Offset, MaxBytes: p.MaxBytes, First: segment.WholeFirst})
	if r.Err == reader.ErrPending {
		r.Err = nil // the next fetch gets the records
	}
	return r.Read.Slice.Size() > 0
}

// hardMax returns the most bytes that a partition may return. Up to version 2, a larger message is truncated, which
// tells the client to retry with a higher limit.
func (f *fetchWork) hardMax(p *replica.FetchPartition) int {
	if f.version < 3 {
		return max(p.MaxBytes, 0)
	}
	return fetchSizeMax
}

// fetchSizeMax stands for no limit.
const fetchSizeMax = 1<<31 - 1

// oldError translates a conversion error into one that old clients know.
func oldError(err error) error {
	switch {
	case errors.Is(err, record.ErrUnsupportedCompression):
		return record.ErrUnsupportedCompression
	case errors.Is(err, record.ErrInvalidRecord):
		return record.ErrCorrupt // old clients do not know INVALID_RECORD
	}
	return err
}

// begin converts enough to determine the size of the records. It converts all of a short slice. Of a long slice it
// converts only the beginning, so that the announced size can hold the first message.
func (o *oldRecords) begin(hardMax, ready int) error {
	size := o.batches.slice.Size()
	whole := size <= oldWholeMax && ready < oldReadyMax
	limit := 1
	if whole {
		limit = min(max(hardMax, 1), oldReadyMax)
	}
	b, err := o.convert(getOldBuffer(0), limit, limit)
	defer putOldBuffer(b)
	if err != nil && len(b) == 0 {
		return err // if some batches were converted, the next fetch reports the error
	}
	length := min(len(b), hardMax)
	if length == 0 || whole && o.conversions.ready.TryAcquire(int64(length)) {
		o.ready = append(o.ready, b[:length]...)
		o.size = length
		o.batches.end()
		return nil
	}
	o.size = min(max(size, len(b)), hardMax)
	o.batches.rewind()
	return nil
}

// convert appends converted batches to dst until it has limit bytes or the batches end. The conversion of a single
// batch stops at limitOfAll bytes, because no more can be sent.
func (o *oldRecords) convert(dst []byte, limit, limitOfAll int) ([]byte, error) {
	for len(dst) < limit {
		b, err := o.batches.next()
		if err == io.EOF {
			break
		}
		if err != nil {
			return dst, err
		}
		o.next = b.NextOffset()
		if dst, err = o.converter.Append(dst, b, limitOfAll); err != nil {
			return dst, err
		}
	}
	return dst, nil
}

// streamed reports whether the records have yet to be converted, which happens while they are sent.
func (o *oldRecords) streamed() bool { return len(o.ready) < o.size }

// Size returns the size of the partition's records in the response.
func (o *oldRecords) Size() int { return o.size }

// Release releases the slice and returns the memory to its budget.
func (o *oldRecords) Release() {
	o.batches.end()
	if len(o.ready) > 0 {
		o.conversions.ready.Release(int64(len(o.ready)))
		o.ready = nil
	}
}

// WriteTo writes the records, converting them piece by piece unless that was done up front. A batch that cannot be
// converted ends the records; the client gets the error when it fetches that batch next.
func (o *oldRecords) WriteTo(w io.Writer) (int64, error) {
	if !o.streamed() {
		n, err := w.Write(o.ready)
		return int64(n), err
	}
	held := sendShare{budget: o.conversions.sending}
	defer held.release()
	defer o.batches.forget() // other partitions of the response may need the memory next
	left := o.size
	for left > 0 {
		if need := 2 * o.batches.nextBytes(); need > held.size {
			held.release()
			o.batches.forget()
			if err := held.acquire(o.ctx, need); err != nil {
				return int64(o.size - left), err
			}
		}
		n, more, err := o.writePiece(w, &held, left)
		left -= n
		if err != nil {
			return int64(o.size - left), err
		}
		if !more {
			break
		}
	}
	err := writeFiller(w, left)
	return int64(o.size), err
}

// writePiece converts a few batches and writes at most left bytes of them. more reports whether further batches may
// follow.
func (o *oldRecords) writePiece(w io.Writer, held *sendShare, left int) (n int, more bool, err error) {
	piece := getOldBuffer(oldPiece)
	defer func() { putOldBuffer(piece) }()
	var bad error
	err = o.conversions.inTurn(o.ctx, func() error {
		piece, bad = o.convert(piece, min(oldPiece, left), left)
		return nil
	})
	if err == nil && bad != nil && !isInvalidBatch(bad) {
		err = bad
	}
	if err != nil {
		return 0, false, err
	}
	n, err = held.write(w, piece[:min(len(piece), left)])
	return n, n > 0 && bad == nil, err
}

// isInvalidBatch reports whether err is caused by the contents of a batch and not by an I/O failure.
func isInvalidBatch(err error) bool {
	return errors.Is(err, record.ErrCorrupt) || errors.Is(err, record.ErrInvalidRecord) || errors.Is(err, record.ErrUnsupportedCompression)
}

// zeros pads a response.
var zeros [32 << 10]byte

// writeFiller writes size bytes of padding, which clients parse as a truncated batch and ignore.
func writeFiller(w io.Writer, size int) error {
	head := record.Filler(size)
	for piece := head[:min(size, len(head))]; size > 0; piece = zeros[:min(size, len(zeros))] {
		n, err := w.Write(piece)
		if err != nil {
			return err
		}
		size -= n
	}
	return nil
}

// A batchReader reads the batches of a slice in order.
type batchReader struct {
	slice    segment.Slice
	position int    // the position of the next batch in the slice
	buf      []byte // the bytes of the slice starting at bufAt
	bufAt    int
}

// rewind returns to the first batch and releases the buffer.
func (r *batchReader) rewind() {
	r.forget()
	r.position, r.bufAt = 0, 0
}

// forget releases the buffer but keeps the position. The following call of next reads from the slice again.
func (r *batchReader) forget() {
	putOldBuffer(r.buf)
	r.buf, r.bufAt = nil, r.position
}

// end releases the buffer and the slice.
func (r *batchReader) end() {
	r.rewind()
	r.slice.Release()
	r.slice = segment.Slice{}
}

// nextBytes returns the buffer size that next needs: oldPiece, or the size of the next batch if that is larger.
func (r *batchReader) nextBytes() int64 {
	var head [record.LogOverhead]byte
	if _, err := r.slice.ReadAt(head[:], int64(r.position)); err != nil {
		return oldPiece // next will report the error
	}
	size := int64(int32(binary.BigEndian.Uint32(head[8:]))) + record.LogOverhead
	return max(oldPiece, min(size, int64(r.slice.Size()-r.position)))
}

// next returns the next batch, which is valid until the following call. It returns io.EOF at the end of the slice, and
// for a final batch that the slice contains only partly.
func (r *batchReader) next() (record.Batch, error) {
	for {
		have := r.buf[r.position-r.bufAt:]
		b, err := record.First(have)
		if err != record.ErrShort {
			r.position += len(b)
			return b, err
		}
		need := record.LogOverhead
		if len(have) >= record.LogOverhead {
			need += int(int32(binary.BigEndian.Uint32(have[8:]))) // record.First has validated the length
		}
		if left := r.slice.Size() - r.position; max(need, len(have)+1) > left {
			return nil, io.EOF
		} else if err := r.fill(min(max(need, oldPiece), left)); err != nil {
			return nil, err
		}
	}
}

// fill reads size bytes into the buffer, starting at the next batch.
func (r *batchReader) fill(size int) error {
	if cap(r.buf) < size {
		putOldBuffer(r.buf)
		r.buf = getOldBuffer(size)
	}
	r.buf, r.bufAt = r.buf[:size], r.position
	n, err := r.slice.ReadAt(r.buf, int64(r.position))
	if n == size {
		return nil
	}
	r.buf = r.buf[:n]
	if err == nil || err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return err
}
