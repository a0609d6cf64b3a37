package diskhealth

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/vfs"
)

// FS returns the file system through which the Monitor observes the disks. It observes the operations that change something,
// and Space, which is called even when the broker is idle.
func (m *Monitor) FS() vfs.FS { return watchedFS{m.fs, m} }

type watchedFS struct {
	vfs.FS
	m *Monitor
}

func (w watchedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	d := w.m.diskOf(name)
	segment := isServedSegment(name)
	op := d.beginEither(segment || flag&os.O_CREATE == 0, 0, name)
	f, err := w.FS.OpenFile(name, flag, perm)
	if op.end(err) != nil || d == nil {
		return f, err
	}
	return &watchedFile{f, w.m, d, d.opened.Add(1), segment}, nil
}

// isServedSegment reports whether a file is a segment that clients write to, unlike the output of compaction or of a move.
func isServedSegment(name string) bool {
	return strings.HasSuffix(name, ".log") && !strings.HasSuffix(filepath.Dir(name), "-future")
}

func (w watchedFS) Remove(name string) error {
	op := w.m.diskOf(name).beginBackground(name)
	return op.end(w.FS.Remove(name))
}

func (w watchedFS) Rename(oldname, newname string) error {
	op := w.m.diskOf(newname).beginBackground(newname)
	return op.end(w.FS.Rename(oldname, newname))
}

func (w watchedFS) Mkdir(name string, perm fs.FileMode) error {
	op := w.m.diskOf(name).begin()
	return op.end(w.FS.Mkdir(name, perm))
}

func (w watchedFS) SyncDir(name string) error {
	op := w.m.diskOf(name).beginBackground(name)
	return op.end(w.FS.SyncDir(name))
}

func (w watchedFS) Space(name string) (total, free int64, err error) {
	op := w.m.diskOf(name).begin()
	total, free, err = w.FS.Space(name)
	return total, free, op.end(err)
}

type watchedFile struct {
	vfs.File
	m       *Monitor
	disk    *disk
	stripe  uint32
	segment bool // see isServedSegment
}

func (f *watchedFile) WriteAt(p []byte, off int64) (int, error) {
	op := f.disk.beginEither(f.segment, f.stripe, f.Name())
	n, err := f.File.WriteAt(p, off)
	if err != nil {
		f.disk.failedBytes.Store(int64(len(p)))
	}
	return n, op.end(err)
}

func (f *watchedFile) Truncate(size int64) error {
	op := f.disk.beginBackground(f.Name())
	return op.end(f.File.Truncate(size))
}

func (f *watchedFile) Sync() error {
	op := f.disk.beginBackground(f.Name())
	if f.showsSpeed() {
		return op.end(f.disk.syncs.time(f.File.Sync))
	}
	return op.end(f.File.Sync())
}

// showsSpeed reports whether a sync of the file that begins now counts for SyncTimes. A sync in the background does not,
// because it may have any amount of data to write. The metadata log is not on the path of producers.
func (f *watchedFile) showsSpeed() bool {
	name := f.Name()
	if strings.HasSuffix(name, ProbeFile) {
		return true
	}
	_, waiting := (*f.m.awaited.Load())(name)
	return waiting && !strings.Contains(name, topic.ClusterMetadata)
}
