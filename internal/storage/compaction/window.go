package compaction

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// An entry holds the fields of a record that the offset map needs.
type entry struct {
	digest
	offset    int64
	version   int64 // set only for a versioned map
	keyless   bool
	tombstone bool
}

// A window holds consecutive batches whose records are looked up in the offset map together (see offsetMap.touch).
type window struct {
	batches []windowBatch
	entries []entry
	plain   []byte // decompressed records
}

// A windowBatch is a batch in a window. It has entries only if its records were loaded.
type windowBatch struct {
	record.Batch
	at         int    // position in its chunk
	records    []byte // decompressed records of a v2 batch; nil if the batch is read as a stream
	first, end int    // its range in window.entries
	unlisted   bool   // it has too many records to list in window.entries; see window.each
	retention  retention
	keepEmpty  bool // its header is kept even if no record survives
}

// A window is full when it reaches this many records or decompressed bytes.
const (
	windowEntries = 256
	windowBytes   = 1 << 20
)

const (
	listedEntriesMax = 64 << 10 // a stream of more records is read again each time its entries are needed
	longKeyMin       = 64 << 10 // a key of at least this size is first hashed with SHA-256, which can stream
)

func (w *window) full() bool { return len(w.entries) >= windowEntries || len(w.plain) >= windowBytes }

func (w *window) reset() {
	w.batches = w.batches[:0]
	w.entries = w.entries[:0]
	if cap(w.plain) > 2*windowBytes {
		w.plain = nil // one large batch must not hold its memory for the rest of the cleaning
	}
	w.plain = w.plain[:0]
}

// add appends a batch to the window without loading its records.
func (w *window) add(b record.Batch, at int) *windowBatch {
	w.batches = append(w.batches, windowBatch{Batch: b, at: at, first: len(w.entries), end: len(w.entries)})
	return &w.batches[len(w.batches)-1]
}

// A recordReader converts records to entries.
type recordReader struct {
	*hasher
	strategy commitlog.CompactionStrategy
	header   string // for CompactByHeader
}

// load reads the records of the most recently added batch. If they are malformed, load returns an error and the batch
// has no entries.
func (w *window) load(r *recordReader) error {
	b := &w.batches[len(w.batches)-1]
	var err error
	if b.Magic() < 2 {
		err = w.loadStream(b, r)
	} else {
		err = w.loadRecords(b, r)
	}
	if err != nil || b.unlisted {
		w.entries = w.entries[:b.first]
	}
	b.unlisted = b.unlisted && err == nil // window.each must not read a malformed batch again
	b.end = len(w.entries)
	return err
}

func (w *window) loadRecords(b *windowBatch, r *recordReader) (err error) {
	b.records = b.Batch[record.HeaderSize:]
	if b.Codec() != record.None {
		start := len(w.plain)
		w.plain, err = record.AppendRecords(w.plain, b.Batch, record.HeldRecordsMax())
		if errors.Is(err, record.ErrDecompressedTooLarge) {
			b.records = nil
			return w.loadStream(b, r)
		}
		if err != nil {
			return err
		}
		b.records = w.plain[start:]
	}
	base := b.BaseOffset()
	s := record.NewScan(b.Batch, b.records)
	for s.Next() {
		key, ok := s.Key()
		e := entry{offset: base + int64(s.OffsetDelta()), keyless: !ok, tombstone: s.IsTombstone()}
		if len(key) >= longKeyMin {
			e.digest = r.hashLongKey(sha256.Sum256(key))
		} else if ok {
			e.digest = r.hash(key)
		}
		if r.strategy != commitlog.CompactByOffset {
			e.version = r.version(b, &s)
		}
		w.entries = append(w.entries, e)
	}
	return s.Err()
}

// version returns the value by which the compaction strategy compares the current record. A record without a version
// loses to every record that has one.
func (r *recordReader) version(b *windowBatch, s *record.Scan) int64 {
	switch {
	case r.strategy == commitlog.CompactByHeader:
		if value, ok := s.Header(r.header); ok && len(value) == 8 {
			return int64(binary.BigEndian.Uint64(value))
		}
		return math.MinInt64
	case b.TimestampType() == record.LogAppendTime:
		return b.MaxTimestamp()
	}
	return b.BaseTimestamp() + s.TimestampDelta()
}

// hashLongKey returns the digest of a long key from its SHA-256. It differs from the digest of a key that consists of
// those 32 bytes.
func (r *recordReader) hashLongKey(sum [sha256.Size]byte) digest {
	d := r.hash(sum[:])
	return digest{hi: ^d.hi, lo: d.lo | 1}
}

// loadStream validates a batch without holding its records, and lists their entries unless there are too many.
func (w *window) loadStream(b *windowBatch, r *recordReader) error {
	var records record.Reader
	records.Open(b.Batch)
	defer records.Close()
	for records.Next() {
		// The loop continues past the limit, because the rest of the batch must be validated too.
		b.unlisted = len(w.entries)-b.first == listedEntriesMax
		if !b.unlisted {
			w.entries = append(w.entries, r.entry(&records))
		}
	}
	return records.Err()
}

// entry returns the entry of the current record.
func (r *recordReader) entry(records *record.Reader) entry {
	key := records.Key
	e := entry{
		offset:    records.Offset,
		version:   records.Timestamp,
		keyless:   key.IsNull(),
		tombstone: records.Value.IsNull(),
	}
	if key.Len() >= longKeyMin {
		sum := sha256.New()
		key.Each(func(piece []byte) { sum.Write(piece) })
		e.digest = r.hashLongKey([sha256.Size]byte(sum.Sum(nil)))
	} else if !e.keyless {
		e.digest = r.hash(key.Bytes())
	}
	if r.strategy == commitlog.CompactByHeader {
		e.version = math.MinInt64
		if version, ok := records.Int64Header(r.header); ok {
			e.version = version
		}
	}
	return e
}

// each passes the entries of a loaded batch to visit, in one or more groups, until visit returns false.
func (w *window) each(b *windowBatch, r *recordReader, visit func([]entry) bool) {
	if !b.unlisted {
		visit(w.entries[b.first:b.end])
		return
	}
	var records record.Reader
	records.Open(b.Batch) // load has validated the batch
	defer records.Close()
	group := make([]entry, 0, windowEntries)
	for records.Next() {
		if group = append(group, r.entry(&records)); len(group) == cap(group) {
			if !visit(group) {
				return
			}
			group = group[:0]
		}
	}
	visit(group)
}
