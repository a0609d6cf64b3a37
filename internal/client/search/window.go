package search

import "slices"

const (
	// A partition's first fetch has fetchSizeMin bytes, because a page of records needs little. The size then grows up
	// to fetchSizeMax, which also limits a whole response. A broker exceeds both for a larger batch.
	fetchSizeMin = 32 << 10
	fetchSizeMax = 1 << 20

	// A window is narrowed if it has taken more than windowBytesMax, or if its rest is expected to.
	windowBytesMax = 2 * fetchSizeMax
)

// A window is a range of a partition's unread offsets that is read in ascending order, as Fetch requires. A forward
// search reads one response per window. A backward search reads the last unread offsets, and can use the matches only
// when it has reached the end of the window.
type window struct {
	span
	at       int64 // the next offset to fetch
	fetched  int   // bytes
	batches  int   // that had offsets in the window
	single   bool  // whether to fetch one batch at a time, because a larger fetch was corrupt
	emptyEnd int64 // the end of the log in the last response if that had no data, or 0
	counts
	gaps []Gap

	// In a forward search, a match has its rank within the window. In a backward search it has the highest rank of the
	// records from itself to the next match, and before includes the match itself. closeWindow converts both.
	matches []match
	size    int    // of matches
	rank    int64  // the highest so far
	dropped *match // in a backward search, the last match that did not fit
}

// openWindow returns the partition's window, and chooses one if there is none.
func (r *reader) openWindow(p *partition) *window {
	if p.window != nil {
		return p.window
	}
	s := p.unread
	if !r.q.Oldest {
		s.start = max(s.start, s.end-p.width)
		if rest := s.end - p.dense; s.start < p.dense && rest > 0 {
			s.start = p.dense + rest/2 // bisect, because the offsets in between may be a gap or as dense as the others
			if float64(rest)*p.offsetSize <= fetchSizeMax {
				s.start = p.dense
			}
		}
	}
	p.window = &window{span: s, at: s.start, rank: firstRank}
	return p.window
}

// fetchSize returns the bytes to request for the rest of a window.
func (r *reader) fetchSize(p *partition) int {
	w, size := r.openWindow(p), float64(p.size)
	if w.single {
		return 1
	}
	if rest := float64(w.end-w.at) * p.offsetSize * 1.05; p.offsetSize > 0 && (rest < size || !r.q.Oldest) {
		size = rest
	}
	return int(max(fetchSizeMin, min(size+float64(p.batchSize), fetchSizeMax)))
}

// add records a match, and reports whether the window has room for more.
func (w *window) add(m match, forward bool, q *Query) bool {
	w.matches, w.size = append(w.matches, m), w.size+m.size
	if forward {
		return len(w.matches) < q.Limit && w.size < q.resultBytes()
	}
	for len(w.matches) > q.Limit || w.size > q.resultBytes() && len(w.matches) > 1 {
		w.dropped, w.size = new(w.matches[0]), w.size-w.matches[0].size
		w.matches[0] = match{}
		w.matches = w.matches[1:]
	}
	return true
}

// skip records that the offsets before next cannot be read.
func (w *window) skip(p *partition, next int64, reason, detail string) {
	if next = min(next, w.end); next > w.at {
		w.gaps = append(w.gaps, Gap{Partition: p.id, First: w.at, Last: next - 1, Reason: reason, Detail: detail})
		w.at = next
	}
}

// closeWindow advances the partition past the offsets that its window has read, and returns their matches in the
// search's order. It returns false if the window needs more fetches, or was too wide and has been discarded.
func (r *reader) closeWindow(p *partition) ([]match, bool) {
	w := p.window
	if !r.q.Oldest && w.at < w.end {
		if w.batches > 0 && max(float64(w.fetched), float64(w.end-w.at)*p.offsetSize) > windowBytesMax {
			p.window, p.dense = nil, w.at
		}
		return nil, false
	}
	if r.q.Oldest && w.at == w.start {
		return nil, false
	}
	p.window, p.gaps, p.size = nil, append(p.gaps, w.gaps...), min(p.size*4, fetchSizeMax)
	if r.q.Oldest {
		for i := range w.matches {
			m := &w.matches[i]
			m.rank, m.before = max(m.rank, p.rank), m.before.plus(p.counts)
		}
		p.unread.start, p.rank, p.counts = min(w.at, w.end), max(p.rank, w.rank), p.counts.plus(w.counts)
		return w.matches, true
	}

	slices.Reverse(w.matches)
	convert := func(m *match) {
		p.rank = max(p.rank, m.rank)
		m.rank, m.before = p.rank, p.counts.plus(w.counts.minus(m.before))
	}
	for i := range w.matches {
		convert(&w.matches[i])
	}
	if w.dropped != nil {
		convert(w.dropped)
	}
	p.unread.end, p.rank, p.counts = w.start, max(p.rank, w.rank), p.counts.plus(w.counts)
	if p.unread.length() > 0 && p.unread.end <= p.log.start {
		p.gaps = append(p.gaps, Gap{Partition: p.id, First: p.unread.start, Last: p.unread.end - 1, Reason: GapDeleted})
		p.unread.end = p.unread.start
	}
	if w.dropped != nil {
		w.dropped.unread(false)
	}
	p.chooseWidth(w)
	return w.matches, true
}

// chooseWidth sizes the next window of a backward search so that one fetch is likely to read it.
func (p *partition) chooseWidth(last *window) {
	const growth, widthMax = 8, 1 << 59
	p.width = min(max(p.width, last.length()), widthMax)
	if last.batches == 0 {
		p.width *= growth
	} else {
		p.width = int64(max(1, min(0.9*float64(p.size-p.batchSize)/p.offsetSize, widthMax)))
	}
	if p.unread.end <= p.dense {
		p.dense = 0
	}
}
