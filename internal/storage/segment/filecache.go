package segment

import (
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/vfs"
)

// A FileCache limits the number of file descriptors that segments keep open. When a new descriptor would exceed the
// limit, one that was not used recently is evicted, and closed as soon as no Slice uses it. Once twice the limit are
// open, new slices hold no descriptor and open the file for each read. So at most three times the limit are open, plus
// those of operations in progress. All methods are safe for concurrent use.
//
// The cache grows beyond DefaultFilesMax only when files are reopened. Startup and checks open each file once and so
// keep it small.
type FileCache struct {
	cache clockCache
	max   atomic.Int64
	open  atomic.Int64 // cached or in use

	created time.Time
	recent  recentPool
}

// NewFileCache returns a cache that holds at most maxFiles descriptors, in addition to those in use.
func NewFileCache(maxFiles int) *FileCache {
	c := &FileCache{created: time.Now()}
	c.SetMax(maxFiles)
	return c
}

// SetMax changes the maximum number of cached descriptors.
func (c *FileCache) SetMax(maxFiles int) {
	n := int64(max(maxFiles, 1))
	c.max.Store(n)
	c.cache.setBudget(min(n, DefaultFilesMax))
}

// crowded reports whether so many descriptors are open that new slices must not hold one.
func (c *FileCache) crowded() bool { return c.open.Load() > 2*c.max.Load() }

// CloseIdle closes the descriptors that were not used since the last call. When it is called periodically, an idle
// partition holds no descriptors.
func (c *FileCache) CloseIdle() {
	c.cache.evictIdle()
	c.cache.setBudget(min(max(int64(c.Len()), DefaultFilesMax), c.max.Load()))
}

// CloseUnused closes all descriptors that are not currently in use.
func (c *FileCache) CloseUnused() { c.cache.evictAll() }

// Len returns how many descriptors the cache holds.
func (c *FileCache) Len() int {
	n, _ := c.cache.len()
	return n
}

// Open returns how many descriptors are open, those in use included.
func (c *FileCache) Open() int { return int(c.open.Load()) }

// Caches are shared by the segments of one owner, such as a broker.
type Caches struct {
	Files   *FileCache
	Indexes *IndexCache
}

// Default cache sizes: descriptors for a few hundred busy partitions, and indexes for a few thousand segments.
const (
	DefaultFilesMax   = 512
	defaultIndexBytes = 64 << 20
)

// NewCaches returns empty caches.
func NewCaches() Caches {
	return Caches{Files: NewFileCache(DefaultFilesMax), Indexes: NewIndexCache(defaultIndexBytes)}
}

// CloseIdle closes the descriptors and drops the indexes that were not used since the last call.
func (c Caches) CloseIdle() {
	c.Files.CloseIdle()
	c.Indexes.DropIdle()
}

// defaultCaches are shared by all segments whose Config specifies no caches.
var defaultCaches = NewCaches()

// CloseIdle calls Caches.CloseIdle on the process-wide default caches.
func CloseIdle() { defaultCaches.CloseIdle() }

// An openFile is a reference-counted descriptor. The cache holds one of the references.
type openFile struct {
	vfs.File
	cache *FileCache // nil for a memoryFile
	refs  atomic.Int32
	slot  slot

	onHost bool
	recent atomic.Pointer[recentBytes] // nil unless the file is busy
	demand recentDemand

	onReadError *func(error) // see WithReadErrors
}

// reportRead passes the error of a slice's read to the function of WithReadErrors.
func (f *openFile) reportRead(err error) {
	if err != nil && f.onReadError != nil {
		(*f.onReadError)(err)
	}
}

// retain adds a reference. It returns false if the last reference has already been released.
func (f *openFile) retain() bool {
	for {
		n := f.refs.Load()
		if n == 0 {
			return false
		}
		if f.refs.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// release drops a reference and closes the file with the last one. A failed close loses no data, because everything
// that must be durable was synced earlier.
func (f *openFile) release() {
	switch n := f.refs.Add(-1); {
	case n == 0:
		f.Close()
		if f.cache != nil {
			f.cache.open.Add(-1)
		}
	case n < 0:
		panic("BUG: segment file released twice")
	}
}

// A cachedFile opens a file on demand and lets a FileCache close it again.
type cachedFile struct {
	cache  *FileCache
	opener func() (vfs.File, error)
	cur    atomic.Pointer[openFile] // holds one of the references, or nil

	onReadError *func(error) // see WithReadErrors

	mu      sync.Mutex // held while opening
	closed  bool       // guarded by mu
	wasOpen bool       // the file has been opened before; guarded by mu
}

// acquire returns the open file, which the caller must release. It takes no lock if the file is already open.
func (c *cachedFile) acquire() (*openFile, error) {
	if f := c.cur.Load(); f != nil && f.retain() {
		f.slot.use()
		return f, nil
	}
	return c.open()
}

func (c *cachedFile) open() (*openFile, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f := c.cur.Load(); f != nil && f.retain() {
		return f, nil
	}
	if c.closed {
		return nil, fs.ErrClosed
	}
	file, err := c.opener()
	if err != nil {
		return nil, err
	}
	if c.wasOpen {
		c.cache.cache.grow(c.cache.max.Load())
	}
	c.wasOpen = true
	c.cache.open.Add(1)
	f := &openFile{File: file, cache: c.cache, onReadError: c.onReadError}
	_, f.onHost = file.Fd()
	f.refs.Store(2) // the cache and the caller
	f.slot = slot{cost: 1, drop: func() evict {
		c.cur.CompareAndSwap(f, nil)
		return f.release
	}}
	c.cur.Store(f)
	c.cache.cache.add(&f.slot)
	return f, nil
}

// openUncached opens the file once more. The caller must close the result.
func (c *cachedFile) openUncached() (vfs.File, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed {
		return nil, fs.ErrClosed
	}
	return c.opener()
}

// close releases the cache's reference and makes later opens fail. Current users keep their references.
func (c *cachedFile) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = true
	if f := c.cur.Load(); f != nil && c.cache.cache.remove(&f.slot) {
		c.cur.Store(nil)
		f.release()
	}
}
