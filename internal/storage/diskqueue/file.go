package diskqueue

import (
	"io/fs"
	"time"

	"github.com/gregor-kafka/gregor/vfs"
)

// A file is an open file whose operations need permits.
type file struct {
	vfs.File
	dir   *directory
	key   fileKey
	fd    uintptr
	hasFd bool
	tail  tail

	// Queue.mu guards the remaining fields.
	dirtyStart, dirtyEnd int64 // the range that waits for write-back; not empty while the file is in directory.dirty
	writingBack          bool
	closed               bool
}

func (f *file) acquire(k kind) Permit { return f.dir.lanes[k].acquire(f.key) }

func (f *file) ReadAt(p []byte, off int64) (int, error) {
	defer f.acquireRead(off, int64(len(p)), nil).Release()
	return f.File.ReadAt(p, off)
}

func (f *file) WriteAt(p []byte, off int64) (int, error) {
	defer f.acquire(write).Release()
	n, err := f.File.WriteAt(p, off)
	f.tail.record(off, time.Since(f.dir.queue.created))
	f.scheduleWriteBack(off, off+int64(n))
	return n, err
}

func (f *file) Sync() error {
	defer f.acquire(flush).Release()
	return f.File.Sync()
}

func (f *file) Truncate(size int64) error {
	defer f.acquire(change).Release()
	return f.File.Truncate(size)
}

func (f *file) Size() (int64, error) {
	defer f.acquire(lookup).Release()
	return f.File.Size()
}

func (f *file) ModTime() (time.Time, error) {
	defer f.acquire(lookup).Release()
	return f.File.ModTime()
}

// Close does not wait for a write-back that uses the descriptor. That write-back then closes the file.
func (f *file) Close() error {
	q := f.dir.queue
	q.mu.Lock()
	again, inUse := f.closed, f.writingBack
	f.closed = true
	if f.hasFd && !again {
		delete(q.descriptors, f.fd)
	}
	q.mu.Unlock()
	switch {
	case again:
		return &fs.PathError{Op: "close", Path: f.Name(), Err: fs.ErrClosed}
	case inUse:
		return nil
	}
	defer f.acquire(closing).Release()
	return f.File.Close()
}
