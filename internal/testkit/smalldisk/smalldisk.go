// Package smalldisk gives an in-memory file system a capacity, so that tests can fill it.
package smalldisk

import (
	"io/fs"
	"path"
	"sync"
	"syscall"

	"github.com/gregor-kafka/gregor/vfs"
)

const blockSize = 4 << 10

// A Disk allocates whole blocks for file contents, as tmpfs does. It is safe for concurrent use.
type Disk struct {
	Size int64

	mu    sync.Mutex
	other int64 // used by another program
}

// Fill makes another program take all space that the files of fsys leave.
func (d *Disk) Fill(fsys vfs.FS) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.other = d.Size - used(fsys, "/")
}

// Free returns the space that the files of fsys and the other program leave.
func (d *Disk) Free(fsys vfs.FS) int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.freeLocked(fsys)
}

func (d *Disk) freeLocked(fsys vfs.FS) int64 { return max(d.Size-d.other-used(fsys, "/"), 0) }

func used(fsys vfs.FS, dir string) (size int64) {
	entries, _ := fsys.ReadDir(dir) // it may have just been removed
	for _, e := range entries {
		info, err := e.Info()
		switch {
		case e.IsDir():
			size += used(fsys, path.Join(dir, e.Name()))
		case err == nil:
			size += wholeBlocks(info.Size())
		}
	}
	return size
}

func wholeBlocks(size int64) int64 { return (size + blockSize - 1) / blockSize * blockSize }

// Limit returns fsys with the capacity of the disk.
func (d *Disk) Limit(fsys vfs.FS) vfs.FS { return limitedFS{fsys, d} }

type limitedFS struct {
	vfs.FS
	disk *Disk
}

func (l limitedFS) Space(string) (total, free int64, err error) {
	return l.disk.Size, l.disk.Free(l.FS), nil
}

func (l limitedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := l.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return limitedFile{f, l}, nil
}

type limitedFile struct {
	vfs.File
	on limitedFS
}

func (f limitedFile) WriteAt(p []byte, off int64) (int, error) {
	f.on.disk.mu.Lock()
	defer f.on.disk.mu.Unlock()
	size, err := f.Size()
	if err != nil {
		return 0, err
	}
	growth := wholeBlocks(off+int64(len(p))) - wholeBlocks(size)
	if growth > 0 && growth > f.on.disk.freeLocked(f.on.FS) {
		return 0, &fs.PathError{Op: "write", Path: f.Name(), Err: syscall.ENOSPC}
	}
	return f.File.WriteAt(p, off)
}
