package segment

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math/bits"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

const (
	// sectorSize is the smallest unit that a disk writes.
	sectorSize = 512

	// maxUnwritten is the size of the largest batch that LooksUnwritten reads.
	maxUnwritten = 64 << 20

	// maxByteSearch is the size of the largest batch in which one changed byte counts as the cause of a wrong checksum.
	// In larger batches, too many wrong checksums would match some byte by chance.
	maxByteSearch = 64 << 10

	magicAt       = 16 // position of the magic byte in a batch
	checksummedAt = 21 // position of the first byte that the checksum of a v2 batch covers
)

// A Doubt says how to judge a corrupt batch that both a torn write and a bit flip explain.
type Doubt bool

const (
	// AssumeTorn is for records that were not synced. A write may be torn at any byte.
	AssumeTorn Doubt = false
	// AssumeFlipped is for records that may have been synced. A write is torn only at the start of a sector.
	AssumeFlipped Doubt = true
)

// LooksUnwritten reports whether the first batch of a corrupt range looks like a write that did not reach the disk
// completely: the file ends within it or with bytes that are no batch, or its start, its end or a whole sector consists
// of zeros. Records can contain zeros too, so the result is false if a bit flip before the zeros at the end explains
// the corruption.
func (s *Segment) LooksUnwritten(d Damage, doubt Doubt) (bool, error) {
	endsFile := d.end() >= s.size.Load()
	if d.Size <= magicAt {
		return endsFile, nil
	}
	f, err := s.log.acquire()
	if err != nil {
		return false, err
	}
	defer f.release()
	b := make(record.Batch, min(d.Size, record.HeaderSize))
	if _, err := f.ReadAt(b, d.Position); err != nil {
		return false, err
	}
	size := record.LogOverhead + int64(binary.BigEndian.Uint32(b[8:]))
	if d.Size < record.HeaderSize {
		wholeOldMessage := size == d.Size && b[magicAt] < 2 // only formats v0 and v1 can be this small
		return endsFile && !wholeOldMessage, nil
	}
	if startsUnwritten(b, d, doubt) || allZero(b[magicAt:]) {
		return true, nil
	}
	if b[magicAt] > 2 && b.BaseOffset() != d.First { // no header is left, and the file may have grown over old blocks
		return endsFile, nil
	}
	if b[magicAt] != 2 || size < record.HeaderSize || size > maxUnwritten {
		return false, nil
	}
	b = make(record.Batch, min(d.Size, maxUnwritten))
	if _, err := f.ReadAt(b, d.Position); err != nil {
		return false, err
	}
	switch {
	case syndrome(b) == 0: // only a field outside the checksum is corrupt, which may be the length
		return false, nil
	case size > d.Size:
		return endsFile, nil
	}
	written := writtenSize(b, size, d.Position, endsFile, doubt)
	b = b[:size]
	zerosExplainIt := endsUnwritten(b) || hasZeroSector(b, d.Position, doubt)
	return zerosExplainIt && !hasFlip(b, int(written)), nil
}

// writtenSize returns how many bytes of a batch precede the zeros that a torn write may have left at its end. b holds
// the corrupt range, which is at position in its file and starts with the size bytes of the batch.
func writtenSize(b []byte, size, position int64, endsFile bool, doubt Doubt) int64 {
	if doubt == AssumeTorn {
		return int64(len(bytes.TrimRight(b[:size], "\x00")))
	}
	lastSector := size - (position+size)%sectorSize
	if lastSector <= 0 {
		return size
	}
	// An unwritten sector has zeros after the batch too, so all of it must be in the corrupt range.
	sector := b[lastSector:min(lastSector+sectorSize, int64(len(b)))]
	wholeSector := endsFile || len(sector) == sectorSize
	if wholeSector && allZero(sector) {
		return lastSector
	}
	return size
}

// startsUnwritten reports whether a header starts with zeros where bits should be set. With AssumeFlipped, the zeros
// must fill its first sector and replace at least two bits.
func startsUnwritten(head []byte, d Damage, doubt Doubt) bool {
	var want [magicAt + 1]byte
	binary.BigEndian.PutUint64(want[:], uint64(d.First))
	if doubt == AssumeTorn {
		zeros := len(head) - len(bytes.TrimLeft(head, "\x00"))
		return zeros >= record.LogOverhead || !allZero(want[:min(zeros, 8)])
	}
	binary.BigEndian.PutUint32(want[8:], uint32(d.Size-record.LogOverhead))
	want[magicAt] = 2
	n := min(sectorSize-d.Position%sectorSize, int64(len(want)))
	missing := 0
	for _, c := range want[:n] {
		missing += bits.OnesCount8(c)
	}
	return missing > 1 && allZero(head[:n]) // a bit flip would explain a single missing bit
}

// endsUnwritten reports whether other bytes in place of the zeros at the end of b would make its checksum correct. That
// always holds for four zeros or more. Fewer need the test, because most valid batches end with a zero.
func endsUnwritten(b record.Batch) bool {
	s := syndrome(b)
	for n := 1; n <= crc32.Size && b[len(b)-n] == 0; n++ {
		if s = unshift(s); uint64(s)>>(8*n) == 0 {
			return true
		}
	}
	return false
}

// hasZeroSector reports whether b, which is at position in its file, contains a whole sector of zeros.
// AssumeTorn ignores the position, which changes when recovery splits a segment.
func hasZeroSector(b []byte, position int64, doubt Doubt) bool {
	if doubt == AssumeTorn {
		return bytes.Contains(b, make([]byte, sectorSize))
	}
	for i := int(-position & (sectorSize - 1)); i+sectorSize <= len(b); i += sectorSize {
		if allZero(b[i : i+sectorSize]) {
			return true
		}
	}
	return false
}

// hasFlip reports whether the checksum of b is correct except for at most one bit, or one byte that is not zero now,
// among its first n bytes.
func hasFlip(b record.Batch, n int) bool {
	s := syndrome(b)
	if bits.OnesCount32(s) <= 1 { // the flip is in the stored checksum, if there is one
		return true
	}
	for i := len(b) - 1; i >= checksummedAt; i-- {
		s = unshift(s)
		explainedByThisByte := i < n && s <= 0xff
		if !explainedByThisByte {
			continue
		}
		oneBit := bits.OnesCount32(s) == 1
		oneByte := b[i] != 0 && len(b) <= maxByteSearch // a zero may be unwritten instead of changed
		if oneBit || oneByte {
			return true
		}
	}
	return false
}

// syndrome returns the XOR of the stored and the computed checksum. It depends only on which bits of b have changed.
func syndrome(b record.Batch) uint32 { return crc32c.Checksum(b[checksummedAt:]) ^ b.CRC() }

// unshift runs the CRC register backwards by one byte. After n calls on a syndrome, the result is the change that would
// cause it in the bytes from the nth last one on, in little-endian order.
func unshift(s uint32) uint32 {
	for range 8 {
		if s>>31 == 0 {
			s <<= 1
		} else {
			s = (s^crc32.Castagnoli)<<1 | 1
		}
	}
	return s
}
