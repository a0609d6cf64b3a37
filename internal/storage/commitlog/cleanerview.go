package commitlog

import (
	"slices"
	"sync"

	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
)

// A CleanerView is an immutable snapshot of a log for the cleaner. The files of its segments stay readable until
// Release, even if the segments leave the log.
type CleanerView struct {
	LogStart      int64
	LastStable    int64
	HighWatermark int64
	End           int64

	// Segments lists all segments, oldest first. The last one is active.
	Segments []CleanSegment

	log         *Log
	offsets     *Offsets
	truncations uint32
	producers   *producer.Tails
}

// A CleanSegment is a segment of a CleanerView.
type CleanSegment struct {
	*segment.Segment
	Next  int64 // base offset of the next segment, or the log end
	Bytes int64 // size when the view was taken
}

// CleanerView returns a snapshot of the log. The caller must release it.
func (l *Log) CleanerView() *CleanerView {
	// The pin comes first, so that no segment of the snapshot can be deleted before it.
	l.pins.hold()
	l.mu.Lock()
	defer l.mu.Unlock()
	o := l.offsets.Load()
	return &CleanerView{
		LogStart:      o.LogStart,
		LastStable:    o.LastStable,
		HighWatermark: o.HighWatermark,
		End:           o.End,
		Segments:      o.CleanSegments(),
		log:           l,
		offsets:       o,
		truncations:   l.mu.truncations,
		producers:     l.mu.producers.Tails(),
	}
}

// Release allows the files of the view to be deleted. It must be called exactly once.
func (v *CleanerView) Release() { v.log.pins.release() }

// Stale reports whether the log has been truncated since the view was taken.
func (v *CleanerView) Stale() bool {
	v.log.mu.Lock()
	defer v.log.mu.Unlock()
	return v.truncations != v.log.mu.truncations
}

// Active returns the active segment.
func (v *CleanerView) Active() CleanSegment { return v.Segments[len(v.Segments)-1] }

// Between returns the segments that may have offsets in [start, end).
func (v *CleanerView) Between(start, end int64) []CleanSegment {
	from, to := 0, 0
	for i, s := range v.Segments {
		if s.BaseOffset() <= start {
			from = i
		}
		if s.BaseOffset() < end {
			to = i + 1
		}
	}
	return v.Segments[min(from, to):to]
}

// EndsProducer reports whether the producer state is rebuilt from this batch after a restart, so that compaction must
// keep at least its header. That is the producer's last data batch or, if it wrote only markers, a marker of its
// current epoch. Expired producers have no such batch.
func (v *CleanerView) EndsProducer(id int64, epoch int16, lastOffset int64, control bool) bool {
	end, ok := v.producers.Of(id)
	switch {
	case !ok || id < 0:
		return false
	case end.LastOffset >= 0: // the producer has written data
		return lastOffset == end.LastOffset
	}
	return control && epoch == end.Epoch
}

// Aborted returns the aborted and the undecided transactions that may have records in [start, end). The entries from
// the transaction indexes are in the order of their markers.
func (v *CleanerView) Aborted(start, end int64) (list []segment.AbortedTxn, undecided []UndecidedTxn, err error) {
	o := v.offsets
	q := txnindex.Query{
		Segments:   o.segments,
		LastStable: o.LastStable,
		First:      max(0, o.floor(start)),
		Last:       max(0, o.floor(end-1)),
		Start:      start,
		End:        end,
	}
	list, undecided, err = v.log.txns.Lookup((*txnLog)(v.log), &q)
	return slices.Clip(list), undecided, err
}

// pins delays the deletion of segment files while any CleanerView is in use.
type pins struct {
	mu      sync.Mutex
	views   int
	waiting []func()
}

func (p *pins) hold() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.views++
}

func (p *pins) release() {
	p.mu.Lock()
	p.views--
	if p.views < 0 {
		panic("BUG: view of a log released twice")
	}
	var todo []func()
	if p.views == 0 {
		todo, p.waiting = p.waiting, nil
	}
	p.mu.Unlock()
	for _, f := range todo {
		f()
	}
}

// whenFree calls f at once if no view is in use, and otherwise when the last one is released.
func (p *pins) whenFree(f func()) {
	p.mu.Lock()
	if p.views > 0 {
		p.waiting = append(p.waiting, f)
		p.mu.Unlock()
		return
	}
	p.mu.Unlock()
	f()
}
