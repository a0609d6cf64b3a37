package overlay

import (
	"io"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/gregor-kafka/gregor/vfs"
)

// A file is an open file.
type file struct {
	n        *node
	store    *pageStore
	name     string
	base     vfs.File // nil if the base has no bytes, or they are cached
	writable bool
	closed   bool
}

func (o *FS) open(n *node, name string, flag int) (_ vfs.File, err error) {
	if n.isDir {
		return nil, syscall.EISDIR
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.describeLocked(o.base); err != nil {
		return nil, err
	}
	if n.unlinked {
		return nil, syscall.ENOENT
	}
	f := &file{n: n, store: &o.pages, name: name, writable: flag&(os.O_WRONLY|os.O_RDWR) != 0}
	if flag&os.O_TRUNC != 0 {
		err = f.truncateLocked(0)
	}
	if err == nil && n.baseSize > 0 && n.cached == nil { // a named pipe has no size, so it is never opened and cannot block
		f.base, err = o.openBaseLocked(n)
	}
	if err != nil {
		return nil, fromBase(err)
	}
	n.handles++
	return f, nil
}

// Limits of the cache for small files. A startup reads the checkpoints and snapshots of each partition several times.
const (
	cachedFileMax  = 512
	cachedBytesMax = 16 << 20
)

// openBaseLocked opens the file of the base. It returns nil if it has cached the contents instead.
func (o *FS) openBaseLocked(n *node) (vfs.File, error) {
	f, err := o.base.OpenFile(n.basePath, os.O_RDONLY, 0)
	if err != nil || n.baseSize > cachedFileMax || o.cachedBytes.Add(n.baseSize) > cachedBytesMax {
		return f, err
	}
	data := make([]byte, n.baseSize)
	if _, err := f.ReadAt(data, 0); err != nil {
		return f, nil // a read reports it
	}
	n.cached = data
	return nil, f.Close()
}

func (f *file) Name() string { return f.name }
func (f *file) Sync() error  { return nil }

func (f *file) Size() (int64, error) {
	f.n.mu.RLock()
	defer f.n.mu.RUnlock()
	return f.n.size, nil
}

func (f *file) ModTime() (time.Time, error) {
	f.n.mu.RLock()
	defer f.n.mu.RUnlock()
	return f.n.modTime, nil
}

// Fd returns the read-only descriptor of the base while that has all bytes of the file.
func (f *file) Fd() (uintptr, bool) {
	f.n.mu.RLock()
	defer f.n.mu.RUnlock()
	if f.base == nil || len(f.n.pages) > 0 || f.n.size > f.n.baseSize {
		return 0, false
	}
	return f.base.Fd()
}

func (f *file) Close() error {
	f.n.mu.Lock()
	defer f.n.mu.Unlock()
	if f.closed {
		return pathError("close", f.name, fs.ErrClosed)
	}
	f.closed = true
	f.n.handles--
	f.n.maybeFreeLocked(f.store)
	if f.base == nil {
		return nil
	}
	return fromBase(f.base.Close())
}

func (f *file) ReadAt(b []byte, position int64) (int, error) {
	if position < 0 {
		return 0, pathError("read", f.name, syscall.EINVAL)
	}
	f.n.mu.RLock()
	defer f.n.mu.RUnlock()
	count := int(max(0, min(int64(len(b)), f.n.size-position)))
	for done := 0; done < count; {
		at := position + int64(done)
		part := b[done:count]
		if len(f.n.pages) > 0 {
			part = part[:min(len(part), pageSize-int(at%pageSize))]
		}
		if err := f.readPartLocked(part, at); err != nil {
			return done, pathError("read", f.name, err)
		}
		done += len(part)
	}
	if count < len(b) {
		return count, io.EOF
	}
	return count, nil
}

// readPartLocked fills b, which lies within one page or has none.
func (f *file) readPartLocked(b []byte, position int64) error {
	if p := f.n.pages[position/pageSize]; p != nil {
		return f.store.read(p, b, int(position%pageSize))
	}
	inBase := max(0, min(int64(len(b)), f.n.baseSize-position))
	clear(b[inBase:])
	if inBase == 0 {
		return nil
	}
	if f.n.cached != nil {
		copy(b[:inBase], f.n.cached[position:])
		return nil
	}
	_, err := f.base.ReadAt(b[:inBase], position)
	if err == io.EOF {
		return baseError(f.n.basePath + " has shrunk, because another process has changed it")
	}
	return fromBase(err)
}

func (f *file) WriteAt(b []byte, position int64) (int, error) {
	switch {
	case !f.writable:
		return 0, pathError("write", f.name, syscall.EBADF)
	case position < 0:
		return 0, pathError("write", f.name, syscall.EINVAL)
	}
	f.n.mu.Lock()
	defer f.n.mu.Unlock()
	for done := 0; done < len(b); {
		at := position + int64(done)
		part := b[done:min(len(b), done+pageSize-int(at%pageSize))]
		p, err := f.pageLocked(at / pageSize)
		if err == nil {
			err = f.store.write(p, part, int(at%pageSize))
		}
		if err != nil {
			return done, pathError("write", f.name, err)
		}
		done += len(part)
		f.n.size, f.n.modTime = max(f.n.size, position+int64(done)), time.Now()
	}
	return len(b), nil
}

// pageLocked returns a page for writing. A new one starts as a copy of the base.
func (f *file) pageLocked(index int64) (*page, error) {
	if p := f.n.pages[index]; p != nil {
		return p, nil
	}
	p := &page{}
	if inBase := min(pageSize, f.n.baseSize-index*pageSize); inBase > 0 {
		old := make([]byte, inBase)
		if err := f.readPartLocked(old, index*pageSize); err != nil {
			return nil, err
		}
		if err := f.store.write(p, old, 0); err != nil {
			return nil, err
		}
	}
	if f.n.pages == nil {
		f.n.pages = map[int64]*page{}
	}
	f.n.pages[index] = p
	return p, nil
}

func (f *file) Truncate(size int64) error {
	if !f.writable || size < 0 {
		return pathError("truncate", f.name, syscall.EINVAL)
	}
	f.n.mu.Lock()
	defer f.n.mu.Unlock()
	return pathError("truncate", f.name, f.truncateLocked(size))
}

func (f *file) truncateLocked(size int64) error {
	n := f.n
	if p := n.pages[size/pageSize]; p != nil && size%pageSize > 0 {
		if err := f.store.clearFrom(p, int(size%pageSize)); err != nil {
			return err
		}
	}
	for index, p := range n.pages {
		if index*pageSize >= size {
			f.store.free(p)
			delete(n.pages, index)
		}
	}
	if size != n.size {
		n.size, n.baseSize, n.modTime = size, min(n.baseSize, size), time.Now()
	}
	return nil
}
