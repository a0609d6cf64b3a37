package overlay

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/vfs"
)

// Options configure an FS.
type Options struct {
	Base vfs.FS

	// MemoryMax limits the changed bytes in memory. The others go to a file in TempDir on TempFS, whose name is removed
	// as soon as it is open.
	MemoryMax int64
	TempFS    vfs.FS
	TempDir   string
}

// An FS is a copy-on-write view of another file system.
type FS struct {
	base        vfs.FS
	pages       pageStore
	cachedBytes atomic.Int64 // read into node.cached so far

	roots sync.Map // of *node, by volume and leading separator
	locks sync.Map // the paths that Lock holds

	// renaming is held to lock more than one node. Lock order: renaming, directories, files, pages.mu.
	renaming sync.Mutex
}

// New returns an overlay without changes. The caller must call Close.
func New(o Options) *FS {
	return &FS{base: o.Base, pages: pageStore{memoryMax: o.MemoryMax, fs: o.TempFS, dir: o.TempDir}}
}

// Close frees the temporary file. The FS must not be used afterwards.
func (o *FS) Close() error { return o.pages.close() }

// find returns the node of a path.
func (o *FS) find(path string) (*node, error) {
	path = filepath.Clean(path)
	rest := strings.TrimLeft(path[len(filepath.VolumeName(path)):], string(filepath.Separator))
	prefix := path[:len(path)-len(rest)]
	root, known := o.roots.Load(prefix)
	if !known {
		root, _ = o.roots.LoadOrStore(prefix, &node{isDir: true, basePath: filepath.Clean(prefix)})
	}
	n := root.(*node)
	if rest == "" || rest == "." {
		return n, nil
	}
	for name := range strings.SplitSeq(rest, string(filepath.Separator)) {
		n.mu.Lock()
		child, err := n.childLocked(o.base, name)
		n.mu.Unlock()
		if err != nil {
			return nil, err
		}
		n = child
	}
	return n, nil
}

// parentOf returns the directory that contains a path, and the name within it.
func (o *FS) parentOf(path string) (*node, string, error) {
	path = filepath.Clean(path)
	dir, err := o.find(filepath.Dir(path))
	return dir, filepath.Base(path), err
}

// pathError adds the operation and the path to an error, unless it is a disk error of the base, which has both.
func pathError(op, path string, err error) error {
	if _, isBase := err.(baseError); err == nil || isBase {
		return err
	}
	if inner, ok := errors.AsType[*fs.PathError](err); ok {
		err = inner.Err
	}
	return &fs.PathError{Op: op, Path: path, Err: err}
}

// A baseError is the text of a disk error of the base. It does not wrap that error; see the package comment.
type baseError string

func (e baseError) Error() string { return string(e) }

func fromBase(err error) error {
	if vfs.FaultOf(err) == vfs.DiskFault {
		return baseError(err.Error())
	}
	return err
}

// OpenFile implements vfs.FS.
func (o *FS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	n, err := o.findOrCreate(name, flag, perm)
	if err != nil {
		return nil, pathError("open", name, err)
	}
	f, err := o.open(n, name, flag)
	return f, pathError("open", name, err)
}

func (o *FS) findOrCreate(path string, flag int, perm fs.FileMode) (*node, error) {
	if flag&os.O_CREATE == 0 {
		return o.find(path)
	}
	n, created, err := o.create(path, perm)
	if err == nil && !created && flag&os.O_EXCL != 0 {
		return nil, syscall.EEXIST
	}
	return n, err
}

// create adds an empty file or directory, unless the path exists.
func (o *FS) create(path string, mode fs.FileMode) (_ *node, created bool, _ error) {
	dir, name, err := o.parentOf(path)
	if err != nil {
		return nil, false, err
	}
	dir.mu.Lock()
	defer dir.mu.Unlock()
	n, err := dir.childLocked(o.base, name)
	if !errors.Is(err, fs.ErrNotExist) {
		return n, false, err
	}
	n = &node{isDir: mode.IsDir(), mode: mode, modTime: time.Now(), described: true, listed: true}
	dir.changeChildLocked(name, n)
	return n, true, nil
}

// Mkdir implements vfs.FS.
func (o *FS) Mkdir(name string, perm fs.FileMode) error {
	_, created, err := o.create(name, fs.ModeDir|perm)
	if err == nil && !created {
		err = syscall.EEXIST
	}
	return pathError("mkdir", name, err)
}

// Remove implements vfs.FS.
func (o *FS) Remove(name string) error { return pathError("remove", name, o.remove(name, false)) }

// Hide removes a file, or a directory with its contents, without reading it. A missing path is no error.
func (o *FS) Hide(name string) error {
	if err := o.remove(name, true); !errors.Is(err, fs.ErrNotExist) {
		return pathError("remove", name, err)
	}
	return nil
}

func (o *FS) remove(path string, withContents bool) error {
	dir, name, err := o.parentOf(path)
	if err != nil {
		return err
	}
	o.renaming.Lock()
	defer o.renaming.Unlock()
	dir.mu.Lock()
	defer dir.mu.Unlock()
	n, err := dir.childLocked(o.base, name)
	if err == nil && n.isDir && !withContents {
		err = n.checkEmpty(o.base)
	}
	if err != nil {
		return err
	}
	dir.changeChildLocked(name, nil)
	n.unlink(&o.pages)
	return nil
}

// Rename implements vfs.FS.
func (o *FS) Rename(oldname, newname string) error {
	if err := o.rename(filepath.Clean(oldname), filepath.Clean(newname)); err != nil {
		return &os.LinkError{Op: "rename", Old: oldname, New: newname, Err: err}
	}
	return nil
}

func (o *FS) rename(oldPath, newPath string) error {
	if strings.HasPrefix(newPath, oldPath+string(filepath.Separator)) {
		return syscall.EINVAL
	}
	o.renaming.Lock()
	defer o.renaming.Unlock()
	from, oldName, err := o.parentOf(oldPath)
	if err != nil {
		return err
	}
	to, newName, err := o.parentOf(newPath)
	if err != nil {
		return err
	}
	from.mu.Lock()
	defer from.mu.Unlock()
	if to != from {
		to.mu.Lock()
		defer to.mu.Unlock()
	}
	n, err := from.childLocked(o.base, oldName)
	if err != nil {
		return err
	}
	replaced, err := to.childLocked(o.base, newName)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	case replaced.isDir:
		return syscall.EEXIST
	case replaced == n:
		return nil
	case n.isDir:
		return syscall.ENOTDIR
	default:
		replaced.unlink(&o.pages)
	}
	from.changeChildLocked(oldName, nil)
	to.changeChildLocked(newName, n)
	return nil
}

// ReadDir implements vfs.FS. It shows a symbolic link as its target.
func (o *FS) ReadDir(name string) ([]fs.DirEntry, error) {
	n, err := o.find(name)
	if err != nil {
		return nil, pathError("open", name, err)
	}
	entries, err := n.entries(o.base)
	return entries, pathError("open", name, err)
}

// Stat implements vfs.FS.
func (o *FS) Stat(name string) (fs.FileInfo, error) {
	n, err := o.find(name)
	if err != nil {
		return nil, pathError("stat", name, err)
	}
	info, err := n.stat(o.base, filepath.Base(name))
	return info, pathError("stat", name, err)
}

// SetModTime implements vfs.FS.
func (o *FS) SetModTime(name string, t time.Time) error {
	n, err := o.find(name)
	if err != nil {
		return pathError("chtimes", name, err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.describeLocked(o.base); err != nil {
		return pathError("chtimes", name, err)
	}
	n.modTime = t
	return nil
}

// SyncDir implements vfs.FS.
func (o *FS) SyncDir(name string) error {
	n, err := o.find(name)
	if err == nil && !n.isDir {
		err = syscall.ENOTDIR
	}
	return pathError("open", name, err)
}

// Lock implements vfs.FS. It excludes only other users of this overlay.
func (o *FS) Lock(name string) (io.Closer, error) {
	name = filepath.Clean(name)
	l := &lock{o, name}
	if _, held := o.locks.LoadOrStore(name, l); held {
		return nil, pathError("lock", name, vfs.ErrLocked)
	}
	if _, _, err := o.create(name, filemode.File); err != nil {
		o.locks.Delete(name)
		return nil, pathError("open", name, err)
	}
	return l, nil
}

type lock struct {
	o    *FS
	name string
}

func (l *lock) Close() error {
	if holder, _ := l.o.locks.Load(l.name); holder != l {
		return pathError("unlock", l.name, fs.ErrClosed)
	}
	defer l.o.locks.Delete(l.name)
	return l.o.Hide(l.name)
}

// Space implements vfs.FS. It returns the space for changes, because that of the base is never used.
func (o *FS) Space(name string) (total, free int64, err error) {
	if _, err := o.find(name); err != nil {
		return 0, 0, pathError("statfs", name, err)
	}
	total, free = o.pages.space()
	return total, free, nil
}
