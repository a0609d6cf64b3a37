package catalog

import (
	"encoding/binary"
	"errors"
	"io"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/support/bytereader"
)

// snapshotWindow is how much of a snapshot is in memory while it is loaded. The whole file would add half to the memory
// of the catalog. An entry that exceeds half of the window can make the snapshot unusable, which only costs time.
const snapshotWindow = 256 << 10

// A snapshotReader reads a snapshot through a window. The caller must call fill before each item.
type snapshotReader struct {
	reader
	file    *io.SectionReader // without the checksum
	next    int64             // the position after the window
	window  []byte
	readErr error
}

// newSnapshotReader verifies the checksum of a file, and returns a reader of what precedes it.
func newSnapshotReader(f io.ReaderAt, size int64) (*snapshotReader, error) {
	errChecksum := errors.New("the checksum is wrong")
	var stored [4]byte
	end := size - int64(len(stored))
	if end < 0 {
		return nil, errChecksum
	}
	in := &snapshotReader{file: io.NewSectionReader(f, 0, end), window: make([]byte, min(snapshotWindow, size))}
	sum := crc32c.New()
	if _, err := io.CopyBuffer(sum, in.file, in.window); err != nil {
		return nil, err
	}
	if n, err := f.ReadAt(stored[:], end); n < len(stored) {
		return nil, err
	}
	if sum.Sum32() != binary.BigEndian.Uint32(stored[:]) {
		return nil, errChecksum
	}
	return in, nil
}

// fill moves the window forward if less than half of it is unread. That invalidates the slices that were read from it.
func (in *snapshotReader) fill() *snapshotReader {
	if in.Failed() || len(in.Rest()) >= snapshotWindow/2 || in.next == in.file.Size() {
		return in
	}
	kept := copy(in.window, in.Rest())
	wanted := int(min(int64(len(in.window)-kept), in.file.Size()-in.next))
	n, err := in.file.ReadAt(in.window[kept:kept+wanted], in.next)
	if n < wanted {
		in.readErr = err
		in.Fail()
		return in
	}
	in.next += int64(n)
	in.Reader = bytereader.New(in.window[:kept+n])
	return in
}

// unread returns the number of bytes that are left.
func (in *snapshotReader) unread() int64 { return int64(len(in.Rest())) + in.file.Size() - in.next }
