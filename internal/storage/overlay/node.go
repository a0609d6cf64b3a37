package overlay

import (
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor/vfs"
)

// A node is a file or a directory.
type node struct {
	isDir    bool
	basePath string // "" if the overlay has created the node; a rename does not change it

	mu sync.RWMutex // guards the fields below, and is held while the base is read

	described bool // mode, modTime and the sizes are set
	mode      fs.FileMode
	modTime   time.Time
	changed   bool // an entry of the directory has changed, so the time of the base no longer applies

	// Of a directory. A nil child hides a name of the base. Invariant: once listed is set, children has all names.
	children map[string]*node
	listed   bool

	// Of a file. A byte is in its page, or else in the base if it is below baseSize, or else zero.
	// Invariant: baseSize <= size, and no page has a byte other than zero at or after size.
	size, baseSize int64
	pages          map[int64]*page
	cached         []byte // all bytes of a small file of the base, once they were read
	handles        int
	unlinked       bool
}

// childLocked returns an entry of a directory.
func (n *node) childLocked(base vfs.FS, name string) (*node, error) {
	child, known := n.children[name]
	switch {
	case child != nil:
		return child, nil
	case !n.isDir:
		return nil, syscall.ENOTDIR
	case known || n.listed:
		return nil, syscall.ENOENT
	}
	path := filepath.Join(n.basePath, name)
	info, err := base.Stat(path)
	if err != nil {
		return nil, fromBase(err)
	}
	child = &node{isDir: info.IsDir(), basePath: path}
	child.setInfo(info)
	n.setChildLocked(name, child)
	return child, nil
}

// changeChildLocked adds, replaces or removes an entry. It advances the directory's modification time, on which the state of
// a clean shutdown relies.
func (n *node) changeChildLocked(name string, child *node) {
	n.changed, n.modTime = true, time.Now()
	n.setChildLocked(name, child)
}

func (n *node) setChildLocked(name string, child *node) {
	switch {
	case child == nil && n.listed:
		delete(n.children, name)
	case n.children == nil:
		n.children = map[string]*node{name: child}
	default:
		n.children[name] = child
	}
}

func (n *node) setInfo(info fs.FileInfo) {
	n.described, n.mode, n.size, n.baseSize = true, info.Mode(), info.Size(), info.Size()
	if !n.changed {
		n.modTime = info.ModTime()
	}
}

// describeLocked reads the attributes from the base, if that has not happened yet.
func (n *node) describeLocked(base vfs.FS) error {
	if n.described {
		return nil
	}
	info, err := base.Stat(n.basePath)
	if err == nil {
		n.setInfo(info)
	}
	return fromBase(err)
}

func (n *node) stat(base vfs.FS, name string) (fs.FileInfo, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.describeLocked(base); err != nil {
		return nil, err
	}
	return fileInfo{name, n.size, n.mode, n.modTime}, nil
}

// listLocked adds the entries of the base that the directory does not know yet.
func (n *node) listLocked(base vfs.FS) error {
	if !n.isDir {
		return syscall.ENOTDIR
	}
	if n.listed {
		return nil
	}
	entries, err := base.ReadDir(n.basePath)
	if err != nil {
		return fromBase(err)
	}
	for _, e := range entries {
		if _, known := n.children[e.Name()]; known {
			continue
		}
		child := &node{isDir: e.IsDir(), basePath: filepath.Join(n.basePath, e.Name())}
		if e.Type()&fs.ModeSymlink != 0 && child.describeLocked(base) == nil { // a broken link is a file that cannot be opened
			child.isDir = child.mode.IsDir()
		}
		n.setChildLocked(e.Name(), child)
	}
	n.listed = true
	return nil
}

func (n *node) entries(base vfs.FS) ([]fs.DirEntry, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.listLocked(base); err != nil {
		return nil, err
	}
	list := make([]fs.DirEntry, 0, len(n.children))
	for name, child := range n.children {
		if child != nil {
			list = append(list, &dirEntry{name, child, base})
		}
	}
	slices.SortFunc(list, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return list, nil
}

func (n *node) checkEmpty(base vfs.FS) error {
	entries, err := n.entries(base)
	if len(entries) > 0 {
		return syscall.ENOTEMPTY
	}
	return err
}

// unlink frees the pages of a node that has lost its name, and of the nodes below it. An open file keeps them until it is
// closed.
func (n *node) unlink(store *pageStore) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.unlinked = true
	n.maybeFreeLocked(store)
	for _, child := range n.children {
		if child != nil {
			child.unlink(store)
		}
	}
}

func (n *node) maybeFreeLocked(store *pageStore) {
	if !n.unlinked || n.handles > 0 {
		return
	}
	for _, p := range n.pages {
		store.free(p)
	}
	n.pages = nil
}

type dirEntry struct {
	name string
	n    *node
	base vfs.FS
}

func (e *dirEntry) Name() string               { return e.name }
func (e *dirEntry) IsDir() bool                { return e.n.isDir }
func (e *dirEntry) Info() (fs.FileInfo, error) { return e.n.stat(e.base, e.name) }

func (e *dirEntry) Type() fs.FileMode {
	if e.n.isDir {
		return fs.ModeDir
	}
	return 0
}

type fileInfo struct {
	name    string
	size    int64
	mode    fs.FileMode
	modTime time.Time
}

func (i fileInfo) Name() string       { return i.name }
func (i fileInfo) Size() int64        { return i.size }
func (i fileInfo) Mode() fs.FileMode  { return i.mode }
func (i fileInfo) ModTime() time.Time { return i.modTime }
func (i fileInfo) IsDir() bool        { return i.mode.IsDir() }
func (i fileInfo) Sys() any           { return nil }
