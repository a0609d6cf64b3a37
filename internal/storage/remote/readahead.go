package remote

import (
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

const (
	maxReaders          = 4096
	readersPerPartition = 8
	readerLifetime      = 10 * time.Second

	// These limit the work of one call of ReadAhead if segments or blocks are tiny.
	aheadSegments = 32
	aheadBlocks   = 4 * requestBlocks
)

// ReadAhead records that a consumer has read the bytes [from, to) of the log, and starts the downloads that it will
// need next if it reads sequentially. following, which may be nil, yields the segments after seg. It never waits.
//
// The distance grows with the bytes that the consumer has read in sequence, so a single fetch causes few downloads.
// Consumers share a third of the cache, and exceed that only until the earlier ones have made room for a new one.
func (s *Storage) ReadAhead(seg *Segment, from, to int64, following iter.Seq[Segment]) {
	if s.options.ReadAhead < 0 || from < 0 || to <= from {
		return
	}
	distance := s.readers.advance(seg, from, to, s.options.ReadAhead, s.cache.size.Load()/3, time.Now())
	if m := s.cachedManifest(seg); m != nil && isCrowded(s.readers.number(), min(m.blockSize, m.size), s.cache.size.Load()) {
		s.cache.demote(seg, m.at(from), m.at(to)-1)
		return
	}
	// A long distance advances in steps of whole requests.
	step := int64(1)
	if distance >= 2*requestSize {
		step = requestSize
	}
	if !s.readAhead(seg, to, to+distance, step) || following == nil {
		return
	}
	distance -= seg.Size - to
	if distance <= 0 {
		return
	}
	n := 0
	for next := range following {
		ok := s.readAhead(&next, 0, distance, step)
		distance -= next.Size
		n++
		if !ok || distance <= 0 || n == aheadSegments {
			return
		}
	}
	s.readers.release(seg, to, distance) // the remote segments end before the distance does
}

// isCrowded reports whether the cache is too small for the previous, the current and the next block of each consumer. It
// then keeps only the current ones. Otherwise consumers that take turns would evict each other's blocks before their use.
func isCrowded(readers int, blockSize, cacheSize int64) bool {
	return readers > 1 && 3*int64(readers)*blockSize > cacheSize
}

// readAhead starts the downloads that reads of the bytes [from, to) need. It returns false if a limit was reached.
func (s *Storage) readAhead(seg *Segment, from, to, step int64) bool {
	if from >= seg.Size {
		return true
	}
	m := s.cachedManifest(seg)
	if m == nil {
		return s.options.Layout == Aiven && s.prefetchItem(seg, manifestItem, func() download {
			d, seg := s.manifestDownload(*seg), *seg
			d.then = func() { s.readAhead(&seg, from, to, step) }
			return d
		})
	}
	if from == 0 && !s.lacksIndex(m, OffsetIndex) && pagesOf(s.options.Layout, m, OffsetIndex).access == wholeIndex &&
		!s.prefetchItem(seg, indexItem(OffsetIndex), func() download { return s.indexDownload(*seg, m, OffsetIndex) }) {
		return false
	}
	if to < seg.Size {
		to -= to % step
	}
	if to <= from {
		return true
	}
	first := m.at(from)
	last := first + min(m.at(min(to, seg.Size)-1)-first, aheadBlocks)
	return s.prefetch(seg, m, first, last, last, forReadAhead)
}

// prefetchItem starts a download if the cache lacks the item. It returns false if a limit forbids that.
func (s *Storage) prefetchItem(seg *Segment, item int32, plan func() download) bool {
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	return !s.cache.lacks(seg, item, forReadAhead) || s.cache.startEarly(seg, plan(), forReadAhead)
}

// prefetch starts parallel downloads of the blocks from first to last that the cache lacks. The last request may extend
// to the block through. It returns false if a limit was reached.
func (s *Storage) prefetch(seg *Segment, m *manifest, first, last, through int32, p priority) bool {
	s.cache.mu.Lock()
	defer s.cache.mu.Unlock()
	for i := first; i <= last; i++ {
		if s.cache.lacks(seg, i, p) && !s.cache.startEarly(seg, s.blockDownload(*seg, m, i, through, p), p) {
			return false
		}
	}
	return true
}

// sequentialReaders recognizes consumers by where their last read ended.
type sequentialReaders struct {
	mu          sync.Mutex
	byPartition map[Partition][]sequentialReader // the most recent one is last
	count       int
	reserved    int64 // the sum of their distances
	swept       time.Time
}

type sequentialReader struct {
	segment    uuid.UUID
	from, to   int64 // the last read
	nextOffset int64 // after the segment if the last read reached its end, otherwise -1
	bytes      int64 // read in sequence
	distance   int64 // how far its downloads reach past to
	seen       time.Time
}

// continuesWith allows a gap before the read, because a fetch ends with a whole batch and a caller may skip some.
func (r *sequentialReader) continuesWith(seg *Segment, from int64) bool {
	if r.segment == seg.ID {
		return r.from <= from && from <= r.to+plainBlockSize
	}
	return seg.Start <= r.nextOffset && r.nextOffset <= seg.End
}

// advance records a read, and returns how far to read ahead, which is at most limit. A reader may use an equal share of
// the budget, or all that the other readers have not reserved.
func (r *sequentialReaders) advance(seg *Segment, from, to, limit, budget int64, now time.Time) (distance int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byPartition == nil || now.Sub(r.swept) > readerLifetime {
		r.sweep(now)
	}
	next := sequentialReader{segment: seg.ID, from: from, to: to, nextOffset: -1, bytes: to - from, seen: now}
	if to >= seg.Size {
		next.nextOffset = seg.End + 1
	}
	distance = 2 * next.bytes
	list := r.byPartition[seg.Partition]
	switch i := slices.IndexFunc(list, func(old sequentialReader) bool { return old.continuesWith(seg, from) }); {
	case i >= 0:
		if list[i].segment == seg.ID {
			next.bytes = max(0, to-max(from, list[i].to))
		}
		next.bytes += list[i].bytes
		r.reserved -= list[i].distance
		distance, list = 16*next.bytes, slices.Delete(list, i, i+1)
	case len(list) == readersPerPartition:
		r.reserved -= list[0].distance
		list = slices.Delete(list, 0, 1)
	case r.count == maxReaders:
		return 0
	default:
		r.count++
	}
	next.distance = min(distance, limit, max(budget/int64(r.count), budget-r.reserved))
	r.reserved += next.distance
	r.byPartition[seg.Partition] = append(list, next)
	return next.distance
}

func (r *sequentialReaders) number() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.count
}

// release returns an unused part of its distance to the budget, for the reader whose last read ended at to.
func (r *sequentialReaders) release(seg *Segment, to, unused int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := r.byPartition[seg.Partition]
	for i, reader := range slices.Backward(list) {
		if reader.segment == seg.ID && reader.to == to {
			unused = min(unused, reader.distance)
			list[i].distance -= unused
			r.reserved -= unused
			return
		}
	}
}

// sweep forgets the readers that have stopped.
func (r *sequentialReaders) sweep(now time.Time) {
	old := r.byPartition
	r.byPartition, r.count, r.reserved, r.swept = map[Partition][]sequentialReader{}, 0, 0, now
	for p, list := range old {
		list = slices.DeleteFunc(list, func(reader sequentialReader) bool { return now.Sub(reader.seen) > readerLifetime })
		if len(list) > 0 {
			r.byPartition[p] = list
			r.count += len(list)
		}
		for _, reader := range list {
			r.reserved += reader.distance
		}
	}
}
