package segment

// An entryRun is a sequence of consecutive index entries. first is the number of the first one in its file.
type entryRun[E any] struct {
	first   int
	entries []E
}

func (r entryRun[E]) last() E         { return r.entries[len(r.entries)-1] }
func (r entryRun[E]) lastNumber() int { return r.first + len(r.entries) - 1 }

// The keys that an index can be searched by. None of them decreases from one entry to the next.
func byOffset(e offsetEntry) int64   { return int64(e.offset) }
func byPosition(e offsetEntry) int64 { return int64(e.position) }
func byTimestamp(e timeEntry) int64  { return e.timestamp }
func byTimeOffset(e timeEntry) int64 { return int64(e.offset) }

// countUpTo returns how many elements of a sorted list have a key of at most target.
func countUpTo[E any](list []E, key func(E) int64, target int64) int {
	low, high := 0, len(list)
	for low < high {
		mid := int(uint(low+high) >> 1)
		if key(list[mid]) <= target {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low
}

// floorEntry returns the last entry whose key is at most target.
func floorEntry[E entry[E]](v *indexView[E], key func(E) int64, target int64) (e E, ok bool, err error) {
	r, err := entriesUpTo(v, key, target)
	if len(r.entries) == 0 {
		return e, false, err
	}
	return r.last(), true, nil
}

// ceilingEntry returns the first entry whose key is at least target.
func ceilingEntry[E entry[E]](v *indexView[E], key func(E) int64, target int64) (e E, ok bool, err error) {
	r, err := entriesAround(v, key, target-1)
	n := countUpTo(r.entries, key, target-1)
	if n == len(r.entries) {
		return e, false, err
	}
	return r.entries[n], true, nil
}

// entriesUpTo returns the part of a page or of the tail that ends with the last entry whose key is at most target.
func entriesUpTo[E entry[E]](v *indexView[E], key func(E) int64, target int64) (entryRun[E], error) {
	r, err := entriesAround(v, key, target)
	r.entries = r.entries[:countUpTo(r.entries, key, target)]
	return r, err
}

// entriesAround returns the page or the tail that has both the last entry whose key is at most target and the next one,
// as far as they exist. It takes no lock and does not allocate unless it has to read.
func entriesAround[E entry[E]](v *indexView[E], key func(E) int64, target int64) (entryRun[E], error) {
	tail := v.tail.view()
	if v.first == 0 || key(tail[0]) <= target {
		return entryRun[E]{v.first, tail}, nil
	}
	g := searchGap{high: v.first, highKey: key(tail[0])}
	cached := v.pages.list()
	n := countUpTo(cached, func(p *page[E]) int64 { return key(p.entries[0]) }, target)
	for _, p := range cached[max(n-1, 0):min(n+1, len(cached))] {
		if g.narrow(p.first, p.lastNumber(), key(p.entries[0]), key(p.last()), target) {
			p.slot.use()
			return p.entryRun, nil
		}
	}
	for reads := 0; g.low < g.high; reads++ {
		r, err := readPage(v, g.guess(target, reads)/pageEntries*pageEntries)
		if err != nil {
			return entryRun[E]{}, err
		}
		addPage(v.pages, r)
		if g.narrow(r.first, r.lastNumber(), key(r.entries[0]), key(r.last()), target) {
			return r, nil
		}
	}
	return entryRun[E]{}, errBadIndex // the pages contradict each other
}

// A searchGap is the range of entry numbers [low, high) that a search has not excluded yet.
type searchGap struct {
	low, high       int
	lowKey, highKey int64
	lowSpan         int64 // difference between the last and the first key of the page that ends at low
}

// narrow reports whether the page with the entries first to last is the one for target. If not, it excludes that page
// and everything on its far side.
func (g *searchGap) narrow(first, last int, firstKey, lastKey, target int64) (found bool) {
	switch {
	case lastKey <= target:
		g.low = last
		g.lowKey = lastKey
		g.lowSpan = lastKey - firstKey
	case firstKey <= target || first == 0:
		return true
	case first < g.high:
		g.high = first
		g.highKey = firstKey
	}
	return false
}

// interpolatedReads is the number of reads after which a search concludes that the keys are uneven, and bisects.
const interpolatedReads = 3

// guess returns the number of the entry to read next. Each read may be a disk seek, so it assumes evenly spaced keys
// at first, which usually takes one or two reads instead of eight.
func (g *searchGap) guess(target int64, reads int) int {
	switch {
	case reads >= interpolatedReads || g.highKey <= g.lowKey:
		return (g.low + g.high) / 2
	case target <= g.lowKey || target-g.lowKey < g.lowSpan: // a sequential reader has reached the next page
		return g.low
	case g.low == 0 && g.highKey>>31 != 0: // timestamps, unlike offsets and positions, do not start near 0
		return 0
	}
	share := float64(target-g.lowKey) / float64(g.highKey-g.lowKey)
	return min(g.low+int(share*float64(g.high-g.low)), g.high-1)
}
