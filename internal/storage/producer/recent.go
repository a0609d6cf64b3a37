package producer

import (
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// recentBytes is how much of the log before a snapshot loadRecent reads. The batches that were in flight at a shutdown
// are at the end of the log, and clients limit a batch to about 1 MiB by default.
const recentBytes = 16 << 20

// loadRecent adds the batches that the state's snapshot has left out. A snapshot has only the last batch of each
// producer, but the producer can also retry the four before it.
func (s *State) loadRecent(segments []*segment.Segment) error {
	_, _, err := s.loadOlder(segments, s.snapshotEnd, recentBytes, func(id int64) bool { return s.producers[id] != nil })
	if err == nil {
		s.snapshotEnd = 0
	}
	return err
}

// loadOlder reads size bytes of the log before the offset end, and adds the batches that the needed producers lack. It
// returns where it has begun, and what it has found.
func (s *State) loadOlder(
	segments []*segment.Segment, end, size int64, needs func(id int64) bool,
) (from int64, recent *State, err error) {
	from, err = offsetBefore(segments, end, size)
	recent = NewState(from)
	if err != nil || from >= end {
		return from, recent, err
	}
	recent.budget = &Budget{needs: needs}
	if err := recent.ReplayTo(segments, nil, end); err != nil {
		return from, recent, err
	}
	for id, r := range recent.producers {
		if p := s.producers[id]; p != nil && p.epoch == r.epoch && needs(id) {
			before := p.bytes()
			for age := range r.count {
				p.addOldest(r.batch(age))
			}
			s.entryBytes += p.bytes() - before
			if invariant.Enabled() {
				invariant.Assert(p.checkCount())
			}
		}
	}
	return from, recent, nil
}

// addOldest adds b if there is room, and if it directly precedes the known batches. After a gap, the producer may have
// started its sequences again, and a new batch could then be taken for a retry.
func (p *entry) addOldest(b BatchInfo) {
	if p.count == 0 || p.count == batchesKept {
		return
	}
	oldest := p.batch(p.count - 1)
	isEarlier := b.LastOffset < oldest.FirstOffset()
	isAdjacent := (b.LastSequence+1)&math.MaxInt32 == oldest.firstSequence() // sequences wrap around
	if isEarlier && isAdjacent {
		p.appendOlder(b)
	}
}

// offsetBefore returns the lowest offset from which the segments have at most size bytes up to end.
func offsetBefore(segments []*segment.Segment, end, size int64) (int64, error) {
	for i := segment.Floor(segments, end-1); i >= 0; i-- {
		in := segments[i]
		position, err := positionOf(in, end)
		if err != nil {
			return 0, err
		}
		if position > size {
			return offsetAt(in, position-size, end)
		}
		end = in.BaseOffset()
		size -= position
	}
	return end, nil
}

// offsetAt returns the lowest offset up to end whose batch starts at or after a position.
func offsetAt(in *segment.Segment, position, end int64) (int64, error) {
	for low := in.BaseOffset(); low < end; {
		middle := low + (end-low)/2
		found, err := positionOf(in, middle)
		switch {
		case err != nil:
			return 0, err
		case found < position:
			low = middle + 1
		default:
			end = middle
		}
	}
	return end, nil
}

// positionOf returns the position of the batch with an offset, or the segment's size if it finds none.
func positionOf(in *segment.Segment, offset int64) (int64, error) {
	found, ok, err := in.Translate(offset, 0)
	if !ok {
		return in.Size(), segment.IgnoreCorrupt(err)
	}
	return found.Position, nil
}
