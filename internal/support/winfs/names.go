package winfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// A tracker knows the current name of each open file, and implements the operations on names.
type tracker struct {
	names    // of the Base
	openBase func(name string, flag int, perm fs.FileMode) (File, error)
	absolute func(string) string
	busy     func(error) bool

	// mu is locked while a name changes, and read-locked while a file is opened or closed. It is not held during a
	// backoff. The lock order is mu, namedFile.mu, openMu.
	mu     sync.RWMutex
	openMu sync.Mutex // guards open and openName.files while mu is only read-locked
	open   map[string]*openName

	hiddenCount int64 // numbers the hidden names
}

// An openName is the current name of one or more open files.
type openName struct {
	path    string
	removed bool // path is a hidden name, which is removed when the last file is closed
	files   []*namedFile
}

// busyRetries is the number of times that a blocked operation is retried. The backoff doubles each time and totals
// about two seconds.
const busyRetries = 11

// retry calls op with l locked until it is no longer blocked by an open handle, or busyRetries is reached.
func (n *tracker) retry(l sync.Locker, op func() error) error {
	for tries := 0; ; tries++ {
		l.Lock()
		err := op()
		l.Unlock()
		if err == nil || !n.busy(err) || tries == busyRetries {
			return err
		}
		time.Sleep(time.Millisecond << tries)
	}
}

func (n *tracker) openFile(name string, flag int, perm fs.FileMode) (File, error) {
	f := &namedFile{fs: n, name: name, flag: flag &^ (os.O_CREATE | os.O_EXCL | os.O_TRUNC)}
	path := n.absolute(name)
	err := n.retry(n.mu.RLocker(), func() (err error) {
		if f.file, err = n.openBase(name, flag, perm); err != nil {
			return err
		}
		n.openMu.Lock()
		defer n.openMu.Unlock()
		if f.at = n.open[path]; f.at == nil {
			f.at = &openName{path: path}
			n.open[path] = f.at
		}
		f.at.files = append(f.at.files, f)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

// ReadDir leaves out the hidden names of removed files. After a crash they are listed, so that they can be removed.
func (n *tracker) ReadDir(name string) (list []fs.DirEntry, err error) {
	err = n.retry(n.mu.RLocker(), func() (err error) {
		list, err = n.names.ReadDir(name)
		list = slices.DeleteFunc(list, func(e fs.DirEntry) bool { return n.hidden(name, e) != nil })
		return err
	})
	return list, err
}

// A hidden name ends like the files that Kafka and gregor delete from a partition's directory at startup.
const hiddenPrefix, hiddenSuffix = "gregor-removed-", ".deleted"

// hidden returns the removed file that an entry of dir belongs to, or nil.
func (n *tracker) hidden(dir string, e fs.DirEntry) *openName {
	if !strings.HasPrefix(e.Name(), hiddenPrefix) {
		return nil
	}
	path := n.absolute(filepath.Join(dir, e.Name()))
	n.openMu.Lock()
	defer n.openMu.Unlock()
	if at := n.open[path]; at != nil && at.removed {
		return at
	}
	return nil
}

func (n *tracker) SetModTime(name string, t time.Time) error {
	return n.retry(n.mu.RLocker(), func() error { return n.names.SetModTime(name, t) })
}

func (n *tracker) Lock(name string) (l io.Closer, err error) {
	err = n.retry(n.mu.RLocker(), func() (err error) {
		l, err = n.names.Lock(name)
		return err
	})
	return l, err
}

func (n *tracker) Remove(name string) error {
	path := n.absolute(name)
	return n.retry(&n.mu, func() error {
		if at := n.open[path]; at != nil {
			if err := n.hideLocked(at, filepath.Dir(path)); err != nil {
				return &fs.PathError{Op: "remove", Path: name, Err: errors.Unwrap(err)}
			}
			return nil
		}
		err := n.names.Remove(name)
		if errors.Is(err, fs.ErrExist) && n.moveHiddenUpLocked(path) { // ErrExist matches "directory not empty"
			return n.names.Remove(name)
		}
		return err
	})
}

// hideLocked renames an open file to a hidden name in dir.
func (n *tracker) hideLocked(at *openName, dir string) error {
	n.hiddenCount++ // the rename replaces a file of this name that a crash has left
	path := filepath.Join(dir, hiddenPrefix+strconv.FormatInt(n.hiddenCount, 10)+hiddenSuffix)
	if err := n.names.Rename(at.path, path); err != nil {
		return err
	}
	at.removed = true
	n.moveLocked(at, path)
	return nil
}

// moveHiddenUpLocked empties a directory that contains only hidden names, by moving them to its parent. It reports
// whether the directory is empty now.
func (n *tracker) moveHiddenUpLocked(dir string) bool {
	list, err := n.names.ReadDir(dir)
	if err != nil || slices.ContainsFunc(list, func(e fs.DirEntry) bool { return n.hidden(dir, e) == nil }) {
		return false
	}
	for _, e := range list {
		if n.hideLocked(n.hidden(dir, e), filepath.Dir(dir)) != nil {
			return false
		}
	}
	return true
}

func (n *tracker) moveLocked(at *openName, path string) {
	delete(n.open, at.path)
	at.path = path
	n.open[path] = at
}

func (n *tracker) Rename(oldname, newname string) error {
	from, to := n.absolute(oldname), n.absolute(newname)
	fail := func(err error) error { return &os.LinkError{Op: "rename", Old: oldname, New: newname, Err: err} }
	return n.retry(&n.mu, func() error {
		// Windows reports these mistakes with the same errors as an open handle, and lets a directory replace a file.
		source, err := n.names.Stat(oldname)
		if err != nil {
			return fail(errors.Unwrap(err))
		}
		switch target, err := n.names.Stat(newname); {
		case from == to:
			return nil
		case isBelow(to, from):
			return fail(syscall.EINVAL)
		case err == nil && (target.IsDir() || source.IsDir()):
			return fail(syscall.EEXIST)
		case source.IsDir():
			return n.renameDirLocked(from, to)
		}
		return n.renameFileLocked(from, to)
	})
}

func isBelow(path, dir string) bool {
	return len(path) > len(dir) && path[len(dir)] == filepath.Separator && strings.HasPrefix(path, dir)
}

// renameFileLocked renames a file. If the target is open and the file system cannot replace an open file, it takes
// two renames, so a crash between them leaves the source under its old name and no target.
func (n *tracker) renameFileLocked(from, to string) error {
	err := n.names.Rename(from, to)
	if target := n.open[to]; err != nil && n.busy(err) && target != nil && n.hideLocked(target, filepath.Dir(to)) == nil {
		if err = n.names.Rename(from, to); err != nil && n.names.Rename(target.path, to) == nil {
			target.removed = false
			n.moveLocked(target, to)
		}
	}
	if err != nil {
		return err
	}
	delete(n.open, to) // a replaced file has no name, and does not block the rename of its former directory
	if at := n.open[from]; at != nil {
		n.moveLocked(at, to)
	}
	return nil
}

// renameDirLocked renames a directory. Operations on the open files below it wait until the files are open again.
func (n *tracker) renameDirLocked(from, to string) error {
	var below []*openName
	for path, at := range n.open {
		if isBelow(path, from) {
			below = append(below, at)
		}
	}
	for _, at := range below {
		for _, f := range at.files {
			f.suspend()
		}
	}
	err := n.names.Rename(from, to)
	for _, at := range below {
		if err == nil {
			n.moveLocked(at, to+at.path[len(from):])
		}
		for _, f := range at.files {
			f.resume()
		}
	}
	return err
}
