package fork

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

const offsetEntrySize = 8

// batchesDiffer reports whether two segments have different batches at an offset.
func batchesDiffer(ctx context.Context, storage *remote.Storage, a, b *remote.Segment, offset int64) (bool, error) {
	var headers [2]record.Batch
	for i, s := range []*remote.Segment{a, b} {
		h, err := HeaderAt(ctx, storage, s, offset)
		if err != nil {
			return false, &ReadError{s, err}
		}
		headers[i] = h
	}
	return Differ(headers[0], headers[1]), nil
}

// Differ reports whether two headers from the same offset are those of different batches. A batch that compaction has
// changed or removed (nil) shows nothing, because replicas compact independently.
func Differ(a, b record.Batch) bool {
	for _, h := range []record.Batch{a, b} {
		if h == nil {
			return false
		}
		_, cleaned := h.DeleteHorizon()
		if cleaned || h.Count() != h.LastOffsetDelta()+1 {
			return false
		}
	}
	return a.BaseOffset() != b.BaseOffset() || a.CRC() != b.CRC()
}

// HeaderAt returns the header of the batch that has an offset, or nil if there is none.
func HeaderAt(ctx context.Context, storage *remote.Storage, s *remote.Segment, offset int64) (record.Batch, error) {
	index, err := storage.Index(ctx, s, remote.OffsetIndex)
	if err != nil {
		return nil, err
	}
	var position int64
	for entry := range slices.Chunk(index, offsetEntrySize) {
		if s.Start+int64(binary.BigEndian.Uint32(entry)) > offset {
			break
		}
		position = int64(binary.BigEndian.Uint32(entry[4:]))
	}
	for header := make(record.Batch, record.HeaderSize); position+record.HeaderSize <= s.Size; {
		n, err := storage.ReadAt(ctx, s, header, position)
		switch {
		case n < len(header):
			return nil, err
		case header.BaseOffset() > offset:
			return nil, nil
		case header.LastOffset() >= offset:
			return header, nil
		}
		position += record.LogOverhead + int64(binary.BigEndian.Uint32(header[record.LogOverhead-4:]))
	}
	return nil, nil
}
