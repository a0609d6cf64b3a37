package deadletter

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A cursor is a position in a list of letters.
type cursor struct {
	letters []share.DeadLetter // the first one has offset
	offset  int64
}

func (c *cursor) done() bool { return len(c.letters) == 0 }

func (c *cursor) advance() {
	c.offset++
	if c.offset > c.letters[0].Last {
		c.letters = c.letters[1:]
		if !c.done() {
			c.offset = c.letters[0].First
		}
	}
}

// count returns the number of offsets from the cursor to the end.
func (c *cursor) count() (n int64) {
	for i := range c.letters {
		n += c.letters[i].Last - max(c.letters[i].First, c.offset) + 1
	}
	return n
}

// limits are the settings for building one batch.
type limits struct {
	copies bool // errors.deadletterqueue.copy.record.enable
	batch  int  // bytes of a batch with several records
	record int  // bytes of a batch with one record
	count  int  // records in a batch
}

// A batch collects dead letters until it is full.
type batch struct {
	builder *record.Builder
	rest    cursor        // the first offset that the batch has not dealt with
	ranges  []share.Range // the offsets that are in the batch
	limits  limits
	nowMs   int64
	headers []record.Header
	full    bool

	uncopied  int       // records without the copy that limits.copies asks for
	oversized oversized // the largest letter that was passed over
}

// An oversized letter does not fit in the dead letter topic.
type oversized struct {
	offset int64
	size   int // of a batch with only that letter; 0 for none
}

func newBatch(from cursor, l limits, nowMs int64) *batch {
	return &batch{builder: record.NewBuilder(record.BuilderOptions{}), rest: from, limits: l, nowMs: nowMs}
}

func (b *batch) wantsMore() bool {
	return !b.full && b.builder.Count() < b.limits.count && !b.rest.done()
}

// errorHeaders returns Kafka's headers for the next offset.
func (b *batch) errorHeaders() []record.Header {
	l := &b.rest.letters[0]
	return []record.Header{
		{Key: "__dlq.errors.topic", Value: []byte(l.Partition.Topic)},
		{Key: "__dlq.errors.partition", Value: strconv.AppendInt(nil, int64(l.Partition.Partition), 10)},
		{Key: "__dlq.errors.offset", Value: strconv.AppendInt(nil, b.rest.offset, 10)},
		{Key: "__dlq.errors.group", Value: []byte(l.Group)},
		{Key: "__dlq.errors.delivery.count", Value: strconv.AppendInt(nil, int64(l.DeliveryCount), 10)},
		{Key: "__dlq.errors.message", Value: []byte(l.Cause.String())},
	}
}

// setHeaders sets b.headers to those of the original record, followed by the error headers, which replace any of their names.
// source may be nil.
func (b *batch) setHeaders(source *record.Reader) {
	added := b.errorHeaders()
	b.headers = b.headers[:0]
	if source != nil {
		b.headers = slices.DeleteFunc(source.AppendHeaders(b.headers), func(own record.Header) bool {
			return slices.ContainsFunc(added, func(h record.Header) bool { return h.Key == own.Key })
		})
	}
	b.headers = append(b.headers, added...)
}

// add adds the record for the next offset, passes over it if it is too large, or marks the batch as full. source is at the
// original record, or is nil if there is nothing to copy.
func (b *batch) add(source *record.Reader) {
	var keyLen, valueLen int
	if source != nil {
		keyLen, valueLen = source.Key.Len(), source.Value.Len()
	}
	if source != nil && source.HeadersSize() > b.limits.record { // they may not even fit in memory
		b.setHeaders(nil)
		b.passOver(record.HeaderSize + b.recordSize(0, keyLen, valueLen+source.HeadersSize()) + binary.MaxVarintLen32)
		return
	}
	b.setHeaders(source)
	sizeAlone := record.HeaderSize + b.recordSize(0, keyLen, valueLen)
	if sizeAlone > b.limits.record {
		b.passOver(sizeAlone)
		return
	}
	count := b.builder.Count()
	if b.full = count > 0 && b.builder.Size()+b.recordSize(count, keyLen, valueLen) > b.limits.batch; b.full {
		return
	}
	r := record.Record{Offset: int64(count), Timestamp: b.nowMs, Headers: b.headers}
	if source != nil {
		r.Key, r.Value = source.Key.Bytes(), source.Value.Bytes()
	}
	if b.builder.Append(r) != nil { // only a copy of about 2 GiB can fail
		b.passOver(sizeAlone)
		return
	}
	if source == nil && b.limits.copies {
		b.uncopied++
	}
	b.ranges = appendOffset(b.ranges, b.rest.offset)
	b.rest.advance()
}

// passOver leaves the next offset out, because its letter needs a batch of the given size.
func (b *batch) passOver(size int) {
	if size > b.oversized.size {
		b.oversized = oversized{b.rest.offset, size}
	}
	b.rest.advance()
}

func appendOffset(list []share.Range, offset int64) []share.Range {
	if last := len(list) - 1; last >= 0 && list[last].Last+1 == offset {
		list[last].Last = offset
		return list
	}
	return append(list, share.Range{First: offset, Last: offset})
}

// recordSize returns the encoded size of a record that has the current headers.
func (b *batch) recordSize(index, keyLen, valueLen int) int {
	var scratch [binary.MaxVarintLen64]byte
	varint := func(n int) int { return binary.PutVarint(scratch[:], int64(n)) }
	const attributes, timestampDelta = 1, 1
	size := attributes + timestampDelta + varint(index) + varint(keyLen) + keyLen + varint(valueLen) + valueLen + varint(len(b.headers))
	for _, h := range b.headers {
		size += varint(len(h.Key)) + len(h.Key) + varint(len(h.Value)) + len(h.Value)
	}
	return varint(size) + size
}

// addMissing adds records without a copy for the offsets before end.
func (b *batch) addMissing(end int64) {
	for b.wantsMore() && b.rest.offset < end {
		b.add(nil)
	}
}

// addCopies adds the records that a batch of the source partition has. It holds one record in memory at a time, and none that
// is too large to copy.
func (b *batch) addCopies(source record.Batch) {
	if source.LastOffset() < b.rest.offset {
		return
	}
	if !source.IsControl() && source.Verify() == nil { // a copy would give corrupt data a valid checksum
		var r record.Reader
		r.Open(source)
		defer r.Close()
		for b.wantsMore() && b.rest.offset <= source.LastOffset() && r.Next() {
			b.addMissing(r.Offset)
			if b.wantsMore() && b.rest.offset == r.Offset {
				b.add(&r)
			}
		}
	}
	b.addMissing(source.NextOffset())
}

// fill deals with at least one offset. It fails only if the source partition is unavailable.
func (w *Writer) fill(b *batch) error {
	for b.wantsMore() {
		if !b.limits.copies {
			b.add(nil)
			continue
		}
		l, offset := &b.rest.letters[0], b.rest.offset
		set, err := w.o.Read(l.Partition, offset)
		if errors.Is(err, ErrUnavailable) {
			return fmt.Errorf("cannot read %v: %w", l.Partition, err)
		}
		if w.o.Metadata().TopicByID(l.TopicID) == nil { // the data may be from a new topic with the same name
			return fmt.Errorf("%w: topic %s has been deleted", ErrUnavailable, l.Partition.Topic)
		}
		for source, err := range record.Batches(set) {
			if err != nil || !b.wantsMore() {
				break
			}
			b.addCopies(source)
		}
		b.addMissing(offset + 1) // retention, compaction or corruption has removed the record
	}
	return nil
}
