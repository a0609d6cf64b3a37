package segment

import (
	"encoding/binary"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// The size limits of a transaction marker batch in bytes. The smallest has a timestamp delta of zero. The largest has a
// delete horizon, which makes the timestamp delta a varint of up to ten bytes.
const (
	markerMin = 78
	markerMax = 96
)

// maxRemains is the size of the largest corrupt range from which InspectCorruptRange tries to reconstruct a batch.
const maxRemains = 1 << 20

// Remains describes what a corrupt range may have contained, as far as it affects transactions.
type Remains struct {
	// Batch is a copy of the original batch if it could be reconstructed. That is possible if only header fields
	// outside the checksum are corrupt, or if a batch of marker size has a single bit flip.
	Batch record.Batch

	Marker         bool // the range may have contained a transaction marker
	MayHaveRecords bool // the range may have contained a record in addition to a marker
}

// InspectCorruptRange finds out what a corrupt range contained. It does not repair the file.
func (s *Segment) InspectCorruptRange(d Damage) (Remains, error) {
	offsets := d.End - d.First
	switch {
	case offsets <= 0: // a marker takes an offset
		return Remains{}, nil
	case d.Size == 0: // the bytes are missing, so their size is unknown
		return Remains{Marker: true, MayHaveRecords: offsets > 1}, nil
	case d.Size < markerMin && d.end() >= s.size.Load(): // the file was truncated, so the range may have been larger
		return Remains{Marker: true, MayHaveRecords: offsets > 1}, nil
	case d.Size < record.HeaderSize || d.Size > maxRemains:
		return unknownRemains(d, nil), nil
	}
	f, err := s.log.acquire()
	if err != nil {
		return Remains{}, err
	}
	defer f.release()
	b := make(record.Batch, d.Size)
	if _, err := f.ReadAt(b, d.Position); err != nil {
		return Remains{}, err
	}
	if batch := reconstruct(b, d); batch != nil {
		return Remains{Batch: batch}, nil
	}
	return unknownRemains(d, b), nil
}

// unknownRemains infers the possible contents of a range from its size and offset count, given that a marker is a batch
// with one record. b is nil or holds the bytes of the range.
func unknownRemains(d Damage, b record.Batch) Remains {
	switch offsets := d.End - d.First; {
	case d.Size < markerMin:
		return Remains{}
	case offsets == 1:
		return Remains{Marker: d.Size <= markerMax}
	case b != nil && isOneBatch(b, d): // a batch with several offsets is no marker
		return Remains{}
	}
	return Remains{Marker: true, MayHaveRecords: d.Size >= markerMin+record.HeaderSize}
}

// isOneBatch reports whether the header in b describes a single v2 batch that covers exactly the range d.
func isOneBatch(b record.Batch, d Damage) bool {
	length := int64(int32(binary.BigEndian.Uint32(b[8:])))
	return length+record.LogOverhead == d.Size && b.BaseOffset() == d.First && b[magicAt] == 2
}

// reconstruct returns the batch that the corrupt bytes b originally were, or nil. It restores the base offset, length
// and magic from d, because the checksum does not cover them. For a range of marker size it also tries every single bit
// flip.
func reconstruct(b record.Batch, d Damage) record.Batch {
	b = append(record.Batch(nil), b...)
	binary.BigEndian.PutUint64(b, uint64(d.First))
	binary.BigEndian.PutUint32(b[8:], uint32(d.Size-record.LogOverhead))
	b[magicAt] = 2
	if isWhole(b, d) {
		return b
	}
	if d.Size < markerMin || d.Size > markerMax {
		return nil
	}
	for bit := (magicAt + 1) * 8; bit < 8*len(b); bit++ { // the checksum and all that it covers
		b[bit/8] ^= 1 << (bit % 8)
		if isWhole(b, d) {
			return b
		}
		b[bit/8] ^= 1 << (bit % 8)
	}
	return nil
}

func isWhole(b record.Batch, d Damage) bool {
	return crc32c.Checksum(b[checksummedAt:]) == b.CRC() && b.NextOffset() == d.End && b.Verify() == nil
}
