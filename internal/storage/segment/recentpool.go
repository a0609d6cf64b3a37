package segment

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// recentIdle is the time without a small append after which a file loses its recent bytes to another one.
const recentIdle = time.Second

// A recentPool has the recentBytes of all files. It grows only while all of them are in use, so sealed segments and idle
// logs do not add to it.
type recentPool struct {
	fullUntil atomic.Int64 // the time until which no search is repeated

	mu       sync.Mutex // before recentBytes.mu
	all      []*recentBytes
	countMax int
}

// SetRecentMemory limits the memory in which busy files keep their last bytes.
func SetRecentMemory(c *FileCache, bytes int64) {
	p := &c.recent
	p.mu.Lock()
	defer p.mu.Unlock()
	p.countMax = int(bytes / recentSize)
	kept := min(len(p.all), p.countMax)
	for _, r := range p.all[kept:] {
		r.handOver(nil, 0)
	}
	p.all = slices.Delete(p.all, kept, len(p.all))
}

// RecentMemory returns that memory and its limit.
func RecentMemory(c *FileCache) (used, limit int64) {
	p := &c.recent
	p.mu.Lock()
	defer p.mu.Unlock()
	return int64(len(p.all)) * recentSize, int64(p.countMax) * recentSize
}

// lendTo lets a file keep its recent bytes, unless busy files use all the memory.
func (p *recentPool) lendTo(f *openFile, now time.Duration) {
	if now < time.Duration(p.fullUntil.Load()) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if f.recent.Load() != nil {
		return // another reader was first
	}
	idle := slices.IndexFunc(p.all, func(r *recentBytes) bool { return r.isIdle(now) })
	switch {
	case idle >= 0:
		p.all[idle].handOver(f, now)
	case len(p.all) < p.countMax:
		r := &recentBytes{ring: new([recentSize]byte)}
		r.handOver(f, now)
		p.all = append(p.all, r)
	default:
		p.fullUntil.Store(int64(now + recentFor))
	}
}

func (r *recentBytes) isIdle(now time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return now-r.written > recentIdle
}

// handOver empties r, and makes it belong to f, which may be nil.
func (r *recentBytes) handOver(f *openFile, now time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.owner != nil {
		r.owner.recent.Store(nil)
	}
	r.owner = f
	r.start = r.end
	r.written = now
	if f != nil {
		f.recent.Store(r)
	}
}
