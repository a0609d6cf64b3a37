package compaction

import (
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
)

// A segmentSize holds the properties of a segment that determine its group.
type segmentSize struct {
	base, next     int64 // offsets [base, next)
	bytes          int64
	offsets, times int64 // sizes of the offset index and the time index, in bytes
	corrupt        bool
}

func sizeOf(s commitlog.CleanSegment) (segmentSize, error) {
	w := segmentSize{base: s.BaseOffset(), next: s.Next, bytes: s.Bytes, corrupt: hasCorruption(s)}
	var err error
	w.offsets, w.times, err = s.IndexSizes()
	return w, err
}

// group returns how many of the leading segments are merged into one: as many as fit into a single segment by size,
// index size and offset range (Kafka's groupSegmentsBySize). Empty segments are merged regardless of their offsets
// (KAFKA-12889). A corrupt segment is never rewritten, so it forms its own group.
func group(segments []segmentSize, c *commitlog.Config) int {
	sum := segments[0]
	if sum.corrupt {
		return 1
	}
	for n := 1; n < len(segments); n++ {
		s := &segments[n]
		sum.bytes += s.bytes
		sum.offsets += s.offsets
		sum.times += s.times
		batchesFit := sum.bytes <= int64(c.SegmentBytes)
		indexesFit := max(sum.offsets, sum.times) <= int64(c.SegmentIndexBytes)
		// An index stores each offset in 32 bits, relative to the base offset.
		offsetsFit := s.bytes == 0 || s.next-1-sum.base <= math.MaxInt32
		fits := batchesFit && indexesFit && offsetsFit
		if !fits || s.corrupt {
			return n
		}
	}
	return len(segments)
}
