package segment

import (
	"io"
	"iter"

	"github.com/gregor-kafka/gregor/vfs"
)

// A memoryFile is a part of a segment's log that is in memory. It supports only what a Slice needs.
type memoryFile struct {
	vfs.File // nil
	start    int64
	pieces   [][]byte
	release  func()
}

// MemorySlice returns a Slice of bytes that are in no local file. The pieces are consecutive, start with the batch
// first, and must not change. Releasing the slice calls release.
func MemorySlice(first BatchPosition, pieces [][]byte, release func()) Slice {
	file := &memoryFile{start: first.Position, pieces: pieces, release: release}
	sl := Slice{first: first, file: &openFile{File: file}}
	sl.file.refs.Store(1)
	for _, piece := range pieces {
		sl.size += len(piece)
	}
	return sl
}

// SliceInMemory reports whether the slice comes from MemorySlice.
func SliceInMemory(sl Slice) bool { return sl.file != nil && sl.file.cache == nil }

// SlicePieces yields the bytes of a slice that is in memory, without copying them.
func SlicePieces(sl Slice) iter.Seq[[]byte] {
	return sl.file.File.(*memoryFile).between(sl.Position(), sl.size)
}

// between yields at most size bytes from a position on.
func (f *memoryFile) between(position int64, size int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		skip := int(position - f.start)
		left := size
		for _, piece := range f.pieces {
			if skip >= len(piece) {
				skip -= len(piece)
				continue
			}
			piece = piece[skip:min(len(piece), skip+left)]
			if left == 0 || !yield(piece) {
				return
			}
			skip = 0
			left -= len(piece)
		}
	}
}

func (f *memoryFile) ReadAt(p []byte, position int64) (n int, err error) {
	for piece := range f.between(position, len(p)) {
		n += copy(p[n:], piece)
	}
	if n < len(p) {
		err = io.EOF
	}
	return n, err
}

func (f *memoryFile) Fd() (uintptr, bool) { return 0, false }

func (f *memoryFile) Close() error {
	f.release()
	return nil
}
