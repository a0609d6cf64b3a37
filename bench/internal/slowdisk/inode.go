//go:build linux

package slowdisk

import (
	"io"
	"maps"
	"sync"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
)

const pageSize = 4096

// An inode is a file, a socket or a directory.
type inode struct {
	id       uint64
	mode     uint32
	children map[string]*inode // nil unless it is a directory; Disk.mu guards the entries

	mu          sync.RWMutex // taken after Disk.mu
	modified    time.Time
	size        int64
	initial     io.ReaderAt
	initialSize int64            // the part of initial that was never truncated
	written     map[int64][]byte // pages by position; their bytes past size are zero
}

func (n *inode) attributes() fuse.Attr {
	n.mu.RLock()
	defer n.mu.RUnlock()
	a := fuse.Attr{Ino: n.id, Mode: n.mode, Nlink: 1, Size: uint64(n.size), Blocks: uint64(n.size+511) / 512, Blksize: pageSize}
	a.SetTimes(&n.modified, &n.modified, &n.modified)
	return a
}

func (n *inode) touch(t time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.modified = t
}

// read fills b from a position, and returns the part of b that is within the file.
func (n *inode) read(b []byte, position int64) ([]byte, error) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	b = b[:min(int64(len(b)), max(n.size-position, 0))]
	err := n.readInitialLocked(b, position)
	for start := position - position%pageSize; start < position+int64(len(b)); start += pageSize {
		page := n.written[start]
		if page != nil {
			copy(b[max(start-position, 0):], page[max(position-start, 0):])
		}
	}
	return b, err
}

func (n *inode) readInitialLocked(b []byte, position int64) error {
	size := min(int64(len(b)), max(n.initialSize-position, 0))
	clear(b[size:])
	if size == 0 {
		return nil
	}
	_, err := io.ReadFull(io.NewSectionReader(n.initial, position, size), b[:size])
	return err
}

func (n *inode) write(b []byte, position int64) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	for len(b) > 0 {
		start := position - position%pageSize
		if n.written[start] == nil {
			page := make([]byte, pageSize)
			if err := n.readInitialLocked(page, start); err != nil {
				return err
			}
			n.written[start] = page
		}
		copied := copy(n.written[start][position-start:], b)
		b, position = b[copied:], position+int64(copied)
		n.size = max(n.size, position)
	}
	n.modified = time.Now()
	return nil
}

func (n *inode) truncate(size int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.DeleteFunc(n.written, func(start int64, _ []byte) bool { return start >= size })
	last := n.written[size-size%pageSize]
	if last != nil {
		clear(last[size%pageSize:])
	}
	n.size, n.initialSize, n.modified = size, min(n.initialSize, size), time.Now()
}
