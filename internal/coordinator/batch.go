package coordinator

import (
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/scratch"
)

// recordOverheadMax is the most that a coordinator record needs in addition to its key and value: length, attributes,
// timestamp delta, offset delta, key length, value length and header count.
const recordOverheadMax = 32

// maxEncodedSize returns an upper limit for the uncompressed size of a batch that holds the records of writes.
func maxEncodedSize(writes []Write) int {
	size := record.HeaderSize
	for _, w := range writes {
		for _, r := range w.Records {
			size += recordOverheadMax + len(r.Key) + len(r.Value)
		}
	}
	return size
}

// countThatFits returns how many of the leading writes go into the next batch. The result is at least 1.
func countThatFits(writes []Write, maxBatch int) int {
	size := record.HeaderSize
	for i := range writes {
		if writes[i].Transaction != nil || writes[i].Marker != nil {
			return max(i, 1)
		}
		size += maxEncodedSize(writes[i:i+1]) - record.HeaderSize
		if i > 0 && size > maxBatch {
			return i
		}
	}
	return len(writes)
}

var batchBuffers scratch.Pool[byte]

// encode builds one batch from the records of writes, and may use buffer for it. The batch is nil if there are no records.
func encode(buffer []byte, writes []Write, codec record.Codec, nowMs int64) (batch []byte, o AppendOptions, err error) {
	if m := writes[0].Marker; m != nil {
		return m.Batch(nowMs), AppendOptions{TransactionVersion: m.TransactionVersion, IfUnconfirmed: m.IfUnconfirmed}, nil
	}
	header := record.BuilderOptions{Codec: codec}
	if x := writes[0].Transaction; x != nil {
		header.Producer, header.Transactional, o.Guard = &x.Producer, true, x.Guard
	}
	b := record.NewBuilderIn(buffer, header)
	for _, w := range writes {
		for _, r := range w.Records {
			if err := b.Append(record.Record{Offset: int64(b.Count()), Timestamp: nowMs, Key: r.Key, Value: r.Value}); err != nil {
				return nil, o, err
			}
		}
	}
	return b.Build(), o, nil
}

// DefaultMaxBatch returns the batch size limit that applies if Options.MaxBatch is nil.
func DefaultMaxBatch() int { return 1 << 20 }

// Fits reports whether records fit in one batch. It compresses them only if they might not fit uncompressed.
func Fits(records []Record, codec record.Codec, maxBatch int) bool {
	writes := []Write{{Records: records}}
	if maxEncodedSize(writes) <= maxBatch {
		return true
	}
	batch, _, err := encode(nil, writes, codec, 0)
	return err == nil && len(batch) <= maxBatch
}

// TooLargeError returns an ErrBatchTooLarge that names the limit and the configuration key that raises it.
func TooLargeError(topicName string, maxBatch int) error {
	return fmt.Errorf("%w of %d bytes: raise max.message.bytes of topic %s", ErrBatchTooLarge, maxBatch, topicName)
}

// RollBack handles the failure of the first n pending writes, and returns the total number of writes that fail as a
// result. If one of the n has an Undo, later writes may depend on its change, so all writes fail and are undone in
// reverse order.
func RollBack(writes []Write, n int) int {
	if !slices.ContainsFunc(writes[:n], func(w Write) bool { return w.Undo != nil }) {
		return n
	}
	for _, w := range slices.Backward(writes) {
		if w.Undo != nil {
			w.Undo()
		}
	}
	return len(writes)
}
