package txnindex

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/support/bytereader"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// A SummaryFile is the content of gregor-txn-summaries. It lists the sealed segments that are on disk, in ascending
// order, and keeps their summaries across a crash.
//
//	"GTS1" | CRC-32C of all that follows | topic ID | partition, varint |
//	for each segment: the fields of SegmentID, varints; summary
type SummaryFile struct {
	TopicID   uuid.UUID
	Partition int32
	Segments  []SealedSummary
}

// A SealedSummary is the summary of a sealed segment.
type SealedSummary struct {
	ID      SegmentID
	Summary *Summary // nil if the transaction index is not verified
}

// A SegmentID identifies the content of a sealed .log file. It changes when Kafka or a release that does not know the
// summaries truncates, rewrites or compacts the segment.
type SegmentID struct {
	Base, End int64 // End is the next base offset
	Size      int64
	Modified  int64 // ns
}

const (
	summaryMagic  = "GTS1"
	summaryHeader = len(summaryMagic) + 4

	// SummaryFileSizeMax limits the size of a gregor-txn-summaries that is read.
	SummaryFileSizeMax = 256 << 20
)

var errBadSummaryFile = errors.New("wrong checksum or format")

// Encode returns the bytes of the file.
func (f *SummaryFile) Encode() []byte {
	b := append(make([]byte, summaryHeader), f.TopicID[:]...)
	b = appendNumbers(b, int64(f.Partition))
	for _, s := range f.Segments {
		b = AppendSummary(appendNumbers(b, s.ID.Base, s.ID.End, s.ID.Size, s.ID.Modified), s.Summary)
	}
	copy(b, summaryMagic)
	binary.BigEndian.PutUint32(b[len(summaryMagic):], crc32c.Checksum(b[summaryHeader:]))
	return b
}

// DecodeSummaryFile is the inverse of Encode.
func DecodeSummaryFile(b []byte) (*SummaryFile, error) {
	f := new(SummaryFile)
	if len(b) < summaryHeader+len(f.TopicID) || string(b[:len(summaryMagic)]) != summaryMagic ||
		binary.BigEndian.Uint32(b[len(summaryMagic):]) != crc32c.Checksum(b[summaryHeader:]) {
		return nil, errBadSummaryFile
	}
	copy(f.TopicID[:], b[summaryHeader:])
	d := bytereader.New(b[summaryHeader+len(f.TopicID):])
	f.Partition = int32(d.Varint())
	for len(d.Rest()) > 0 {
		id := SegmentID{Base: d.Varint(), End: d.Varint(), Size: d.Varint(), Modified: d.Varint()}
		f.Segments = append(f.Segments, SealedSummary{ID: id, Summary: ReadSummary(&d)})
	}
	if d.Failed() {
		return nil, errBadSummaryFile
	}
	return f, nil
}

// ReadSummaryFile reads gregor-txn-summaries in a partition directory. The error for a file that cannot be decoded is
// checkpoint.ErrCorrupt.
func ReadSummaryFile(fsys vfs.FS, dir string) (*SummaryFile, error) {
	path := filepath.Join(dir, checkpoint.TxnSummaries)
	data, err := vfs.ReadFile(fsys, path, SummaryFileSizeMax)
	if err != nil && !errors.Is(err, vfs.ErrTooLong) {
		return nil, err
	}
	f, err := DecodeSummaryFile(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %w", path, checkpoint.ErrCorrupt, err)
	}
	return f, nil
}
