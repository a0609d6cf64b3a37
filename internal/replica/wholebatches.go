package replica

import (
	"encoding/binary"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// largeBatchMin is the batch size from which sending half of a batch costs more than reading its length.
const largeBatchMin = 64 << 10

// withoutPartialBatch shortens a slice of large batches to the last whole one, unless that leaves fewer than minBytes.
// A follower discards a partial batch and fetches it again, which can waste half of each response while it catches up.
// The slice is unchanged if it has a small batch or cannot be read.
func withoutPartialBatch(s segment.Slice, minBytes int) segment.Slice {
	whole := 0
	for size := s.First().Size; size >= largeBatchMin; {
		if isPartial := size > s.Size()-whole; isPartial {
			// Below minBytes the fetch would wait, and an empty slice would give the follower nothing.
			if whole >= max(minBytes, 1) {
				return s.Cut(whole)
			}
			break
		}
		whole += size
		var head [record.LogOverhead]byte // the base offset and the length
		if n, _ := s.ReadAt(head[:], int64(whole)); n < len(head) {
			break
		}
		size = len(head) + int(int32(binary.BigEndian.Uint32(head[8:])))
	}
	return s
}
