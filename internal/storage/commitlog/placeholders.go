package commitlog

import (
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
)

// A placeholder is a batch that gregor itself has added to a log, and that has no meaning for consumers. It is either a
// batch without records that stands for lost offsets (record.GapBatch), or a marker without a timestamp, which clears a
// producer's state and ends no transaction. Replicas, mirrors and backups copy placeholders. Consumers pass over them,
// because some libraries never get past a response with only an empty batch, and some deliver a marker as a record.

// markerSize is the size of a transaction marker.
const markerSize = record.HeaderSize + 17

// placeholderHints spares most reads of a log the search for placeholders at its end.
type placeholderHints struct {
	// Invariant: no placeholder ends above bound.
	bound atomic.Int64
	// tail is the last result of placeholdersBefore, or nil. A promotion can add thousands of markers.
	tail atomic.Pointer[placeholderRun]
}

// A placeholderRun is the first offset of consecutive placeholders, with what identifies the last of them.
type placeholderRun struct {
	first int64
	last  batchIdentity
}

// A batchIdentity changes if a truncation or a repair replaces the batch before an offset.
type batchIdentity struct {
	end         int64
	leaderEpoch int32
	segment     *segment.Segment
}

// expect records that there may be placeholders below end.
func (h *placeholderHints) expect(end int64) {
	for old := h.bound.Load(); old < end && !h.bound.CompareAndSwap(old, end); {
		old = h.bound.Load()
	}
}

// mayBePlaceholder reports whether a batch is a placeholder in a log that is not compacted.
func mayBePlaceholder(b record.Batch) bool {
	switch {
	case b.Magic() < 2: // gregor writes placeholders only in format v2
		return false
	case b.IsControl(): // a marker that compaction has emptied has no record, and a real one has a timestamp
		return b.Count() > 0 && b.MaxTimestamp() < 0
	}
	return b.Count() == 0 && b.ProducerID() < 0 // an empty batch of a producer preserves its sequence
}

// LeadingPlaceholder reports whether a slice of this log, local or remote, begins with a placeholder, and returns the
// offset after it.
func (l *Log) LeadingPlaceholder(s segment.Slice) (next int64, found bool) {
	size := s.First().Size
	hasPlaceholderSize := size == record.HeaderSize || size == markerSize // spares most fetches the read below
	if !hasPlaceholderSize || s.FirstBatchIncomplete() {
		return 0, false
	}
	b := make(record.Batch, size)
	if n, _ := s.ReadAt(b, 0); n < size { // whoever sends the slice gets the error too
		return 0, false
	}
	if !mayBePlaceholder(b) || b.Verify() != nil { // a consumer must not silently pass over a corrupt batch
		return 0, false
	}
	// The cleaner keeps the header of the last batch that it has emptied, with its timestamp. Kafka sends that to
	// consumers.
	leftByCleaner := l.Config().Compact && b.MaxTimestamp() >= 0
	return b.NextOffset(), !leftByCleaner
}

// placeholderAt reports whether an offset is in a placeholder, and returns the location of the batch that a read finds
// there.
func (l *Log) placeholderAt(o *Offsets, offset int64) (at segment.BatchPosition, found bool, err error) {
	r := ReadResult{Offsets: o}
	err = l.read(&r, offset, markerSize, ReadLogEnd, segment.CutFirst, txnindex.ScanPolicy{Short: true})
	defer r.Slice.Release()
	_, found = l.LeadingPlaceholder(r.Slice)
	// A read in a gap returns the next batch, which does not contain the offset.
	return r.Slice.First(), found && r.Slice.First().BaseOffset <= offset, err
}

// placeholdersBefore returns the first offset of the placeholders that directly precede end, or end if there are none.
func (l *Log) placeholdersBefore(o *Offsets, end int64) int64 {
	hints := &l.placeholders
	bound := hints.bound.Load()
	if end > bound { // no placeholder ends this high
		return end
	}
	if end <= o.LocalStart() { // no local batch precedes end
		return end
	}
	leaderEpoch, _ := l.epochs.EpochFor(end-1, o.End) // EpochForOffset may scan the log
	last := batchIdentity{end, leaderEpoch, o.segments[o.floor(end-1)]}
	if run := hints.tail.Load(); run != nil && run.last == last {
		return max(run.first, o.LocalStart())
	}
	first := end
	for first > o.LocalStart() {
		at, found, err := l.placeholderAt(o, first-1)
		if err != nil {
			return first // a repair or a scan may change the result
		}
		if !found {
			break
		}
		first = max(at.BaseOffset, o.LocalStart())
	}
	if first == bound {
		// No placeholder ends at the bound, so later calls for this end need not read. An append may have raised it.
		hints.bound.CompareAndSwap(bound, bound-1)
	} else {
		hints.tail.Store(&placeholderRun{first, last})
	}
	return first
}

// ConsumerOffsets returns Offsets as a consumer at the offset from sees them. If only placeholders precede the limit of
// its isolation, the limit is before them, so that a consumer that reads to the end arrives there. It is not lowered
// below from.
func (l *Log) ConsumerOffsets(from int64, upTo Isolation) *Offsets {
	o := l.offsets.Load()
	limit := o.Limit(upTo)
	if from >= limit || upTo == ReadLogEnd {
		return o
	}
	end := max(l.placeholdersBefore(o, limit), from)
	if end == limit {
		return o
	}
	lowered := *o
	if o.HighWatermark == limit { // otherwise the limit is the last stable offset, and records follow it
		lowered.HighWatermark, lowered.highWatermark = end, segment.Place{Offset: end}
	}
	if o.LastStable > end { // it must not exceed the high watermark
		lowered.LastStable, lowered.lastStable = end, segment.Place{Offset: end}
	}
	return &lowered
}

// TryReadAsConsumer is like TryRead, but within ConsumerOffsets. The slice may begin with a placeholder.
func (l *Log) TryReadAsConsumer(
	start int64,
	maxBytes int,
	upTo Isolation,
	first segment.FirstBatch,
) (r ReadResult, err error) {
	r.Offsets = l.ConsumerOffsets(start, upTo)
	limit := r.Offsets.Limit(upTo)
	// The log's limit may also have risen meanwhile. A limit above the bound was not lowered for placeholders.
	isLowered := limit < l.offsets.Load().Limit(upTo) && limit <= l.placeholders.bound.Load()
	if !isLowered || l.read(&r, start, maxBytes, upTo, first, txnindex.ScanPolicy{Short: true}) != nil {
		r, err = l.TryRead(start, maxBytes, upTo, first) // which also handles the error
	}
	if r.Slice.Size() > 0 {
		l.endBeforePlaceholder(&r)
	}
	return r, err
}

// endBeforePlaceholder cuts a slice before a later leader epoch that begins with a placeholder. That is where a new
// leader writes them after a power loss or a promotion.
func (l *Log) endBeforePlaceholder(r *ReadResult) {
	o := r.Offsets
	first := r.Slice.First()
	epochs := l.epochs.Entries()
	later := len(epochs)
	for later > 0 && epochs[later-1].StartOffset > first.BaseOffset {
		later--
	}
	for _, e := range epochs[later:] {
		if e.StartOffset >= min(o.HighWatermark, l.placeholders.bound.Load()) {
			return // the slice has no placeholder from here on
		}
		if o.floor(e.StartOffset) != o.floor(first.BaseOffset) {
			return // a slice ends with its segment, and positions in another one cannot be compared
		}
		at, found, err := l.placeholderAt(o, e.StartOffset)
		before := int(at.Position - first.Position)
		if err != nil || before >= r.Slice.Size() {
			return
		}
		if found && before > 0 { // an empty slice would keep the consumer from advancing
			r.Slice = r.Slice.Cut(before)
			r.Full = true
			return
		}
	}
}
