package segment

import (
	"fmt"
	"hash/crc32"
	"slices"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/crc32c"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// keptEntries is the number of entries that stay in memory after they are written, so that readers near the end of the
// log need no page.
const keptEntries = 36

// An indexView is a snapshot of one index. Only its tail is in memory, and the rest is read from the file in pages:
//
//	entry  0         1023      2046  first      count
//	       | page 0  | page 1  | 2   | tail     |
//
// Each page also has the first entry after it, so any two neighbors are on one page. Only the tail of a view changes,
// and only by growing.
//
// The larger operations of the generic types are functions, because methods would be compiled again in every package
// that uses a Segment.
type indexView[E entry[E]] struct {
	first int // Invariant: if first > 0, the tail is not empty and its first entry is in the file
	tail  table[E]
	pages *pageSet[E] // may be nil if first is 0

	// sums has the CRC-32C of each page if this process computed the entries. It lets lookups trust the pages that they
	// read back as much as the tail.
	sums []uint32
}

func (v *indexView[E]) count() int { return v.first + len(v.tail.view()) }

// last returns the last entry, or none if the index is empty.
func (v *indexView[E]) last(none E) E {
	tail := v.tail.view()
	if len(tail) == 0 {
		return none
	}
	return tail[len(tail)-1]
}

// withTail returns a view with the pages of v, and a copy of tail that starts at entry first and has room for more.
func (v *indexView[E]) withTail(first int, tail []E, room int) *indexView[E] {
	if invariant.Enabled() {
		invariant.Assert(checkTail(first, len(tail)))
	}
	next := &indexView[E]{first: first, pages: v.pages, sums: v.sums}
	next.tail.entries = make([]E, len(tail)+room)
	next.tail.n.Store(int32(copy(next.tail.entries, tail)))
	return next
}

// checkTail checks that a view with pages has a tail, from which every search starts.
func checkTail(first, tailCount int) error {
	if first > 0 && tailCount == 0 {
		return fmt.Errorf("index with %d paged entries has no tail", first)
	}
	return nil
}

// encodeIndex returns the whole index in the format of its file. It bypasses the cache.
func encodeIndex[E entry[E]](v *indexView[E], l *layout[E]) ([]byte, error) {
	b := slices.Grow([]byte(nil), v.count()*l.size)
	for first := 0; first < v.first; first += pageEntries {
		r, err := readPage(v, first)
		if err != nil {
			return nil, err
		}
		b = appendEntries(b, r.entries[:len(r.entries)-1])
	}
	return appendEntries(b, v.tail.view()), nil
}

// tailBytes returns the memory that v needs without its pages.
func (l *layout[E]) tailBytes(v *indexView[E]) int64 {
	return int64(cap(v.tail.entries)*l.memory + cap(v.sums)*crc32.Size)
}

// A pagedIndex is an offset index or a time index. Readers load its view without a lock. Once it is shared, changes
// require Segment.index.
type pagedIndex[E entry[E]] struct {
	atomic.Pointer[indexView[E]]
	stored int // number of entries in the file
}

func (x *pagedIndex[E]) add(e E) {
	v := x.Load()
	n := len(v.tail.view())
	if n == len(v.tail.entries) {
		v = v.withTail(v.first, v.tail.entries, max(8, n))
		x.Store(v)
	}
	v.tail.entries[n] = e
	v.tail.n.Store(int32(n + 1))
}

// unstored returns the entries that are not in the file yet.
func (x *pagedIndex[E]) unstored() []E {
	v := x.Load()
	return v.tail.view()[x.stored-v.first:]
}

// markStored records that all entries are in the file, and shortens the tail to keptEntries.
func markStored[E entry[E]](x *pagedIndex[E], s *Segment, l *layout[E], built bool) {
	v := x.Load()
	x.stored = v.count()
	tail := v.tail.view()
	drop := len(tail) - keptEntries
	if drop <= 0 {
		return
	}
	next := v.withTail(v.first+drop, tail[drop:], 0)
	if next.pages == nil {
		next.pages = &pageSet[E]{segment: s, layout: l}
	}
	if built {
		next.sums = extendSums(l, v.sums, entryRun[E]{v.first, tail[:drop+1]})
	}
	x.Store(next)
}

// extendSums returns the checksums of the pages up to the last entry of r, given those up to its first entry.
func extendSums[E entry[E]](l *layout[E], sums []uint32, r entryRun[E]) []uint32 {
	sums = slices.Clone(sums)
	b := encodeEntries(l, r.entries)
	for at := r.first; at < r.lastNumber(); {
		if at%pageEntries == 0 {
			sums = append(sums, crc32c.Checksum(b[:l.size]))
		}
		n := min(pageEntries-at%pageEntries, r.lastNumber()-at)
		sums[len(sums)-1] = crc32.Update(sums[len(sums)-1], crc32c.Table, b[l.size:(n+1)*l.size])
		at += n
		b = b[n*l.size:]
	}
	return sums
}

// setPrefix makes x a copy of old that ends with r, the result of a search in old. It shares no cached page with old,
// because the file is about to change.
func setPrefix[E entry[E]](x *pagedIndex[E], old *pagedIndex[E], r entryRun[E]) {
	v := old.Load().withTail(r.first, r.entries, 0)
	if v.sums != nil {
		v.sums = v.sums[:(r.first+pageEntries-1)/pageEntries]
	}
	if v.pages != nil {
		v.pages = &pageSet[E]{segment: v.pages.segment, layout: v.pages.layout}
	}
	x.Store(v)
	x.stored = min(old.stored, v.count())
}

// A table is a list of index entries that one goroutine appends to while others read. The entries that view returns
// never change; truncation creates a new table.
type table[E any] struct {
	n       atomic.Int32
	entries []E // the first n are published
}

func (t *table[E]) view() []E { return t.entries[:t.n.Load()] }
