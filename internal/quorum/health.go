package quorum

import (
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/vfs"
)

// Stalled returns an error while an operation on a file of the metadata log, such as a write or a sync, is past its
// deadline. It returns nil again once the disk has completed that operation. It never waits for the disk.
//
// The deadline is controller.quorum.fetch.timeout.ms in a cluster and standaloneDiskDeadline on a single node.
func (q *Quorum) Stalled() error { return q.disk.overdue() }

// A StallError is the error of Stalled.
type StallError struct {
	Op, Path string
	Waited   time.Duration
}

func (e *StallError) Error() string {
	return fmt.Sprintf("the disk of the metadata log is not responding: %s of %s has been in progress for %v",
		e.Op, e.Path, e.Waited.Round(100*time.Millisecond))
}

// standaloneDiskDeadline is longer than the deadline in a cluster, because no other node could take over.
const standaloneDiskDeadline = 10 * time.Second

// bytesPerDeadline is the amount of data for which an operation is given one more deadline, so that the sync of a large
// snapshot is not mistaken for a hung disk.
const bytesPerDeadline = 16 << 20

// A watchedFS is a file system that tracks the operations in progress, because a hung disk returns no error.
type watchedFS struct {
	vfs.FS
	deadline time.Duration
	lastSync atomic.Int64 // how long the newest completed sync took, up to the deadline

	mu      sync.Mutex
	pending map[*diskOp]struct{}
}

// A diskOp is an operation in progress.
type diskOp struct {
	name, path string
	began      time.Time
	allowed    time.Duration
}

func newWatchedFS(fsys vfs.FS, deadline time.Duration) *watchedFS {
	return &watchedFS{FS: fsys, deadline: deadline, pending: map[*diskOp]struct{}{}}
}

// begin records the start of an operation on the given number of bytes. The caller passes the result to end.
func (w *watchedFS) begin(name, path string, bytes int64) *diskOp {
	op := &diskOp{
		name:    name,
		path:    path,
		began:   time.Now(),
		allowed: w.deadline * time.Duration(1+bytes/bytesPerDeadline),
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.pending[op] = struct{}{}
	return op
}

func (w *watchedFS) end(op *diskOp) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.pending, op)
	if op.name == "sync" {
		w.lastSync.Store(int64(min(time.Since(op.began), w.deadline)))
	}
}

// electionTime estimates how long an election waits for disks like this one. The candidate and then the voter each
// store the epoch and the vote, and each store is a write and two syncs.
func (w *watchedFS) electionTime() time.Duration { return 12 * time.Duration(w.lastSync.Load()) }

// overdue describes the oldest operation that is past its deadline. It returns nil if there is none.
func (w *watchedFS) overdue() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	var oldest *diskOp
	for op := range w.pending {
		late := time.Since(op.began) > op.allowed
		if late && (oldest == nil || op.began.Before(oldest.began)) {
			oldest = op
		}
	}
	if oldest == nil {
		return nil
	}
	return &StallError{Op: oldest.name, Path: oldest.path, Waited: time.Since(oldest.began)}
}

// OpenFile implements vfs.FS.
func (w *watchedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	defer w.end(w.begin("open", name, 0))
	file, err := w.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return &watchedFile{File: file, fs: w}, nil
}

// Remove implements vfs.FS.
func (w *watchedFS) Remove(name string) error {
	defer w.end(w.begin("removal", name, 0))
	return w.FS.Remove(name)
}

// Rename implements vfs.FS.
func (w *watchedFS) Rename(oldname, newname string) error {
	defer w.end(w.begin("rename", oldname, 0))
	return w.FS.Rename(oldname, newname)
}

// ReadDir implements vfs.FS.
func (w *watchedFS) ReadDir(name string) ([]fs.DirEntry, error) {
	defer w.end(w.begin("listing", name, 0))
	return w.FS.ReadDir(name)
}

// SyncDir implements vfs.FS.
func (w *watchedFS) SyncDir(name string) error {
	defer w.end(w.begin("sync", name, 0))
	return w.FS.SyncDir(name)
}

// A watchedFile is a file of a watchedFS.
type watchedFile struct {
	vfs.File
	fs       *watchedFS
	unsynced atomic.Int64 // bytes written since the last sync
}

// ReadAt implements io.ReaderAt.
func (f *watchedFile) ReadAt(b []byte, off int64) (int, error) {
	defer f.fs.end(f.fs.begin("read", f.Name(), int64(len(b))))
	return f.File.ReadAt(b, off)
}

// WriteAt implements io.WriterAt.
func (f *watchedFile) WriteAt(b []byte, off int64) (int, error) {
	f.unsynced.Add(int64(len(b)))
	defer f.fs.end(f.fs.begin("write", f.Name(), int64(len(b))))
	return f.File.WriteAt(b, off)
}

// Truncate implements vfs.File.
func (f *watchedFile) Truncate(size int64) error {
	defer f.fs.end(f.fs.begin("truncation", f.Name(), 0))
	return f.File.Truncate(size)
}

// Sync implements vfs.File.
func (f *watchedFile) Sync() error {
	defer f.fs.end(f.fs.begin("sync", f.Name(), f.unsynced.Swap(0)))
	return f.File.Sync()
}
