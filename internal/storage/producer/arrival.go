package producer

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A producer expires by the later of its last timestamp and the time at which the broker got that batch. Neither the
// log nor a snapshot stores the second one, so it is estimated after a replay.

// latestProducers is how many of the last producers of a log may have had a batch in flight, as far as EstimateArrivals
// is concerned. It limits the expired producers that a replay can bring back.
const latestProducers = 100

// setArrival rounds up, so that the producer does not expire early.
func (p *entry) setArrival(ms int64) {
	p.arrivedSec = uint32(min(max((ms+999)/1000, 0), math.MaxUint32))
}

// lastWrite returns the time in ms from which the producer's expiration counts.
func (p *entry) lastWrite() int64 {
	if p.arrivedSec == 0 {
		return p.lastTimestamp
	}
	return max(p.lastTimestamp, int64(p.arrivedSec)*1000)
}

// NoteArrival records that the broker has just got the batch of a producer that was last passed to Apply.
func (s *State) NoteArrival(producerID, nowMs int64) {
	if p := s.producers[producerID]; p != nil {
		p.setArrival(nowMs)
	}
}

// KeepArrivals copies the arrivals from the state that s replaces, where it has them. They are exact, unlike estimates.
func (s *State) KeepArrivals(previous *State) {
	for id, p := range s.producers {
		if q := previous.producers[id]; q != nil {
			p.arrivedSec = q.arrivedSec
		}
	}
}

// EstimateArrivals gives some producers the time of the last append to the segment of their last batch. That can be
// days too late, and would keep all producers of a busy segment. It therefore applies only to the latestProducers, and to
// those whose timestamp is known to be old because the segment did not exist at that time. logCreatedMs returns a time
// before which the log had no batch. cutoff is as for Expire.
func (s *State) EstimateArrivals(segments []*segment.Segment, logCreatedMs func() int64, now time.Time, cutoff int64) {
	if len(s.producers) == 0 {
		return
	}
	latestFrom := s.offsetOfLatest()
	for _, p := range s.producers {
		if p.count == 0 { // only a marker is known, whose timestamp is from a broker
			continue
		}
		i := max(0, segment.Floor(segments, p.lastOffset())) // a batch that has left the disk is older than all segments
		var hasOldTimestamp bool
		switch {
		case p.lastOffset() >= latestFrom:
			hasOldTimestamp = true // unknown, and a retry is still likely
		case i > 0:
			hasOldTimestamp = p.lastTimestamp < segments[i-1].LastAppend(now)
		default:
			hasOldTimestamp = p.lastTimestamp < logCreatedMs()
		}
		arrived := segments[i].LastAppend(now)
		if !hasOldTimestamp || arrived <= cutoff {
			continue
		}
		// Compaction removes the last batch of a producer only after that has expired.
		mayBeCompacted := p.lastTimestamp <= cutoff && i+1 < len(segments)
		if !mayBeCompacted || !lacksOffset(segments[i], p.lastOffset()) {
			p.setArrival(arrived)
		}
	}
}

// lacksOffset reports whether an offset from the base offset of s on is known to be in none of its batches.
func lacksOffset(s *segment.Segment, offset int64) bool {
	if offset < s.BaseOffset() {
		return false
	}
	at, found, err := s.Translate(offset, 0)
	return err == nil && (!found || at.BaseOffset > offset)
}

// offsetOfLatest returns the lowest last offset of the latestProducers, or 0 if there are no more than those.
func (s *State) offsetOfLatest() int64 {
	if len(s.producers) <= latestProducers {
		return 0
	}
	offsets := make([]int64, 0, len(s.producers))
	for _, p := range s.producers {
		offsets = append(offsets, p.lastOffset())
	}
	slices.SortFunc(offsets, func(a, b int64) int { return cmp.Compare(b, a) })
	return offsets[latestProducers-1]
}
