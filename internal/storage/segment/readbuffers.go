package segment

import (
	"io"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/diskqueue"
	"github.com/gregor-kafka/gregor/vfs"
)

// Any number of requests can wait for a disk. Readers therefore free their buffer before they wait for a thread, and
// take one when they have the thread; see diskqueue.BeginRead.

var (
	chunks = sync.Pool{New: func() any { return new([chunkSize]byte) }}
	blocks = sync.Pool{New: func() any { return new([blockSize]byte) }}

	scanBytes atomic.Int64
)

// ScanMemory returns the size of the buffers in which this process is verifying or searching batches.
func ScanMemory() int64 { return scanBytes.Load() }

// getChunk returns a buffer of size bytes, or of chunkSize if that is more. The caller must pass it to putChunk.
func getChunk(size int64) []byte {
	scanBytes.Add(max(size, chunkSize))
	if size > chunkSize {
		return make([]byte, size)
	}
	return chunks.Get().(*[chunkSize]byte)[:]
}

// putChunk frees a result of getChunk. b may be nil.
func putChunk(b []byte) {
	scanBytes.Add(-int64(len(b)))
	if len(b) == chunkSize {
		chunks.Put((*[chunkSize]byte)(b))
	}
}

// ReadsFrom implements diskqueue.Wrapper.
func (f *openFile) ReadsFrom() vfs.File { return f.File }

// ReadSlice reads size bytes from off, counted from the start of a slice that contains them. It calls buffer for their
// destination when the read has its thread, so buffer must not wait. See diskqueue.BeginRead for beforeWait. The error
// is io.ErrUnexpectedEOF if the file has been truncated.
func ReadSlice(sl Slice, off, size int, beforeWait func(), buffer func() []byte) error {
	file := sl.file
	if file == nil {
		var err error
		file, err = sl.scarce.acquire()
		if err != nil {
			return err
		}
		defer file.release()
	}
	position := sl.Position() + int64(off)
	if file.readRecent(position, size, buffer) {
		return nil
	}
	read := diskqueue.BeginRead(file, position, int64(size), beforeWait)
	n, err := read.Finish(buffer()[:size], position)
	file.reportRead(err)
	switch {
	case n == size:
		return nil
	case err == nil || err == io.EOF:
		return io.ErrUnexpectedEOF
	}
	return err
}
