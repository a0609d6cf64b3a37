package segment

import "github.com/gregor-kafka/gregor/internal/storage/segment"

var (
	// ErrOffsetOverflow means that an offset is below the segment's base offset or more than 2^31-1 above it, so the
	// indexes cannot represent it.
	ErrOffsetOverflow = segment.ErrOffsetOverflow

	// ErrFull means that the segment would grow beyond 2^31-1 bytes.
	ErrFull = segment.ErrFull

	// ErrTorn means that a write failed and could not be undone, so the file may have a partial write after its last
	// batch. [Recover] truncates it.
	ErrTorn = segment.ErrTorn
)

// A CorruptError reports where a segment file is corrupt: its Path, the byte Position (or -1), the Offset there
// (or -1), and the cause Err. It matches [github.com/gregor-kafka/gregor/record.ErrCorrupt].
type CorruptError = segment.CorruptError
