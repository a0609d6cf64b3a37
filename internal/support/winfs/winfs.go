// Package winfs gives the operations of vfs.FS their Unix behavior on a file system that has the rules of Windows:
//
//   - A directory cannot be renamed while a file below it is open. An FS closes its files below the directory, renames
//     the directory, and opens the files again.
//   - On some file systems, a removed file keeps its name until it is closed, and an open file cannot be replaced. An
//     FS renames such a file to a hidden name, and removes it when it is closed.
//   - Other programs, such as virus scanners, block operations on the files that they have open. An FS retries.
//
// The package makes no system calls, so its tests run on every platform. Package vfs imports it, so it repeats the
// interfaces of vfs, and takes vfs.File as a type parameter.
package winfs

import (
	"io"
	"io/fs"
	"time"
)

// A File has the methods of vfs.File.
type File interface {
	io.ReaderAt
	io.WriterAt
	io.Closer
	Name() string
	Size() (int64, error)
	Truncate(size int64) error
	Sync() error
	ModTime() (time.Time, error)
	Fd() (fd uintptr, ok bool)
}

// A Base has the methods of vfs.FS and the rules of Windows. It must allow an open file to be renamed.
type Base[F File] interface {
	OpenFile(name string, flag int, perm fs.FileMode) (F, error)
	names
}

type names interface {
	Remove(name string) error
	Rename(oldname, newname string) error
	Mkdir(name string, perm fs.FileMode) error
	ReadDir(name string) ([]fs.DirEntry, error)
	Stat(name string) (fs.FileInfo, error)
	SetModTime(name string, t time.Time) error
	SyncDir(name string) error
	Lock(name string) (io.Closer, error)
	Space(name string) (total, free int64, err error)
}

// An FS implements vfs.FS if F is vfs.File.
type FS[F File] struct{ *tracker }

// New returns a file system on top of base. F must be an interface type with the methods of File. absolute returns the
// path under which a name is tracked, and busy reports whether an open handle may have caused an error.
func New[F File](base Base[F], absolute func(name string) string, busy func(error) bool) FS[F] {
	return FS[F]{&tracker{
		names: base, absolute: absolute, busy: busy, open: make(map[string]*openName),
		openBase: func(name string, flag int, perm fs.FileMode) (File, error) { return base.OpenFile(name, flag, perm) },
	}}
}

// OpenFile opens a file, and tracks its name until it is closed.
func (w FS[F]) OpenFile(name string, flag int, perm fs.FileMode) (file F, err error) {
	f, err := w.openFile(name, flag, perm)
	if err != nil {
		return file, err
	}
	return f.(F), nil
}
