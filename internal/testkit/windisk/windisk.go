// Package windisk is an in-memory file system that rejects what Windows rejects, so that tests on any platform can run
// a broker under those rules. Only tests import it.
//
// Names are case-insensitive, and a directory cannot be renamed while a file below it is open. An open file cannot be
// replaced or removed, which is stricter than NTFS.
package windisk

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/winfs"
	"github.com/gregor-kafka/gregor/vfs"
)

// ErrInUse stands for a sharing violation. Like one, it is a vfs.ProcessFault.
var ErrInUse = fmt.Errorf("file is in use: %w", syscall.EAGAIN)

// A Disk implements vfs.FS. A file that a test opens on it directly behaves like a file in another program.
type Disk struct {
	Mem *vfs.Mem // has the files, under the spelling with which each was created

	mu   sync.Mutex
	open map[*file]string // the current path of each open file
}

// New returns an empty disk.
func New() *Disk { return On(vfs.NewMem()) }

// On returns a disk that has the files of mem.
func On(mem *vfs.Mem) *Disk { return &Disk{Mem: mem, open: make(map[*file]string)} }

// Process returns the file system that vfs.OS would be in a new process on Windows.
func (d *Disk) Process() vfs.FS {
	return winfs.New[vfs.File](d, filepath.Clean, func(err error) bool { return errors.Is(err, ErrInUse) })
}

// OpenFiles returns the number of open files.
func (d *Disk) OpenFiles() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.open)
}

// resolve returns name with the spelling of the entries that exist.
func (d *Disk) resolve(name string) string {
	name = filepath.Clean(name)
	if _, err := d.Mem.Stat(name); err == nil || filepath.Dir(name) == name {
		return name
	}
	dir, base := d.resolve(filepath.Dir(name)), filepath.Base(name)
	entries, _ := d.Mem.ReadDir(dir)
	if i := slices.IndexFunc(entries, func(e fs.DirEntry) bool { return strings.EqualFold(e.Name(), base) }); i >= 0 {
		base = entries[i].Name()
	}
	return filepath.Join(dir, base)
}

type file struct {
	vfs.File
	disk *Disk
}

func (f *file) Close() error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	delete(f.disk.open, f)
	return f.File.Close()
}

// OpenFile implements vfs.FS.
func (d *Disk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	name = d.resolve(name)
	opened, err := d.Mem.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	f := &file{opened, d}
	d.open[f] = name
	return f, nil
}

// Remove implements vfs.FS.
func (d *Disk) Remove(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	name = d.resolve(name)
	for _, path := range d.open {
		if path == name {
			return &fs.PathError{Op: "remove", Path: name, Err: ErrInUse}
		}
	}
	return d.Mem.Remove(name)
}

// Rename implements vfs.FS.
func (d *Disk) Rename(oldname, newname string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	oldname, newname = d.resolve(oldname), d.resolve(newname)
	for _, path := range d.open {
		if path == newname || strings.HasPrefix(path, oldname+string(filepath.Separator)) {
			return &os.LinkError{Op: "rename", Old: oldname, New: newname, Err: ErrInUse}
		}
	}
	if err := d.Mem.Rename(oldname, newname); err != nil {
		return err
	}
	for f, path := range d.open {
		if path == oldname {
			d.open[f] = newname
		}
	}
	return nil
}

// The remaining methods of vfs.FS only ignore case.

func (d *Disk) Mkdir(name string, perm fs.FileMode) error  { return d.Mem.Mkdir(d.resolve(name), perm) }
func (d *Disk) ReadDir(name string) ([]fs.DirEntry, error) { return d.Mem.ReadDir(d.resolve(name)) }
func (d *Disk) Stat(name string) (fs.FileInfo, error)      { return d.Mem.Stat(d.resolve(name)) }
func (d *Disk) SetModTime(name string, t time.Time) error {
	return d.Mem.SetModTime(d.resolve(name), t)
}
func (d *Disk) SyncDir(name string) error               { return d.Mem.SyncDir(d.resolve(name)) }
func (d *Disk) Lock(name string) (io.Closer, error)     { return d.Mem.Lock(d.resolve(name)) }
func (d *Disk) Space(name string) (int64, int64, error) { return d.Mem.Space(d.resolve(name)) }
