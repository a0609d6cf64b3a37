package commitlog

import (
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// An Offsets is an immutable snapshot of a log, and may be kept. A reader loads one and stays within it. Bytes are in
// the file before the snapshot that covers them is published, whereas a reader that used the file size could see half a
// batch (KAFKA-2477).
//
// Invariant: LogStart <= LastStable <= HighWatermark <= End.
type Offsets struct {
	LogStart      int64 // first offset that may be read; see also LocalStart
	LastStable    int64 // limit for read_committed: first offset of an open transaction
	HighWatermark int64 // limit for consumers: all in-sync replicas have the records below it
	End           int64 // offset of the next record

	// segments is sorted by base offset, is never empty and is never modified. Only the last one, the active segment,
	// grows.
	segments []*segment.Segment

	end, highWatermark, lastStable segment.Place
}

// An Isolation selects the offset up to which a read returns records.
type Isolation int8

// The isolation levels.
const (
	ReadUncommitted Isolation = iota // the high watermark
	ReadCommitted                    // the last stable offset
	ReadLogEnd                       // the log end: followers and the broker itself
)

// Limit returns the offset that a reader with this isolation must not reach.
func (o *Offsets) Limit(i Isolation) int64 {
	switch i {
	case ReadCommitted:
		return o.LastStable
	case ReadLogEnd:
		return o.End
	}
	return o.HighWatermark
}

func (o *Offsets) limit(i Isolation) segment.Place {
	switch i {
	case ReadCommitted:
		return o.lastStable
	case ReadLogEnd:
		return o.end
	}
	return o.highWatermark
}

// ActiveBase returns the base offset of the active segment.
func (o *Offsets) ActiveBase() int64 { return o.active().BaseOffset() }

func (o *Offsets) active() *segment.Segment { return o.segments[len(o.segments)-1] }

// floor returns the index of the segment with the largest base that is not above offset,
// or -1.
func (o *Offsets) floor(offset int64) int { return segment.Floor(o.segments, offset) }

// offsets publishes the Offsets of a log, and maintains these invariants:
//
//	LogStart <= LastStable <= HighWatermark <= End
//	recovery point <= synced end <= data end <= End, or LogStart
//
// Publishing is the last step of a change, so a reader may read every byte that its Offsets covers. Writers must hold
// Log.mu; readers need no lock.
type offsets struct {
	atomic.Pointer[Offsets]

	// recoveryPoint is the offset below which the log's own files are known to be on disk.
	//
	// Invariant: after begin, only synced raises it, and only truncated lowers it.
	recoveryPoint atomic.Int64

	// syncedEnd is the offset below which all records are on disk, in their segments or in the journal. The journal
	// raises it without Log.mu, but never during a truncation.
	syncedEnd atomic.Int64

	// unsyncedSince is when the first record above the recovery point was appended, or nil if there is none.
	unsyncedSince atomic.Pointer[time.Time]

	onStable func() // see Log.NotifyUploads
	observer atomic.Pointer[Observer]
	change   changeEntry

	data   atomic.Int64 // offset after the last batch; below the log end after some truncations
	block  offsetsBlock
	recent *recentAppends // nil until the first append, and after clearRecent
}

// dataEnd returns the offset after the last batch, or the log start offset if that is higher.
func (w *offsets) dataEnd() int64 { return max(w.data.Load(), w.Load().LogStart) }

// begin returns the first Offsets of a newly opened log, for publish.
func (w *offsets) begin(logStart, end, recoveryPoint int64, segments []*segment.Segment) *Offsets {
	w.recoveryPoint.Store(recoveryPoint)
	w.syncedEnd.Store(recoveryPoint)
	w.data.Store(end)
	active := segments[len(segments)-1]
	o := w.block.next()
	*o = Offsets{LogStart: logStart, segments: segments}
	o.end = segment.Place{Offset: end, Segment: active, Position: active.Size()}
	o.highWatermark = segment.Place{Offset: o.LocalStart()} // remote records are committed
	return o
}

// next returns a copy of the current Offsets for the caller to change and publish.
func (w *offsets) next() *Offsets {
	o := w.block.next()
	*o = *w.Load()
	return o
}

// publish clamps the high watermark of o, derives the last stable offset from the open transactions, and makes o
// visible to readers.
func (w *offsets) publish(o *Offsets, producers *producer.State) {
	o.End = o.end.Offset
	if hw := min(max(o.highWatermark.Offset, o.LogStart), o.End); hw != o.highWatermark.Offset {
		o.highWatermark = w.locate(o, hw)
	} else if hw == o.End {
		o.highWatermark = o.end // the end may have moved to a new segment
	}
	o.HighWatermark = o.highWatermark.Offset
	// A transaction holds back the last stable offset until its marker is committed, because the marker could be
	// truncated.
	producers.Release(max(o.HighWatermark, o.LogStart))
	o.lastStable = o.highWatermark
	if first, ok := producers.FirstUnstable(); ok && first.Offset < o.HighWatermark {
		o.lastStable = first
		if first.Offset < o.LogStart { // the first records of the transaction are deleted
			o.lastStable = segment.Place{Offset: o.LogStart}
		}
	}
	o.LastStable = o.lastStable.Offset
	if invariant.Enabled() {
		invariant.Assert(o.checkOrder())
	}
	old := w.Swap(o)
	if observer := w.observer.Load(); observer != nil {
		(*observer).OffsetsChanged(old, o)
	}
	if w.onStable != nil && o.stableBase() > old.stableBase() {
		w.onStable()
	}
	w.trackUnsynced()
	w.change.mark()
}

// locate returns the place of an offset, with its file position if that is known without reading.
func (w *offsets) locate(o *Offsets, offset int64) segment.Place {
	if offset == o.end.Offset {
		return o.end
	}
	if p, ok := w.recent.find(offset); ok {
		return p
	}
	return segment.Place{Offset: offset}
}

func (w *offsets) moveHighWatermark(offset int64, producers *producer.State) {
	next := w.next()
	next.highWatermark = w.locate(next, offset)
	w.publish(next, producers)
}

// synced raises the recovery point.
func (w *offsets) synced(end int64) {
	w.raiseSyncedEnd(end)
	w.recoveryPoint.Store(max(w.recoveryPoint.Load(), end))
	w.trackUnsynced()
	w.change.mark()
}

func (w *offsets) raiseSyncedEnd(end int64) {
	for old := w.syncedEnd.Load(); old < end && !w.syncedEnd.CompareAndSwap(old, end); {
		old = w.syncedEnd.Load()
	}
}

func (w *offsets) hasUnsynced() bool { return w.recoveryPoint.Load() < w.data.Load() }

// trackUnsynced updates unsyncedSince. Only the first append after a sync reads the clock.
func (w *offsets) trackUnsynced() {
	unsynced := w.hasUnsynced()
	tracked := w.unsyncedSince.Load() != nil
	switch {
	case unsynced && !tracked:
		now := time.Now()
		w.unsyncedSince.Store(&now)
	case tracked && !unsynced:
		w.unsyncedSince.Store(nil)
	}
}

// truncated lowers the recovery point and the synced end, and forgets the cached file positions.
func (w *offsets) truncated(offset int64) {
	w.recoveryPoint.Store(min(w.recoveryPoint.Load(), offset))
	w.syncedEnd.Store(min(w.syncedEnd.Load(), offset))
	w.trackUnsynced()
	w.clearRecent()
	w.change.mark()
}

// An offsetsBlock allocates Offsets in blocks, so that an append rarely allocates. The first few are allocated
// singly, and then the block size doubles up to blockMax, which keeps idle logs small.
type offsetsBlock struct {
	block []Offsets
	used  int // Offsets allocated so far, up to the number that gives the largest blocks
}

const blockMax, singleOffsets = 16, 6

func (s *offsetsBlock) next() *Offsets {
	if len(s.block) == 0 {
		size := min(max(1, s.used-singleOffsets+1), blockMax)
		s.block = make([]Offsets, size)
		s.used = min(s.used+size, singleOffsets+blockMax)
	}
	o := &s.block[0]
	s.block = s.block[1:]
	return o
}

// recentAppends remembers the file positions at which the last few appends ended. The high watermark usually moves to
// one of them, so publishing it needs no lookup in a file.
type recentAppends struct {
	positions [8]segment.Place
	next      int
}

// addRecent remembers where an append has ended.
func (w *offsets) addRecent(p segment.Place) {
	if w.recent == nil {
		w.recent = new(recentAppends)
	}
	t := w.recent
	t.positions[t.next] = p
	t.next = (t.next + 1) % len(t.positions)
}

func (t *recentAppends) find(offset int64) (segment.Place, bool) {
	if t == nil {
		return segment.Place{}, false
	}
	for _, p := range t.positions {
		if p.Segment != nil && p.Offset == offset { // an unused entry has no segment, and would match offset 0
			return p, true
		}
	}
	return segment.Place{}, false
}

func (w *offsets) clearRecent() { w.recent = nil }

// CleanSegments describes the segments for the cleaner, oldest first. Unlike a CleanerView it takes no lock and does
// not keep the files from being deleted.
func (o *Offsets) CleanSegments() []CleanSegment {
	list := make([]CleanSegment, len(o.segments))
	for i, s := range o.segments {
		list[i] = CleanSegment{Segment: s, Next: o.End, Bytes: s.Size()}
		if i > 0 {
			list[i-1].Next = s.BaseOffset()
		}
	}
	return list
}

// SegmentEnd returns the offset after the segment that contains offset, or after the first segment if offset is lower.
// For the active segment it returns the log end.
func (o *Offsets) SegmentEnd(offset int64) int64 {
	if i := max(0, o.floor(offset)); i+1 < len(o.segments) {
		return o.segments[i+1].BaseOffset()
	}
	return o.End
}
