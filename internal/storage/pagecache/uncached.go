package pagecache

import (
	"errors"
	"io"
	"syscall"
	"unsafe"
)

const (
	// alignment is what direct I/O requires of positions, sizes and addresses on common disks.
	alignment = 4096
	// windowSize is the size of each direct read. It is large because the kernel does not read ahead for direct I/O.
	windowSize = 1 << 20
)

// A ReadableFile is an open file that can be read, such as a vfs.File.
type ReadableFile interface {
	File
	io.ReaderAt
}

// Uncached returns a reader for sequential reads of f that neither add pages to the cache nor remove any. It switches f
// to direct I/O, so f must have no other user. The reader is not safe for concurrent use. Where direct I/O is not
// available, the reads go through the cache. size is the expected size of the file, which limits the buffer.
func Uncached(f ReadableFile, size int64) io.ReaderAt {
	fd, ok := f.Fd()
	if !ok || !setDirect(fd, true) {
		return f
	}
	n := uintptr(min(windowSize, size-size%alignment+alignment))
	b := make([]byte, n+alignment)
	skip := -uintptr(unsafe.Pointer(&b[0])) % alignment
	return &directReader{file: f, fd: fd, window: b[skip : skip : skip+n]}
}

// A directReader serves reads of any position and size from an aligned window.
type directReader struct {
	file   ReadableFile
	fd     uintptr
	start  int64 // position of window
	window []byte
}

func (r *directReader) ReadAt(p []byte, position int64) (n int, err error) {
	for n < len(p) {
		if !r.has(position) {
			err = r.fill(position)
		}
		if err != nil {
			return n, err
		}
		copied := copy(p[n:], r.window[position-r.start:])
		n, position = n+copied, position+int64(copied)
	}
	return n, nil
}

func (r *directReader) has(position int64) bool {
	return position >= r.start && position < r.start+int64(len(r.window))
}

// fill moves the window to position. An error after that position is left to the read that gets there.
func (r *directReader) fill(position int64) error {
	r.start = position - position%alignment
	n, err := r.file.ReadAt(r.window[:cap(r.window)], r.start)
	if errors.Is(err, syscall.EINVAL) && r.start+int64(n) <= position { // the file system needs another alignment
		setDirect(r.fd, false)
		n, err = r.file.ReadAt(r.window[:cap(r.window)], r.start)
	}
	r.window = r.window[:n]
	if r.has(position) {
		return nil
	}
	return err
}
