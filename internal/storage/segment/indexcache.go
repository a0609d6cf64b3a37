package segment

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/storage/diskqueue"
)

const (
	// pageEntries is the distance between the starts of two pages. With default settings a page covers at least 4 MiB
	// of the log. It has one more entry than this, which makes its allocation a power of two.
	pageEntries = 1023

	// slotBytes estimates the memory of the structures around the entries of a page or of two tails.
	slotBytes = 256
)

// errBadIndex means that an index file is missing or disagrees with itself or the log. It causes a rebuild, and never
// leaves the package.
var errBadIndex = errors.New("index is corrupt")

// An IndexCache limits the memory of index pages, and of the index tails of segments that have no writer. Evicted
// entries are reloaded on demand. All methods are safe for concurrent use.
type IndexCache struct {
	cache    clockCache
	rebuilds atomic.Pointer[RebuildQueue] // nil if lookups rebuild bad indexes themselves
}

// NewIndexCache returns a cache that holds at most maxBytes of index entries.
func NewIndexCache(maxBytes int64) *IndexCache {
	return &IndexCache{cache: clockCache{budget: maxBytes}}
}

// ResizeIndexCache changes how many bytes of index entries a cache holds. It is no method, because those are public.
func ResizeIndexCache(c *IndexCache, maxBytes int64) { c.cache.setBudget(maxBytes) }

// DropIdle drops the pages and tails that were not used since the last call.
func (c *IndexCache) DropIdle() { c.cache.evictIdle() }

// Size returns how many pages and tails are cached, and their size in bytes.
func (c *IndexCache) Size() (count int, bytes int64) { return c.cache.len() }

// A page is a cached part of an index file. Its entries never change.
type page[E any] struct {
	entryRun[E]
	slot slot
}

// A pageSet has the cached pages of one index file.
type pageSet[E entry[E]] struct {
	segment *Segment
	layout  *layout[E]

	mu     sync.Mutex                 // held to replace cached. Lock order: clockCache.mu, then mu.
	cached atomic.Pointer[[]*page[E]] // in file order; a stored slice is never modified
}

func (ps *pageSet[E]) list() []*page[E] {
	list := ps.cached.Load()
	if list == nil {
		return nil
	}
	return *list
}

// addPage caches a page. An earlier copy, which is shorter if the file has grown, is no longer used and so gets
// evicted.
func addPage[E entry[E]](ps *pageSet[E], r entryRun[E]) {
	p := &page[E]{entryRun: r}
	p.slot.cost = slotBytes + int64(cap(r.entries)*ps.layout.memory)
	p.slot.drop = func() evict {
		removePage(ps, p)
		return nil
	}
	ps.mu.Lock()
	list := ps.list()
	i, found := slices.BinarySearchFunc(list, r.first, func(p *page[E], first int) int { return p.first - first })
	after := list[i:]
	if found {
		after = after[1:]
	}
	ps.cached.Store(new(slices.Concat(list[:i], []*page[E]{p}, after)))
	ps.mu.Unlock()
	ps.segment.cfg.Indexes.cache.add(&p.slot)
}

func removePage[E entry[E]](ps *pageSet[E], p *page[E]) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	list := ps.list()
	i := slices.Index(list, p)
	if i >= 0 {
		ps.cached.Store(new(slices.Concat(list[:i], list[i+1:])))
	}
}

// readPage reads the page that starts with entry first. The error is errBadIndex unless its entries are in order, lead
// up to the tail, and match the page's checksum if there is one.
func readPage[E entry[E]](v *indexView[E], first int) (entryRun[E], error) {
	l := v.pages.layout
	f, err := v.pages.segment.files.open(l.kind, os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		err = errBadIndex
	}
	if err != nil {
		return entryRun[E]{}, err
	}
	defer f.Close()
	position := int64(first) * int64(l.size)
	size := (min(pageEntries, v.first-first) + 1) * l.size
	read := diskqueue.BeginRead(f, position, int64(size), nil)
	block := blocks.Get().(*[blockSize]byte)
	defer blocks.Put(block)
	b := block[:size]
	_, err = read.Finish(b, position)
	if err == io.EOF {
		err = errBadIndex
	}
	if err != nil {
		return entryRun[E]{}, err
	}
	entries, ordered := parseOrdered(l, b)
	if !ordered {
		return entryRun[E]{}, errBadIndex
	}
	if v.sums != nil && v.sums[first/pageEntries] != crc32c.Checksum(b) {
		return entryRun[E]{}, errBadIndex
	}
	r := entryRun[E]{first, entries}
	next := v.tail.entries[0]
	// The last entry of the last page is also the first one of the tail.
	differsFromTail := r.lastNumber() == v.first && next != r.last()
	overtakesTail := r.lastNumber() < v.first && !next.follows(r.last())
	if differsFromTail || overtakesTail {
		return entryRun[E]{}, errBadIndex
	}
	return r, nil
}
