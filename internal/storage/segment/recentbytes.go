package segment

import (
	"sync"
	"sync/atomic"
	"time"
)

// Followers, consumers and the journal read most batches within milliseconds of their append. For a small batch, the
// system calls then cost several times as much as the copy, so a busy file keeps its last bytes in memory.

const (
	// recentSize is the number of bytes that a file keeps.
	recentSize = 16 << 10
	// recentFor is how long after the last append they are used. Later reads must notice what has happened to the file.
	recentFor = 100 * time.Millisecond
)

// A recentBytes is a copy of the end of a file. The byte at a position is at that position modulo recentSize. Its methods
// ignore any other file than the owner, because the pool may have taken it away from their caller.
//
// Invariant: the range from start to end has at most recentSize bytes, and equals the owner.
type recentBytes struct {
	mu         sync.Mutex // a leaf lock that is held only while bytes are copied
	owner      *openFile  // the file whose field recent refers to this one, or nil
	start, end int64
	written    time.Duration // on the clock of the FileCache
	ring       *[recentSize]byte
}

// add records a successful write.
func (r *recentBytes) add(f *openFile, p []byte, position int64, now time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	end := position + int64(len(p))
	switch {
	case r.owner != f:
		return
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

func (r *recentBytes) forget(f *openFile) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.owner == f {
		r.start = r.end
	}
}

// read copies size bytes from a position into the result of buffer, which it calls only if it has all of them.
func (r *recentBytes) read(f *openFile, position int64, size int, now time.Duration, buffer func() []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	hasRange := r.owner == f && position >= r.start && position+int64(size) <= r.end
	if !hasRange || now-r.written > recentFor {
		return false
	}
	p := buffer()[:size]
	n := copy(p, r.ring[position%recentSize:])
	copy(p[n:], r.ring[:])
	return true
}

// A recentDemand tells whether a file without recent bytes would gain from them.
type recentDemand struct {
	writtenEnd atomic.Int64 // the end of the last write
	missedEnd  atomic.Int64 // writtenEnd at the last read near the end; 0 for none
	missedAt   atomic.Int64 // the time of that read
}

// readRecent is like a read of the file, but reports false unless the bytes are in memory. If two small appends in
// quick succession are read, the file keeps the next ones. Any other file needs neither memory nor copies.
func (f *openFile) readRecent(position int64, size int, buffer func() []byte) bool {
	if r := f.recent.Load(); r != nil {
		return r.read(f, position, size, f.cache.clock(), buffer)
	}
	end := f.demand.writtenEnd.Load()
	previousEnd := f.demand.missedEnd.Load()
	isNearEnd := position < end && end-position <= recentSize
	if !isNearEnd || end == previousEnd {
		return false
	}
	now := f.cache.clock()
	f.demand.missedEnd.Store(end)
	previousAt := time.Duration(f.demand.missedAt.Swap(int64(now)))
	if previousEnd != 0 && now-previousAt <= recentFor {
		f.cache.recent.lendTo(f, now)
	}
	return false
}

// WriteAt keeps the recent bytes equal to the file, as Truncate does.
func (f *openFile) WriteAt(p []byte, position int64) (int, error) {
	n, err := f.File.WriteAt(p, position)
	r := f.recent.Load()
	switch {
	case r != nil && err == nil:
		r.add(f, p[:n], position, f.cache.clock())
	case r != nil:
		r.forget(f)
	case f.onHost: // a file in memory needs no second copy
		f.demand.writtenEnd.Store(position + int64(n))
	}
	return n, err
}

func (f *openFile) Truncate(size int64) error {
	if r := f.recent.Load(); r != nil {
		r.forget(f)
	}
	return f.File.Truncate(size)
}

func (c *FileCache) clock() time.Duration { return time.Since(c.created) }
