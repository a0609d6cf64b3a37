package tier

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// indexEntriesSize is the size of one entry of the offset index and one of the time index.
const indexEntriesSize = 8 + 12

// reserveUpload waits for the memory of a log's next upload. It works with an estimate, because NextUpload already
// builds the indexes in memory.
func (m *Manager) reserveUpload(ctx context.Context, log *commitlog.Log) (release func(), _ error) {
	lag, c := log.UploadLag(), log.Config()
	if lag.Segments == 0 || m.o.UploadMemory == nil {
		return func() {}, nil
	}
	size := max(min(lag.Bytes, int64(c.SegmentBytes)), lag.Bytes/int64(lag.Segments)) // segment.bytes may have been larger
	entries := size / int64(max(c.IndexIntervalBytes, record.HeaderSize))
	bytes := m.o.Storage.UploadMemory(size, min(entries*indexEntriesSize, 2*int64(c.SegmentIndexBytes)))
	err := m.o.UploadMemory.Acquire(ctx, bytes)
	if err != nil {
		return nil, err
	}
	return func() { m.o.UploadMemory.Release(bytes) }, nil
}
