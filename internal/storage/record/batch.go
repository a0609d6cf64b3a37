package record

import (
	"encoding/binary"
	"fmt"
	"iter"
	"math"
)

const (
	// LogOverhead is the size of the offset and length fields that each batch starts with.
	LogOverhead = 12

	// HeaderSize is the size of a v2 batch without records.
	HeaderSize = 61
)

// Byte positions of the header fields. The first three are the same in all formats.
const (
	posOffset = 0
	posLength = 8
	posMagic  = 16

	posLeaderEpoch     = 12
	posCRC             = 17
	posAttributes      = 21 // the CRC covers the batch from here
	posLastOffsetDelta = 23
	posBaseTimestamp   = 27
	posMaxTimestamp    = 35
	posProducerID      = 43
	posProducerEpoch   = 51
	posBaseSequence    = 53
	posCount           = 57
)

// The smallest batch size of each format, and minFrame, the number of bytes needed to read the magic.
const (
	minLength   = 14 // smallest valid value of the length field
	minFrame    = posMagic + 1
	minMessage0 = LogOverhead + minLength
	minMessage1 = LogOverhead + 22
)

// Bits of the attributes.
const (
	attrCodec         = 0x07
	attrLogAppendTime = 0x08
	attrTransactional = 0x10
	attrControl       = 0x20
	attrDeleteHorizon = 0x40
)

// A TimestampType says whether the producer or the broker set the timestamps of a batch.
type TimestampType int8

// The producer sets CreateTime and the broker sets LogAppendTime. NoTimestamp is the type of a v0 message.
const (
	CreateTime    TimestampType = 0
	LogAppendTime TimestampType = 1
	NoTimestamp   TimestampType = -1
)

func (t TimestampType) String() string {
	switch t {
	case CreateTime:
		return "CreateTime"
	case LogAppendTime:
		return "LogAppendTime"
	default:
		return "NoTimestampType"
	}
}

// A Batch is exactly one v2 record batch, or one message of format v0 or v1. Such a message may be a wrapper, whose
// value is a compressed set of messages. A message has no leader epoch, producer or sequence number; the corresponding
// methods return -1.
//
// A Batch does not own its bytes and is valid only as long as they are. First and Batches return only batches with a
// complete header. On other bytes every method except Verify may panic. Methods other than the Set methods are safe for
// concurrent use.
type Batch []byte

// First returns the first batch of b. The error is ErrShort if b ends inside the batch, and a *CorruptError if its
// length or magic is invalid. First does not check the CRC.
func First(b []byte) (Batch, error) {
	if len(b) < LogOverhead {
		return nil, ErrShort
	}
	length := int(int32(binary.BigEndian.Uint32(b[posLength:])))
	if length < minLength {
		return nil, corrupt(b, "batch length %d is below the minimum of %d", length, minLength)
	}
	if len(b) < minFrame {
		return nil, ErrShort
	}
	if magic := int8(b[posMagic]); magic < 0 || magic > 2 {
		return nil, corrupt(b, "unknown magic %d", magic)
	}
	size := LogOverhead + length
	if minimum := minSize(b[posMagic]); size < minimum {
		return nil, corrupt(b, "batch size %d is below the minimum of %d", size, minimum)
	}
	if size > len(b) {
		return nil, ErrShort
	}
	return Batch(b[:size:size]), nil
}

// minSize returns the size of the smallest batch of a format.
func minSize(magic byte) int {
	switch magic {
	case 0:
		return minMessage0
	case 1:
		return minMessage1
	default:
		return HeaderSize
	}
}

// corrupt returns a *CorruptError for b, which must have at least LogOverhead bytes.
func corrupt(b []byte, format string, args ...any) error {
	return &CorruptError{Offset: int64(binary.BigEndian.Uint64(b)), Reason: fmt.Sprintf(format, args...)}
}

// Batches yields the batches of b in order. It ignores an incomplete batch at the end, as every reader of a fetch
// response must; to detect one, compare the total size with len(b). An error is a *CorruptError and ends the iteration.
func Batches(b []byte) iter.Seq2[Batch, error] {
	return func(yield func(Batch, error) bool) {
		for position := 0; position < len(b); {
			batch, err := First(b[position:])
			if err == ErrShort {
				return
			}
			if err != nil {
				yield(nil, at(position, err))
				return
			}
			if !yield(batch, nil) {
				return
			}
			position += len(batch)
		}
	}
}

// at stores the position of a batch within its set in err, if err is a *CorruptError.
func at(position int, err error) error {
	if e, ok := err.(*CorruptError); ok {
		e.Position = position
	}
	return err
}

// Size returns the number of bytes, header included.
func (b Batch) Size() int { return len(b) }

// Magic returns the format: 0, 1 or 2.
func (b Batch) Magic() int8 { return int8(b[posMagic]) }

// BaseOffset returns the offset field, which is the first offset of a v2 batch or the offset of an uncompressed
// message. In a wrapper the field holds the offset of the last record; use FirstOffset to get the first.
func (b Batch) BaseOffset() int64 { return int64(binary.BigEndian.Uint64(b[posOffset:])) }

// LastOffset returns the last offset of the batch. Compaction may have removed the record with that offset.
func (b Batch) LastOffset() int64 { return b.BaseOffset() + int64(b.LastOffsetDelta()) }

// NextOffset returns LastOffset + 1.
func (b Batch) NextOffset() int64 { return b.LastOffset() + 1 }

// LastOffsetDelta returns LastOffset - BaseOffset. It is 0 for a message.
func (b Batch) LastOffsetDelta() int32 { return b.int32(posLastOffsetDelta, 0) }

// LeaderEpoch returns the epoch of the leader that appended the batch, or -1.
func (b Batch) LeaderEpoch() int32 { return b.int32(posLeaderEpoch, -1) }

// CRC returns the checksum field.
func (b Batch) CRC() uint32 {
	if b.isMessage() {
		return binary.BigEndian.Uint32(b[posMessageCRC:])
	}
	return binary.BigEndian.Uint32(b[posCRC:])
}

// Attributes returns the attributes field as stored. Only its low byte is used.
func (b Batch) Attributes() int16 {
	if b.isMessage() {
		return int16(b[posMessageAttributes])
	}
	return int16(binary.BigEndian.Uint16(b[posAttributes:]))
}

// Codec returns the compression codec of the records. The value is not validated and may be an unknown codec.
func (b Batch) Codec() Codec { return Codec(b.attr(attrCodec)) }

// TimestampType returns the type of the records' timestamps.
func (b Batch) TimestampType() TimestampType {
	switch {
	case b.Magic() == 0:
		return NoTimestamp
	case b.attr(attrLogAppendTime) != 0:
		return LogAppendTime
	default:
		return CreateTime
	}
}

// IsTransactional reports whether the batch is part of a transaction. That includes transaction markers.
func (b Batch) IsTransactional() bool { return !b.isMessage() && b.attr(attrTransactional) != 0 }

// IsControl reports whether the batch contains control records; see ParseControl.
func (b Batch) IsControl() bool { return !b.isMessage() && b.attr(attrControl) != 0 }

// DeleteHorizon returns the time, in ms, after which the cleaner may remove the batch's tombstones or transaction
// marker (KIP-534). It returns 0 and false if the batch has no delete horizon.
func (b Batch) DeleteHorizon() (ms int64, ok bool) {
	if b.isMessage() || b.attr(attrDeleteHorizon) == 0 {
		return 0, false
	}
	return b.BaseTimestamp(), true
}

// BaseTimestamp returns the timestamp, in ms, that the records' timestamp deltas are relative to: the timestamp of the
// first record, or the delete horizon. For a v1 message it returns the message's timestamp. It returns -1 if there is
// no timestamp.
func (b Batch) BaseTimestamp() int64 {
	switch b.Magic() {
	case 0:
		return -1
	case 1:
		return int64(binary.BigEndian.Uint64(b[posMessageTimestamp:]))
	default:
		return int64(binary.BigEndian.Uint64(b[posBaseTimestamp:]))
	}
}

// MaxTimestamp returns the largest timestamp of the records in ms, or the append time if the type is LogAppendTime. It
// returns -1 if there is no timestamp.
func (b Batch) MaxTimestamp() int64 {
	if b.isMessage() {
		return b.BaseTimestamp()
	}
	return int64(binary.BigEndian.Uint64(b[posMaxTimestamp:]))
}

// ProducerID returns the ID of the idempotent producer, or -1.
func (b Batch) ProducerID() int64 {
	if b.isMessage() {
		return -1
	}
	return int64(binary.BigEndian.Uint64(b[posProducerID:]))
}

// ProducerEpoch returns the epoch of the idempotent producer, or -1.
func (b Batch) ProducerEpoch() int16 {
	if b.isMessage() {
		return -1
	}
	return int16(binary.BigEndian.Uint16(b[posProducerEpoch:]))
}

// BaseSequence returns the sequence number of the first record, or -1.
func (b Batch) BaseSequence() int32 { return b.int32(posBaseSequence, -1) }

// LastSequence returns the sequence number of the last record, or -1.
func (b Batch) LastSequence() int32 { return sequence(b.BaseSequence(), b.LastOffsetDelta()) }

// sequence returns base + delta, wrapping from the largest int32 to 0. A base of -1 yields -1.
func sequence(base, delta int32) int32 {
	if base < 0 {
		return -1
	}
	return int32((int64(base) + int64(delta)) & math.MaxInt32)
}

// Count returns the record count in the header. It returns 1 for an uncompressed message, and -1 for a wrapper, whose
// count is unknown until it is decompressed.
func (b Batch) Count() int32 {
	if b.isMessage() && b.Codec() != None {
		return -1
	}
	return b.int32(posCount, 1)
}

func (b Batch) isMessage() bool { return b[posMagic] < 2 }

// attr returns the low byte of the attributes, masked with mask.
func (b Batch) attr(mask byte) byte {
	if b.isMessage() {
		return b[posMessageAttributes] & mask
	}
	return b[posAttributes+1] & mask
}

// int32 returns the field at position of a v2 batch. For a v0 or v1 message it returns the value message.
func (b Batch) int32(position int, message int32) int32 {
	if b.isMessage() {
		return message
	}
	return int32(binary.BigEndian.Uint32(b[position:]))
}

// SetBaseOffset sets the offset field, which the CRC does not cover. For a wrapper, pass the offset of its last record.
func (b Batch) SetBaseOffset(offset int64) {
	binary.BigEndian.PutUint64(b[posOffset:], uint64(offset))
}

// LeaderEpochField returns where the leader epoch is in a v2 batch, and the bytes that it has for an epoch.
func LeaderEpochField(epoch int32) (position int64, field []byte) {
	return posLeaderEpoch, binary.BigEndian.AppendUint32(nil, uint32(epoch))
}

// SetLeaderEpoch sets the leader epoch, which the CRC does not cover. It does nothing for a v0 or v1 message.
func (b Batch) SetLeaderEpoch(epoch int32) {
	if !b.isMessage() {
		binary.BigEndian.PutUint32(b[posLeaderEpoch:], uint32(epoch))
	}
}

// SetMaxTimestamp sets the timestamp type and the maximum timestamp, and recomputes the CRC if either changes. It does
// nothing for a v0 message.
func (b Batch) SetMaxTimestamp(t TimestampType, ms int64) {
	if b.Magic() == 0 || b.TimestampType() == t && b.MaxTimestamp() == ms {
		return
	}
	attributes, timestamp := posAttributes+1, posMaxTimestamp
	if b.isMessage() {
		attributes, timestamp = posMessageAttributes, posMessageTimestamp
	}
	b[attributes] &^= attrLogAppendTime
	if t == LogAppendTime {
		b[attributes] |= attrLogAppendTime
	}
	binary.BigEndian.PutUint64(b[timestamp:], uint64(ms))
	b.setCRC()
}
