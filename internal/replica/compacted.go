package replica

import (
	"context"
	"crypto/sha256"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// missingMax limits the keys and markers that one comparison holds in memory. A copy with more is kept.
const missingMax = 500_000

// missingRecords collects the batches of a copy that a compacted log lacks. A gap alone does not show that compaction has
// removed them, because Kafka and earlier releases leave the same gap for lost records.
type missingRecords struct {
	keys    map[keyHash]missingRecord // the last one of each key
	markers map[int64][]int64         // offsets, by producer ID
	count   int                       // of markers

	aborted func(record.Batch) bool // see txnOutcomes
}

type keyHash [16]byte

func hashKey(key []byte) keyHash {
	sum := sha256.Sum256(key)
	return keyHash(sum[:])
}

type missingRecord struct {
	offset  int64
	deletes bool // it is a tombstone outside a transaction, and no earlier value of its key has been found in the log
}

func newMissingRecords(aborted func(record.Batch) bool) *missingRecords {
	return &missingRecords{keys: map[keyHash]missingRecord{}, markers: map[int64][]int64{}, aborted: aborted}
}

// add returns false if the absence of the batch cannot be explained.
func (m *missingRecords) add(b record.Batch) bool {
	if b.IsTransactional() && !b.IsControl() && m.aborted(b) {
		return true
	}
	for r, err := range b.Records() {
		if err != nil || r.Key == nil || len(m.keys)+m.count >= missingMax {
			return false
		}
		key := hashKey(r.Key)
		switch {
		case b.IsControl():
			m.markers[b.ProducerID()] = append(m.markers[b.ProducerID()], r.Offset)
			m.count++
		case r.Offset >= m.keys[key].offset:
			m.keys[key] = missingRecord{r.Offset, r.Value == nil && !b.IsTransactional()}
		}
	}
	return true
}

// A servedTxn is a transaction of the served log whose marker has not been read yet.
type servedTxn struct {
	first      int64
	supersedes map[keyHash]bool
}

// compactedIn reads the log and reports whether compaction explains all missing records. Each key must have a later
// committed record or be deleted, and no marker may be missing from a transaction that still has records.
func (m *missingRecords) compactedIn(ctx context.Context, l *servedLog) bool {
	open := map[int64]servedTxn{} // by producer ID
	for at := l.start; at < l.end && len(m.keys)+m.count > 0; {
		b, err := l.read(at)
		if err != nil || ctx.Err() != nil || b != nil && !m.visit(b, open) {
			return false
		}
		if b == nil {
			break // at the high watermark
		}
		at = b.NextOffset()
	}
	for producer, txn := range open {
		if m.hasMarker(producer, txn.first, l.end) {
			return false
		}
	}
	for _, r := range m.keys {
		if !r.deletes {
			return false
		}
	}
	return true
}

func (m *missingRecords) hasMarker(producer, first, end int64) bool {
	return slices.ContainsFunc(m.markers[producer], func(offset int64) bool { return first < offset && offset < end })
}

// visit drops the keys that a batch of the log supersedes. It returns false if the batch shows that a marker was lost, or
// cannot be read.
func (m *missingRecords) visit(b record.Batch, open map[int64]servedTxn) bool {
	producer := b.ProducerID()
	txn, began := open[producer]
	if b.IsControl() {
		kind, ok := b.ControlType()
		if ok && kind == record.ControlCommit {
			for key := range txn.supersedes {
				delete(m.keys, key)
			}
		}
		delete(open, producer)
		return !began || !m.hasMarker(producer, txn.first, b.BaseOffset())
	}
	if b.IsTransactional() && b.Count() > 0 && !began {
		txn = servedTxn{b.BaseOffset(), map[keyHash]bool{}}
		open[producer] = txn
	}
	for r, err := range b.Records() {
		if err != nil {
			return false
		}
		key := hashKey(r.Key)
		missing, found := m.keys[key]
		switch {
		case !found || r.Key == nil:
		case r.Offset < missing.offset:
			m.keys[key] = missingRecord{missing.offset, missing.deletes && r.Value == nil}
		case b.IsTransactional():
			txn.supersedes[key] = true
		default:
			delete(m.keys, key)
		}
	}
	return true
}
