package fork

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

const offsetEntrySize = 8

// batchesDiffer reports whether two segments have different batches at an offset. A batch that compaction has changed
// shows nothing, because replicas compact independently.
func batchesDiffer(ctx context.Context, storage *remote.Storage, a, b *remote.Segment, offset int64) (bool, error) {
	var headers [2]record.Batch
	for i, s := range []*remote.Segment{a, b} {
		h, err := headerAt(ctx, storage, s, offset)
		if err != nil {
			return false, &ReadError{s, err}
		}
		if h == nil {
			return false, nil
		}
		_, cleaned := h.DeleteHorizon()
		if cleaned || h.Count() != h.LastOffsetDelta()+1 {
			return false, nil
		}
		headers[i] = h
	}
	return headers[0].BaseOffset() != headers[1].BaseOffset() || headers[0].CRC() != headers[1].CRC(), nil
}

// headerAt returns the header of the batch that has an offset, or nil if there is none.
func headerAt(ctx context.Context, storage *remote.Storage, s *remote.Segment, offset int64) (record.Batch, error) {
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
