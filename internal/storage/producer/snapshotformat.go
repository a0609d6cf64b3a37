package producer

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"maps"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A producer snapshot is the file OFFSET.snapshot, where OFFSET is the first offset that it does not cover
// (internal/storage/producer/doc.go). Integers are big-endian.
//
//	0         2        6       10
//	+---------+--------+-------+--------------------
//	| version | CRC32C | count | count entries of 46 bytes
//	+---------+--------+-------+--------------------
//
// The CRC covers everything after it. Only the last batch of each producer is stored.
const (
	snapshotVersion    = 1
	snapshotHeaderSize = 10
	snapshotEntrySize  = 46

	// A file is read and written in parts of this size at most.
	partEntries = 1024
	partSize    = snapshotHeaderSize + partEntries*snapshotEntrySize
)

// Encode returns the content of a snapshot file. Producers are sorted by ID, so that equal states give equal files.
func (s *State) Encode() []byte {
	b := make([]byte, 0, snapshotHeaderSize+len(s.producers)*snapshotEntrySize)
	for part := range s.parts() {
		b = append(b, part...)
	}
	return b
}

// parts yields the content of a snapshot file in order. A part is valid until the next one.
func (s *State) parts() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		sorted := slices.AppendSeq(make([]*entry, 0, len(s.producers)), maps.Values(s.producers))
		slices.SortFunc(sorted, func(a, b *entry) int { return cmp.Compare(a.id, b.id) })
		b := make([]byte, snapshotHeaderSize, snapshotHeaderSize+min(len(sorted), partEntries)*snapshotEntrySize)
		binary.BigEndian.PutUint16(b, snapshotVersion)
		binary.BigEndian.PutUint32(b[6:], uint32(len(sorted)))
		// The checksum precedes the entries, so they are encoded twice instead of being held in memory.
		crc := crc32c.Checksum(b[6:])
		for entries := range slices.Chunk(sorted, partEntries) {
			crc = crc32.Update(crc, crc32c.Table, encodeAll(b, entries)[snapshotHeaderSize:])
		}
		binary.BigEndian.PutUint32(b[2:], crc)
		first := min(len(sorted), partEntries)
		if !yield(encodeAll(b, sorted[:first])) {
			return
		}
		for entries := range slices.Chunk(sorted[first:], partEntries) {
			if !yield(encodeAll(b[:0], entries)) {
				return
			}
		}
	}
}

func encodeAll(b []byte, entries []*entry) []byte {
	for _, p := range entries {
		b = p.encode(b)
	}
	return b
}

func (p *entry) encode(b []byte) []byte {
	last := BatchInfo{LastSequence: -1, LastOffset: -1}
	if p.count > 0 {
		last = p.batch(0)
	}
	b = binary.BigEndian.AppendUint64(b, uint64(p.id))
	b = binary.BigEndian.AppendUint16(b, uint16(p.epoch))
	b = binary.BigEndian.AppendUint32(b, uint32(last.LastSequence))
	b = binary.BigEndian.AppendUint64(b, uint64(last.LastOffset))
	b = binary.BigEndian.AppendUint32(b, uint32(last.OffsetDelta))
	b = binary.BigEndian.AppendUint64(b, uint64(p.lastTimestamp))
	b = binary.BigEndian.AppendUint32(b, uint32(p.coordinatorEpoch()))
	return binary.BigEndian.AppendUint64(b, uint64(p.txn().Offset))
}

// DecodeSnapshot is the inverse of Encode. end is the offset in the name of the file. budget may be nil.
func DecodeSnapshot(b []byte, end int64, budget *Budget) (*State, error) {
	s := &State{End: end, snapshotEnd: end, budget: budget}
	if err := scanSnapshot(bytes.NewReader(b), int64(len(b)), end, s.load); err != nil {
		return nil, err
	}
	return s, nil
}

// ShortenSnapshot returns a valid snapshot with only its open transactions and its last estimatesMax producers.
func ShortenSnapshot(b []byte, end int64) []byte {
	if len(b) <= partSize {
		return b
	}
	budget := &Budget{Cutoff: math.MaxInt64}
	s, err := DecodeSnapshot(b, end, budget)
	if err != nil {
		panic("BUG: cannot decode a snapshot that was just encoded: " + err.Error())
	}
	budget.expire(s)
	return s.Encode()
}

// load adds a producer from a snapshot.
func (s *State) load(p *entry) error {
	if s.producers[p.id] != nil {
		return malformed("producer %d is listed twice", p.id)
	}
	s.budget.enforce(s)
	p.flags |= incomplete // a snapshot has only the newest batch
	s.put(p)
	if p.inTxn() {
		s.insertOpen(p)
	}
	return nil
}

// A malformedError says why bytes are no snapshot.
type malformedError string

func (e malformedError) Error() string { return string(e) }

func malformed(format string, args ...any) error { return malformedError(fmt.Sprintf(format, args...)) }

// scanSnapshot verifies the checksum of a snapshot, and then calls visit for each producer until that returns an error.
// It holds one part of the file at a time.
func scanSnapshot(file io.ReaderAt, size, end int64, visit func(*entry) error) error {
	if size < snapshotHeaderSize {
		return malformed("producer snapshot of %d bytes is too short", size)
	}
	r := partReader{file: file, size: size, buf: make([]byte, 0, min(size, partSize))}
	count, err := r.verify()
	if err != nil {
		return err
	}
	for i := range count {
		b, err := r.read(snapshotHeaderSize+i*snapshotEntrySize, snapshotEntrySize)
		if err != nil {
			return err
		}
		p := decodeProducer(b)
		if last := max(p.lastOffset(), p.txn().Offset); last >= end {
			return malformed("producer %d wrote at %d, but the snapshot ends at %d", p.id, last, end)
		}
		if err := visit(p); err != nil {
			return err
		}
	}
	return nil
}

// A partReader buffers one part of a snapshot file.
type partReader struct {
	file  io.ReaderAt
	size  int64
	buf   []byte
	start int64 // the position of buf
}

// read returns the buffered bytes from a position on, which are at least n. The file must have that many.
func (r *partReader) read(at, n int64) ([]byte, error) {
	if at < r.start || at+n > r.start+int64(len(r.buf)) {
		r.start = at
		r.buf = r.buf[:min(r.size-at, partSize)]
		got, err := r.file.ReadAt(r.buf, at)
		switch {
		case got == len(r.buf):
		case err == io.EOF:
			return nil, malformed("producer snapshot has shrunk to %d bytes", at+int64(got))
		default:
			return nil, err
		}
	}
	return r.buf[at-r.start:], nil
}

// verify checks the header and the checksum, and returns the number of entries.
func (r *partReader) verify() (count int64, _ error) {
	b, err := r.read(0, snapshotHeaderSize)
	if err != nil {
		return 0, err
	}
	if v := binary.BigEndian.Uint16(b); v != snapshotVersion {
		return 0, malformed("unknown snapshot version %d", v)
	}
	want := binary.BigEndian.Uint32(b[2:])
	count = int64(int32(binary.BigEndian.Uint32(b[6:])))
	var got uint32
	for at := int64(6); at < r.size; at += int64(len(b)) {
		if b, err = r.read(at, 1); err != nil {
			return 0, err
		}
		got = crc32.Update(got, crc32c.Table, b)
	}
	if got != want {
		return 0, malformed("snapshot has the checksum %08x, expected %08x", got, want)
	}
	if room := r.size - snapshotHeaderSize; count < 0 || count*snapshotEntrySize > room {
		return 0, malformed("%d entries do not fit in %d bytes", count, room)
	}
	return count, nil
}

func decodeProducer(b []byte) *entry {
	p := &entry{
		id:            int64(binary.BigEndian.Uint64(b)),
		epoch:         int16(binary.BigEndian.Uint16(b[8:])),
		lastTimestamp: int64(binary.BigEndian.Uint64(b[26:])),
	}
	last := BatchInfo{
		LastSequence: int32(binary.BigEndian.Uint32(b[10:])),
		LastOffset:   int64(binary.BigEndian.Uint64(b[14:])),
		OffsetDelta:  int32(binary.BigEndian.Uint32(b[22:])),
		Timestamp:    p.lastTimestamp,
	}
	if last.LastOffset >= 0 {
		p.add(last)
	}
	if coordinatorEpoch := int32(binary.BigEndian.Uint32(b[34:])); coordinatorEpoch != -1 {
		p.extend().coordinatorEpoch = coordinatorEpoch
	}
	if first := int64(binary.BigEndian.Uint64(b[38:])); first >= 0 {
		p.extend().txn = segment.Place{Offset: first}
	}
	return p
}
