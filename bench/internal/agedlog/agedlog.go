// Package agedlog computes the files of a large partition in Kafka's format. Any range of a file is computed when it is
// read, so a benchmark needs no time or space to prepare its data, and can compare each fetched byte.
package agedlog

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
)

const (
	// BatchSize is the size of every batch. Each has one record.
	BatchSize = 1030

	valueSize       = BatchSize - 78
	intervalMs      = 100                // between the timestamps of consecutive batches
	batchesPerEntry = 4096/BatchSize + 1 // with the default index.interval.bytes
)

// A Log describes a partition that begins at offset 0 and has no gaps.
type Log struct {
	Partition int32     // is stored in each value
	Bases     []int64   // the base offsets of the segments, none of which is empty
	End       int64     // the log end offset
	Keys      int64     // a record's key is its offset modulo Keys
	Written   time.Time // the timestamp at End
}

// ActiveBase returns the base offset of the active segment.
func (l Log) ActiveBase() int64 { return l.Bases[len(l.Bases)-1] }

func (l Log) timestamp(offset int64) int64 { return l.Written.UnixMilli() - (l.End-offset)*intervalMs }

// AppendBatch appends the batch at an offset to b. It does not use record.Builder, because it must not allocate: the
// benchmark shares its processors with the broker.
func (l Log) AppendBatch(b []byte, offset int64) []byte {
	be := binary.BigEndian
	b = be.AppendUint64(b, uint64(offset))
	b = be.AppendUint32(b, BatchSize-12)
	b = append(b, 0, 0, 0, 0, 2, 0, 0, 0, 0) // leader epoch, magic, CRC
	checked := len(b)
	b = append(b, 0, 0, 0, 0, 0, 0) // attributes, last offset delta
	b = be.AppendUint64(b, uint64(l.timestamp(offset)))
	b = be.AppendUint64(b, uint64(l.timestamp(offset)))
	b = be.AppendUint64(b, ^uint64(0)) // no producer ID, epoch or sequence
	b = be.AppendUint16(b, ^uint16(0))
	b = be.AppendUint32(b, ^uint32(0))
	b = be.AppendUint32(b, 1)

	b = binary.AppendVarint(b, valueSize+15)
	b = append(b, 0, 0, 0) // attributes, timestamp delta, offset delta
	b = be.AppendUint64(binary.AppendVarint(b, 8), uint64(offset%l.Keys))
	b = be.AppendUint32(binary.AppendVarint(b, valueSize), uint32(l.Partition))
	b = append(b, make([]byte, valueSize-4)...)
	b = append(b, 0) // no headers
	be.PutUint32(b[checked-4:], crc32c.Checksum(b[checked:]))
	return b
}

// Verify checks that fetched holds the batches from an offset on, and returns the next offset. Like a consumer, it
// ignores an incomplete last batch. It also ignores what follows End.
func (l Log) Verify(fetched []byte, offset int64) (int64, error) {
	var want []byte
	for ; len(fetched) >= BatchSize && offset < l.End; offset++ {
		want = l.AppendBatch(want[:0], offset)
		if !bytes.Equal(fetched[:BatchSize], want) {
			return offset, fmt.Errorf("partition %d: the batch fetched for offset %d is not the stored one; it has offset %d", l.Partition, offset, binary.BigEndian.Uint64(fetched))
		}
		fetched = fetched[BatchSize:]
	}
	return offset, nil
}

// A File is a file in the partition's directory.
type File struct {
	Name     string
	Contents *io.SectionReader
	Modified time.Time
}

// FileName returns the name of a segment's file.
func FileName(base int64, suffix string) string { return fmt.Sprintf("%020d%s", base, suffix) }

// Files returns the files that Kafka leaves at a clean shutdown, except partition.metadata.
func (l Log) Files() []File {
	be := binary.BigEndian
	noProducers := be.AppendUint32(be.AppendUint32([]byte{0, 1}, crc32c.Checksum(make([]byte, 4))), 0)
	files := []File{{"leader-epoch-checkpoint", constant([]byte("0\n1\n0 0\n")), l.Written}}
	for i, base := range l.Bases {
		end := l.End
		if i+1 < len(l.Bases) {
			end = l.Bases[i+1]
		}
		last, modified := end-1-base, time.UnixMilli(l.timestamp(end-1))
		batches := computed(end-base, BatchSize, func(b []byte, i int64) []byte { return l.AppendBatch(b, base+i) })
		offsets := computed(last/batchesPerEntry, 8, func(b []byte, i int64) []byte {
			relative := (i + 1) * batchesPerEntry
			return be.AppendUint32(be.AppendUint32(b, uint32(relative)), uint32(relative*BatchSize))
		})
		times := computed((last-1)/batchesPerEntry+1, 12, func(b []byte, i int64) []byte {
			relative := min((i+1)*batchesPerEntry, last) // the last entry has the largest timestamp
			return be.AppendUint32(be.AppendUint64(b, uint64(l.timestamp(base+relative))), uint32(relative))
		})
		files = append(files,
			File{FileName(base, ".log"), batches, modified},
			File{FileName(base, ".index"), offsets, modified},
			File{FileName(base, ".timeindex"), times, modified},
			File{FileName(end, ".snapshot"), constant(noProducers), modified})
	}
	return files
}

func constant(b []byte) *io.SectionReader {
	return io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b)))
}

func computed(count, size int64, appendItem func(b []byte, i int64) []byte) *io.SectionReader {
	return io.NewSectionReader(sequence{size, appendItem}, 0, count*size)
}

// A sequence is an endless file of items that have the same size.
type sequence struct {
	size       int64
	appendItem func(b []byte, i int64) []byte
}

func (s sequence) ReadAt(b []byte, position int64) (int, error) {
	item := make([]byte, 0, s.size)
	for i, skip, rest := position/s.size, position%s.size, b; len(rest) > 0; i, skip = i+1, 0 {
		rest = rest[copy(rest, s.appendItem(item, i)[skip:]):]
	}
	return len(b), nil
}
