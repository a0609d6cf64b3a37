package diskqueue

import (
	"io/fs"
	"slices"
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

	closed bool // guarded by backlog.mu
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
	f.dir.queue.descriptors.CompareAndDelete(f.fd, f)
	b := &f.dir.backlog
	b.mu.Lock()
	again, inUse := f.closed, b.writing == f
	f.closed = true
	b.steps = slices.DeleteFunc(b.steps, func(s step) bool { return s.file == f })
	b.mu.Unlock()
	switch {
	case again:
		return &fs.PathError{Op: "close", Path: f.Name(), Err: fs.ErrClosed}
	case inUse:
		return nil
	}
	defer f.acquire(closing).Release()
	return f.File.Close()
}
