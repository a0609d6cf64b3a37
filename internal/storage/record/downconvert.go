package record

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// A DownConverter converts batches for consumers that understand only format v0 or v1. The conversion drops what the
// old format cannot represent: headers, producer IDs, transactions and, in v0, timestamps. It is not safe for
// concurrent use.
type DownConverter struct {
	Magic           int8  // newest format that the consumer understands: 0 or 1
	Start           int64 // the consumer's fetch offset
	MaxDecompressed int   // limit on the decompressed size of a batch; 0 means DefaultMaxDecompressed

	Converted int // number of batches that were converted or dropped instead of copied
}

// Append appends the converted form of b, which may be empty, to dst:
//
//   - A batch in a format that the consumer understands is copied.
//   - Control records are dropped.
//   - Each uncompressed record becomes one message. Records below Start are dropped (KAFKA-5360).
//   - Compressed records become one wrapper with the same codec. Either all records are kept or, if all are below
//     Start, none. Otherwise a consumer positioned in the gap that compaction left at the end of a batch would fetch
//     that batch forever.
//   - A batch that expands to more than 4 MiB may lose the records below Start, and becomes several wrappers if one
//     would be larger than the batch.
//
// Append stops adding messages once dst has at least limit bytes, so the last message may exceed the limit. The error
// is ErrUnsupportedCompression for zstd, which the old formats do not support, an *InvalidRecordError, or a
// *CorruptError if the checksum is wrong.
func (d *DownConverter) Append(dst []byte, b Batch, limit int) ([]byte, error) {
	if b.Magic() <= d.Magic {
		return append(dst, b...), nil
	}
	d.Converted++
	if err := b.checkCRC(); err != nil {
		return dst, err // new checksums would hide the corruption
	}
	switch codec := b.Codec(); {
	case b.IsControl() || b.Count() == 0:
		return dst, nil
	case codec > LZ4:
		return dst, fmt.Errorf("%w: %v for consumers of format v%d", ErrUnsupportedCompression, codec, d.Magic)
	case codec != None:
		return d.appendWrappers(dst, b, limit)
	case b.isMessage():
		return d.appendOlder(dst, b)
	}
	return d.appendMessages(dst, b, limit)
}

// appendMessages appends one message for each record of an uncompressed v2 batch.
func (d *DownConverter) appendMessages(dst []byte, b Batch, limit int) ([]byte, error) {
	var c cursor
	c.open(b, nil)
	if c.err != nil {
		return dst, c.err
	}
	set := SetBuilder{opts: d.options(b)}
	first := max(d.Start-b.BaseOffset(), 0)
	timestamp, baseTimestamp := b.MaxTimestamp(), b.BaseTimestamp()
	// A record has at least seven bytes, and conversion adds at most the overhead of one message to it.
	count := min(int(c.count), len(c.records)/7+1)
	dst = slices.Grow(dst, min(len(c.records)+minMessage1*count, max(limit-len(dst), 0)))
	for len(dst) < limit && c.next() {
		if int64(c.offsetDelta) < first {
			continue
		}
		if set.opts.TimestampType != LogAppendTime {
			timestamp = baseTimestamp + c.timestampDelta
		}
		dst = set.appendMessage(dst, b.BaseOffset()+int64(c.offsetDelta), timestamp, None, c.key.of(c.records), c.value.of(c.records))
	}
	return dst, c.err
}

// appendOlder appends an uncompressed v1 message in format v0.
func (d *DownConverter) appendOlder(dst []byte, b Batch) ([]byte, error) {
	m, err := b.parseMessage()
	if err != nil || b.BaseOffset() < d.Start {
		return dst, err
	}
	set := SetBuilder{opts: d.options(b)}
	return set.appendMessage(dst, b.BaseOffset(), -1, None, m.key, m.value), nil
}

// appendWrappers appends a compressed batch as wrappers.
func (d *DownConverter) appendWrappers(dst []byte, b Batch, limit int) ([]byte, error) {
	w := newRewriter()
	defer w.close()
	var r Reader
	r.open(b, &readOptions{maxTotal: d.MaxDecompressed, lease: &w.lease})
	defer r.Close()
	out, splitAt := dst, max(len(b), wrapperSplitMin)
	for more := r.Next(); more; {
		w.beginSet(out, d.options(b), rewrittenMax(b))
		for ; more && !w.isFull() && (w.size() < splitAt || r.position() <= wholeBlockMax); more = r.Next() {
			if w.set.count > 0 && r.Offset <= w.set.lastOffset {
				return dst, invalid("batch cannot be converted: offset %d does not come after offset %d", r.Offset, w.set.lastOffset)
			}
			if r.Offset >= d.Start || r.position() <= wholeBlockMax {
				w.add(&r, r.Offset)
			}
		}
		if w.set.lastOffset < max(d.Start, 0) {
			continue
		}
		var err error
		if out, err = w.finish(); err != nil {
			return dst, &InvalidRecordError{Reason: "batch cannot be converted", Err: err}
		}
		if len(out) >= limit {
			break
		}
	}
	if err := r.Err(); err != nil {
		return dst, err
	}
	return out, nil
}

// wrapperSplitMin is the smallest size at which a wrapper is split. It stays well below the 1 MiB that old consumers
// fetch by default.
const wrapperSplitMin = 512 << 10

func (d *DownConverter) options(b Batch) SetOptions {
	return SetOptions{Magic: d.Magic, Codec: b.Codec(), TimestampType: b.TimestampType(), AppendTime: b.MaxTimestamp()}
}

// Filler returns the first bytes of padding that consumers treat as an incomplete batch. The caller writes zeros after
// them, up to size bytes in total. The padding fills a fetch response up to the size that was announced before its
// records were converted.
func Filler(size int) (head [LogOverhead]byte) {
	binary.BigEndian.PutUint64(head[posOffset:], 1<<64-1)
	binary.BigEndian.PutUint32(head[posLength:], uint32(max(size+1, HeaderSize)))
	return head
}
