package segment

import (
	"sync"
	"time"
)

// Followers, consumers and the journal read most batches within milliseconds of their append. For a small batch, the
// system calls then cost several times as much as the copy, so a file keeps its last bytes in memory.

const (
	// recentSize is the number of bytes that a file keeps.
	recentSize = 16 << 10
	// recentFor is how long after the last append they are used. Later reads must notice what has happened to the file.
	recentFor = 100 * time.Millisecond
)

// A recentBytes is a copy of the end of a file. The byte at a position is at that position modulo recentSize.
//
// Invariant: the range from start to end has at most recentSize bytes, and equals the file.
type recentBytes struct {
	mu         sync.Mutex // a leaf lock that is held only while bytes are copied
	start, end int64
	written    time.Duration // on the clock of the FileCache
	ring       *[recentSize]byte
}

// add records a successful write.
func (r *recentBytes) add(p []byte, position int64, now time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	end := position + int64(len(p))
	switch {
	case len(p) > recentSize: // its readers would need the file anyway
		r.start, r.end = end, end
		return
	case position != r.end:
		r.start = position
	}
	n := copy(r.ring[position%recentSize:], p)
	copy(r.ring[:], p[n:])
	r.start = max(r.start, end-recentSize)
	r.end = end
	r.written = now
}

func (r *recentBytes) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.start = r.end
}

// read copies size bytes from a position into the result of buffer, which it calls only if it has all of them.
func (r *recentBytes) read(position int64, size int, now time.Duration, buffer func() []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	hasRange := position >= r.start && position+int64(size) <= r.end
	if !hasRange || now-r.written > recentFor {
		return false
	}
	p := buffer()[:size]
	n := copy(p, r.ring[position%recentSize:])
	copy(p[n:], r.ring[:])
	return true
}

// readRecent is like a read of the file, but reports false unless the bytes are in memory. A read that just misses the
// last small append makes the file keep the next ones, so a file without such readers needs neither memory nor copies.
func (f *openFile) readRecent(position int64, size int, buffer func() []byte) bool {
	if r := f.recent.Load(); r != nil {
		return r.read(position, size, f.cache.clock(), buffer)
	}
	end := f.writtenEnd.Load()
	isNearEnd := position < end && end-position <= recentSize
	if isNearEnd && f.cache.takeRecent() {
		if !f.recent.CompareAndSwap(nil, &recentBytes{ring: new([recentSize]byte)}) {
			f.cache.returnRecent()
		}
	}
	return false
}

// WriteAt keeps the recent bytes equal to the file, as Truncate does.
func (f *openFile) WriteAt(p []byte, position int64) (int, error) {
	n, err := f.File.WriteAt(p, position)
	r := f.recent.Load()
	switch {
	case r != nil && err == nil:
		r.add(p[:n], position, f.cache.clock())
	case r != nil:
		r.forget()
	case f.onHost: // a file in memory needs no second copy
		f.writtenEnd.Store(position + int64(n))
	}
	return n, err
}

func (f *openFile) Truncate(size int64) error {
	if r := f.recent.Load(); r != nil {
		r.forget()
	}
	return f.File.Truncate(size)
}

// SetRecentMemory limits the memory in which the open files keep their last bytes. A file keeps its share until it is closed.
func SetRecentMemory(c *FileCache, bytes int64) { c.recentMax.Store(bytes) }

// RecentMemory returns that memory and its limit.
func RecentMemory(c *FileCache) (used, limit int64) { return c.recentUsed.Load(), c.recentMax.Load() }

func (c *FileCache) takeRecent() bool {
	for {
		used := c.recentUsed.Load()
		if used+recentSize > c.recentMax.Load() {
			return false
		}
		if c.recentUsed.CompareAndSwap(used, used+recentSize) {
			return true
		}
	}
}

func (c *FileCache) returnRecent() { c.recentUsed.Add(-recentSize) }

func (c *FileCache) clock() time.Duration { return time.Since(c.created) }
