package divergence

import (
	"context"
	"encoding/binary"

	"github.com/gregor-kafka/gregor/internal/storage/logmatch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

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

// Differ reports whether two results of HeaderAt are known to be of different batches. A tiered topic may once have been compacted.
func Differ(a, b record.Batch) bool { return logmatch.Compare(a, b, true) == logmatch.Different }

// HeaderAt returns the header of the batch that has an offset, or nil if there is none.
func HeaderAt(ctx context.Context, storage *remote.Storage, s *remote.Segment, offset int64) (record.Batch, error) {
	position, err := positionBefore(ctx, storage, s, offset)
	if err != nil {
		return nil, err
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

// entriesTried is how many entries of an offset index may be wrong before a search starts at the first batch.
const entriesTried = 3

// positionBefore returns the position of a batch that begins at or before an offset.
func positionBefore(ctx context.Context, storage *remote.Storage, s *remote.Segment, offset int64) (int64, error) {
	index, err := storage.IndexReader(ctx, s, remote.OffsetIndex)
	if err != nil {
		return 0, err
	}
	entries, err := index.Floor(ctx, offset, entriesTried)
	header := make(record.Batch, record.HeaderSize)
	for _, entry := range entries {
		if entry.Value+record.HeaderSize > s.Size {
			continue
		}
		n, err := storage.ReadAt(ctx, s, header, entry.Value)
		if n < len(header) {
			return 0, err
		}
		_, err = record.First(header)
		if (err == nil || err == record.ErrShort) && s.Start <= header.BaseOffset() && header.BaseOffset() <= entry.Key {
			return entry.Value, nil
		}
	}
	return 0, err
}
