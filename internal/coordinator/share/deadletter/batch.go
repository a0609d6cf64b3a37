package deadletter

import (
	"encoding/binary"
	"errors"
	"fmt"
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
	rest    cursor // the first offset that is not in the batch
	limits  limits
	nowMs   int64
	headers []record.Header
	full    bool

	copied, uncopied int // records with and without their key and value; both are 0 unless limits.copies
}

func newBatch(from cursor, l limits, nowMs int64) *batch {
	return &batch{builder: record.NewBuilder(record.BuilderOptions{}), rest: from, limits: l, nowMs: nowMs}
}

func (b *batch) wantsMore() bool {
	return !b.full && b.builder.Count() < b.limits.count && !b.rest.done()
}

// add adds the record for the next offset, or marks the batch as full. source is at the original record, or is nil if there
// is nothing to copy.
func (b *batch) add(source *record.Reader) {
	l := &b.rest.letters[0]
	b.headers = append(b.headers[:0],
		record.Header{Key: "__dlq.errors.topic", Value: []byte(l.Partition.Topic)},
		record.Header{Key: "__dlq.errors.partition", Value: strconv.AppendInt(nil, int64(l.Partition.Partition), 10)},
		record.Header{Key: "__dlq.errors.offset", Value: strconv.AppendInt(nil, b.rest.offset, 10)},
		record.Header{Key: "__dlq.errors.group", Value: []byte(l.Group)},
		record.Header{Key: "__dlq.errors.delivery.count", Value: strconv.AppendInt(nil, int64(l.DeliveryCount), 10)},
		record.Header{Key: "__dlq.errors.message", Value: []byte(l.Cause.String())},
	)
	var keyLen, valueLen int
	if source != nil {
		keyLen, valueLen = source.Key.Len(), source.Value.Len()
	}
	if record.HeaderSize+b.recordSize(0, keyLen, valueLen) > b.limits.record {
		source, keyLen, valueLen = nil, 0, 0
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
		b.add(nil)
		return
	}
	if source != nil {
		b.copied++
	} else if b.limits.copies {
		b.uncopied++
	}
	b.rest.advance()
}

// recordSize returns the encoded size of a record that has the current headers.
func (b *batch) recordSize(index, keyLen, valueLen int) int {
	var scratch [binary.MaxVarintLen64]byte
	varint := func(n int) int { return binary.PutVarint(scratch[:], int64(n)) }
	const attributes, timestampDelta, headerCount = 1, 1, 1
	size := attributes + timestampDelta + varint(index) + varint(keyLen) + keyLen + varint(valueLen) + valueLen + headerCount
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

// fill adds at least one record to b. It fails only if the source partition is unavailable.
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
