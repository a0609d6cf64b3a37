//go:build linux

package slowdisk

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
)

// A Disk is a tree of files that can be mounted repeatedly. Each mount starts with an empty page cache. The names that
// its methods take are relative to the root.
type Disk struct {
	mountPoint string
	server     atomic.Pointer[fuse.Server] // nil unless mounted

	latency   atomic.Int64 // a time.Duration
	heldUntil atomic.Int64 // in Unix nanoseconds
	bytesRead atomic.Int64
	lastID    atomic.Uint64

	mu     sync.Mutex
	root   *inode
	cached map[uint64]bool // the files that were read since the last Evict
}

// New returns an empty disk without latency.
func New(mountPoint string) *Disk {
	d := &Disk{mountPoint: mountPoint, cached: map[uint64]bool{}}
	d.root = d.newDirectory()
	return d
}

func (d *Disk) newDirectory() *inode {
	return &inode{id: d.lastID.Add(1), mode: syscall.S_IFDIR | 0o755, modified: time.Now(), children: map[string]*inode{}}
}

func (d *Disk) newFile(mode uint32) *inode {
	return &inode{id: d.lastID.Add(1), mode: mode, modified: time.Now(), written: map[int64][]byte{}}
}

// Mount makes the files available to other processes. It needs root or fusermount.
func (d *Disk) Mount() error {
	server, err := fuse.NewServer(newMount(d), d.mountPoint, &fuse.MountOptions{
		Name: "slowdisk", DirectMount: true, DisableXAttrs: true, DisableReadDirPlus: true,
		ExplicitDataCacheControl: true,    // an append must not evict the file
		MaxBackground:            1 << 14, // the default would allow only 12 concurrent reads
	})
	if err != nil {
		return fmt.Errorf("mount a FUSE file system on %s, which needs /dev/fuse, and root or fusermount: %w", d.mountPoint, err)
	}
	d.server.Store(server)
	go server.Serve()
	return server.WaitMount()
}

// Unmount unmounts the disk if it is mounted. If a process still uses it, Unmount detaches it and returns an error.
func (d *Disk) Unmount() error {
	server := d.server.Swap(nil)
	if server == nil {
		return nil
	}
	if err := server.Unmount(); err != nil {
		return fmt.Errorf("unmount %s: %w", d.mountPoint, errors.Join(err, syscall.Unmount(d.mountPoint, syscall.MNT_DETACH)))
	}
	return nil
}

// SetLatency sets the duration of each sync, and of each read of up to 128 KiB that misses the page cache.
func (d *Disk) SetLatency(latency time.Duration) { d.latency.Store(int64(latency)) }

// HoldReads makes reads wait until the given time.
func (d *Disk) HoldReads(until time.Time) { d.heldUntil.Store(until.UnixNano()) }

// BytesRead returns the bytes that the kernel has read from the disk, including readahead.
func (d *Disk) BytesRead() int64 { return d.bytesRead.Load() }

// Evict removes the files that were read from the page cache.
func (d *Disk) Evict() error {
	d.mu.Lock()
	cached, server := d.cached, d.server.Load()
	d.cached = map[uint64]bool{}
	d.mu.Unlock()
	if server == nil {
		return nil
	}
	for id := range cached {
		status := server.InodeNotify(id, 0, 0)
		if !status.Ok() && status != fuse.ENOENT {
			return fmt.Errorf("evict inode %d of %s: %w", id, d.mountPoint, syscall.Errno(status))
		}
	}
	return nil
}

// Contents are the initial bytes of a file. They must not change.
type Contents interface {
	io.ReaderAt
	Size() int64
}

// Put creates or replaces a file in an existing directory. The disk must not be mounted.
func (d *Disk) Put(name string, contents Contents, modified time.Time) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	parent := d.findLocked(path.Dir(name))
	if parent == nil || parent.children == nil {
		return &fs.PathError{Op: "create", Path: name, Err: fs.ErrNotExist}
	}
	f := d.newFile(syscall.S_IFREG | 0o644)
	f.initial, f.initialSize, f.size, f.modified = contents, contents.Size(), contents.Size(), modified
	parent.children[path.Base(name)] = f
	parent.touch(time.Now())
	return nil
}

// Remove removes a file if it exists. The disk must not be mounted.
func (d *Disk) Remove(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	parent := d.findLocked(path.Dir(name))
	if parent != nil {
		delete(parent.children, path.Base(name))
	}
}

// Size returns the size of a file, or 0 if it does not exist.
func (d *Disk) Size(name string) int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	n := d.findLocked(name)
	if n == nil {
		return 0
	}
	return int64(n.attributes().Size)
}

func (d *Disk) findLocked(name string) *inode {
	n := d.root
	for part := range strings.SplitSeq(name, "/") {
		if n != nil && part != "." {
			n = n.children[part]
		}
	}
	return n
}
