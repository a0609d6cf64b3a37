package diskqueue

import (
	"io/fs"
	"os"
	"time"

	"github.com/gregor-kafka/gregor/vfs"
)

// FS returns the file system whose operations the Queue schedules.
func (q *Queue) FS() vfs.FS { return queuedFS{q.fs, q} }

type queuedFS struct {
	vfs.FS
	q *Queue
}

func (s queuedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	d := s.q.directoryOf(name)
	if d == nil {
		return s.FS.OpenFile(name, flag, perm)
	}
	k, key := lookup, s.q.keyOf(name)
	if flag&os.O_CREATE != 0 {
		k = change
	}
	defer d.lanes[k].acquire(key).Release()
	inner, err := s.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	f := &file{File: inner, dir: d, key: key}
	f.fd, f.hasFd = inner.Fd()
	if f.hasFd {
		s.q.descriptors.Store(f.fd, f)
	}
	return f, nil
}

func (s queuedFS) Remove(name string) error {
	defer s.q.acquire(change, name).Release()
	return s.FS.Remove(name)
}

func (s queuedFS) Rename(name, newname string) error {
	defer s.q.acquire(change, name).Release()
	return s.FS.Rename(name, newname)
}

func (s queuedFS) Mkdir(name string, perm fs.FileMode) error {
	defer s.q.acquire(change, name).Release()
	return s.FS.Mkdir(name, perm)
}

func (s queuedFS) SetModTime(name string, t time.Time) error {
	defer s.q.acquire(change, name).Release()
	return s.FS.SetModTime(name, t)
}

func (s queuedFS) SyncDir(name string) error {
	defer s.q.acquire(flush, name).Release()
	return s.FS.SyncDir(name)
}

func (s queuedFS) ReadDir(name string) ([]fs.DirEntry, error) {
	defer s.q.acquire(lookup, name).Release()
	return s.FS.ReadDir(name)
}

func (s queuedFS) Stat(name string) (fs.FileInfo, error) {
	defer s.q.acquire(lookup, name).Release()
	return s.FS.Stat(name)
}

func (s queuedFS) Space(name string) (total, free int64, err error) {
	defer s.q.acquire(write, name).Release() // appends depend on it
	return s.FS.Space(name)
}
