package record

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
)

// A Producer identifies the idempotent producer of a batch.
type Producer struct {
	ID           int64
	Epoch        int16
	BaseSequence int32 // sequence number of the first record; -1 in a transaction marker
}

// BuilderOptions sets the header fields of a v2 batch. The zero value describes an uncompressed batch without a
// producer that starts at offset 0.
type BuilderOptions struct {
	Codec         Codec
	Level         int // compression level; 0 selects the codec's default
	BaseOffset    int64
	LeaderEpoch   *int32    // nil writes -1, as a producer does
	Producer      *Producer // nil if the producer is not idempotent
	Transactional bool
	Control       bool

	// If TimestampType is LogAppendTime, AppendTime (in ms) becomes the batch's maximum timestamp, and readers use it
	// as the timestamp of every record.
	TimestampType TimestampType
	AppendTime    int64

	// DeleteHorizon, in ms, is stored in place of the base timestamp (KIP-534). 0 means no delete horizon.
	DeleteHorizon int64
}

// withIdentityOf returns o with the leader epoch, producer, and transactional and control flags of the v2 batch b.
func (o BuilderOptions) withIdentityOf(b Batch) BuilderOptions {
	o.LeaderEpoch = new(b.LeaderEpoch())
	o.Transactional, o.Control = b.IsTransactional(), b.IsControl()
	if b.ProducerID() != -1 {
		o.Producer = &Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch(), BaseSequence: b.BaseSequence()}
	}
	return o
}

// batchSizeMax is the maximum size of a batch before compression. The margin lets the batch fit its length field even
// if the codec makes it larger.
const batchSizeMax = 1<<31 - 64<<20

// A Builder builds one v2 batch. Call Reset to build another. It is not safe for concurrent use.
type Builder struct {
	opts          BuilderOptions
	plain         []byte // space for the header, followed by the uncompressed records
	sizeHint      int    // size of the previous batch
	count         int
	lastOffset    int64
	baseTimestamp int64
	maxTimestamp  int64
}

// NewBuilder returns a Builder for a batch with these options.
func NewBuilder(o BuilderOptions) *Builder {
	b := new(Builder)
	b.Reset(o)
	return b
}

// NewBuilderIn is NewBuilder with memory for the first batch. Build returns a part of buffer if the batch is uncompressed and fits.
func NewBuilderIn(buffer []byte, o BuilderOptions) *Builder {
	b := &Builder{plain: buffer}
	b.Reset(o)
	return b
}

// Reset starts a new batch. Batches that Build returned earlier stay valid.
func (b *Builder) Reset(o BuilderOptions) {
	*b = Builder{opts: o, plain: b.plain[:0], sizeHint: b.sizeHint, lastOffset: o.BaseOffset - 1, baseTimestamp: -1, maxTimestamp: -1}
}

// Append adds a copy of r to the batch. r.Offset must be at least the base offset and greater than the previous
// record's offset. Gaps are allowed, as in a compacted batch. The record's TimestampType, Sequence and Attributes are
// ignored, because the batch determines them.
func (b *Builder) Append(r Record) error {
	if r.Offset <= b.lastOffset || r.Offset-b.opts.BaseOffset > math.MaxInt32 {
		return fmt.Errorf("offset %d does not fit in a batch with base offset %d after offset %d",
			r.Offset, b.opts.BaseOffset, b.lastOffset)
	}
	timestampDelta, offsetDelta := b.deltas(r.Offset, r.Timestamp)
	size := recordSize(&r, timestampDelta, offsetDelta)
	if size > batchSizeMax-binary.MaxVarintLen32-len(b.plain) {
		return fmt.Errorf("record of %d bytes does not fit in a batch that already has %d bytes", size, len(b.plain))
	}
	if b.count == 0 {
		b.plain = slices.Grow(b.plain, max(HeaderSize+binary.MaxVarintLen32+size, b.sizeHint))[:HeaderSize]
	}
	b.plain = appendRecord(b.plain, &r, size, timestampDelta, offsetDelta)
	b.admit(r.Offset, r.Timestamp)
	return nil
}

// deltas returns the timestamp delta and the offset delta of the next record. The first record sets the base timestamp.
func (b *Builder) deltas(offset, timestamp int64) (timestampDelta, offsetDelta int64) {
	if b.count == 0 {
		b.baseTimestamp = timestamp
		if b.opts.DeleteHorizon > 0 {
			b.baseTimestamp = b.opts.DeleteHorizon
		}
	}
	return timestamp - b.baseTimestamp, offset - b.opts.BaseOffset
}

// admit updates the record count, last offset and maximum timestamp for an appended record.
func (b *Builder) admit(offset, timestamp int64) {
	b.count++
	b.lastOffset = offset
	b.maxTimestamp = max(b.maxTimestamp, timestamp)
}

// Count returns how many records have been appended.
func (b *Builder) Count() int { return b.count }

// Size returns the current size of the batch before compression.
func (b *Builder) Size() int { return max(len(b.plain), HeaderSize) }

// SetLastOffset extends the batch to an offset after its last record, as when compaction has removed the last records.
// A smaller offset is ignored.
func (b *Builder) SetLastOffset(offset int64) { b.lastOffset = max(b.lastOffset, offset) }

// Build returns the encoded batch, or nil if no record was appended. The caller owns the bytes. Call Reset before using
// the Builder again.
func (b *Builder) Build() []byte {
	if b.count == 0 {
		return nil
	}
	batch := b.plain
	if b.opts.Codec == None {
		b.plain, b.sizeHint = nil, len(b.plain) // the caller owns the buffer now
	} else {
		batch = make([]byte, HeaderSize, HeaderSize+len(b.plain)/2)
		batch = compress(batch, b.plain[HeaderSize:], b.opts.Codec, b.opts.Level, 2)
	}
	b.putHeader(batch)
	return batch
}

func (b *Builder) putHeader(batch Batch) {
	o, attributes := &b.opts, byte(b.opts.Codec)
	maxTimestamp := b.maxTimestamp
	if o.TimestampType == LogAppendTime {
		attributes |= attrLogAppendTime
		maxTimestamp = o.AppendTime
	}
	if o.Transactional {
		attributes |= attrTransactional
	}
	if o.Control {
		attributes |= attrControl
	}
	if o.DeleteHorizon > 0 {
		attributes |= attrDeleteHorizon
	}
	producer := Producer{ID: -1, Epoch: -1, BaseSequence: -1}
	if o.Producer != nil {
		producer = *o.Producer
	}
	leaderEpoch := int32(-1)
	if o.LeaderEpoch != nil {
		leaderEpoch = *o.LeaderEpoch
	}
	be := binary.BigEndian
	be.PutUint64(batch[posOffset:], uint64(o.BaseOffset))
	be.PutUint32(batch[posLength:], uint32(len(batch)-LogOverhead))
	be.PutUint32(batch[posLeaderEpoch:], uint32(leaderEpoch))
	batch[posMagic] = 2
	be.PutUint16(batch[posAttributes:], uint16(attributes))
	be.PutUint32(batch[posLastOffsetDelta:], uint32(b.lastOffset-o.BaseOffset))
	be.PutUint64(batch[posBaseTimestamp:], uint64(b.baseTimestamp))
	be.PutUint64(batch[posMaxTimestamp:], uint64(maxTimestamp))
	be.PutUint64(batch[posProducerID:], uint64(producer.ID))
	be.PutUint16(batch[posProducerEpoch:], uint16(producer.Epoch))
	be.PutUint32(batch[posBaseSequence:], uint32(producer.BaseSequence))
	be.PutUint32(batch[posCount:], uint32(b.count))
	batch.setCRC()
}

// EmptyBatch returns the header of the v2 batch b with no records, no codec and no base timestamp. Compaction writes
// this when it removes all records of a batch but must preserve its offsets and the producer's sequence number.
func EmptyBatch(b Batch) []byte {
	empty := append(Batch(nil), b[:HeaderSize]...)
	be := binary.BigEndian
	be.PutUint32(empty[posLength:], HeaderSize-LogOverhead)
	be.PutUint16(empty[posAttributes:], uint16(b.attr(attrLogAppendTime|attrTransactional|attrControl)))
	be.PutUint64(empty[posBaseTimestamp:], math.MaxUint64)
	be.PutUint32(empty[posCount:], 0)
	empty.setCRC()
	return empty
}

// GapBatch returns a batch without records or producer that takes up the offsets from first to last.
func GapBatch(first, last int64, leaderEpoch int32, timestamp int64) []byte {
	b := Builder{opts: BuilderOptions{BaseOffset: first, LeaderEpoch: &leaderEpoch}, lastOffset: last, baseTimestamp: -1, maxTimestamp: timestamp}
	batch := make(Batch, HeaderSize)
	b.putHeader(batch)
	return batch
}
