package producer

import (
	"math"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A producer expires by the later of its last timestamp and the time at which the broker got that batch. Neither the
// log nor a snapshot stores the second one, so it is estimated after a replay. A replica that catches up does not know
// it either, because the leader may have got the batch long ago.

const (
	// latestProducers is how many of the last producers of a log may have had a batch in flight.
	latestProducers = 100

	// estimatesMax is how many of the last producers of a log can have an estimated arrival. It limits the expired
	// producers that a replay or a copy can bring back.
	estimatesMax = 1000
)

// setArrival rounds up, so that the producer does not expire early.
func (p *entry) setArrival(ms int64, how entryFlags) {
	p.arrivedSec = uint32(min(max((ms+999)/1000, 0), math.MaxUint32))
	p.flags = p.flags&^(estimated|copied) | how
}

func (p *entry) arrivedMs() int64 { return int64(p.arrivedSec) * 1000 }

// lastWrite returns the time in ms from which the producer's expiration counts.
func (p *entry) lastWrite() int64 {
	if p.arrivedSec == 0 {
		return p.lastTimestamp
	}
	return max(p.lastTimestamp, p.arrivedMs())
}

// lastSeen returns the time in ms at which the producer may last have written. Unlike lastWrite, it is not extended by
// a timestamp in the future.
func (p *entry) lastSeen() int64 {
	if p.arrivedSec == 0 {
		return p.lastTimestamp
	}
	return p.arrivedMs()
}

// idleSince returns the time in ms by which producers give way when memory is short.
func (p *entry) idleSince() int64 {
	if p.has(estimated) {
		return min(p.lastTimestamp, p.arrivedMs())
	}
	return p.lastSeen()
}

// NoteArrival records that the broker has just got the batch of a producer that was last passed to Apply. isCopy means
// that the batch was committed before, so that the time says little about its producer.
func (s *State) NoteArrival(producerID, nowMs int64, isCopy bool) {
	p := s.producers[producerID]
	switch {
	case p == nil:
	case isCopy:
		p.setArrival(nowMs, copied)
		s.hasCopies = true
	default:
		p.setArrival(nowMs, 0)
	}
}

// KeepArrivals copies the arrivals from the state that s replaces, where it has them, because they are better than
// estimates. s also takes over what that state knows of the producers that it has evicted.
func (s *State) KeepArrivals(previous *State) {
	for id, p := range s.producers {
		if q := previous.producers[id]; q != nil {
			p.setArrival(q.arrivedMs(), q.flags&(estimated|copied))
		}
	}
	s.hasCopies = previous.hasCopies
	s.evicted = s.evicted.merge(previous.evicted)
}

// EstimateArrivals gives some producers the time of the last append to the segment of their last batch. That can be
// days too late, and would keep all producers of a busy segment. It therefore applies only to the latestProducers, and
// to those of the last estimatesMax whose timestamp is known to be old because the segment did not exist at that time.
// logCreatedMs returns a time before which the log had no batch. cutoff is as for Expire.
func (s *State) EstimateArrivals(segments []*segment.Segment, logCreatedMs func() int64, now time.Time, cutoff int64) {
	ranks := s.rank()
	for _, p := range s.producers {
		if p.count == 0 { // only a marker is known, whose timestamp is from a broker
			continue
		}
		// A batch that has left the disk is older than all segments.
		i := max(0, segment.Floor(segments, p.lastOffset()))
		var hasWrongTimestamp bool
		switch {
		case p.lastOffset() >= ranks.latestFrom:
			hasWrongTimestamp = true // unknown, and a retry is still likely
		case p.lastTimestamp > now.UnixMilli():
			hasWrongTimestamp = true // the producer would not become idle
		case p.lastOffset() < ranks.estimatesFrom:
		case i > 0:
			hasWrongTimestamp = p.lastTimestamp < segments[i-1].LastAppend(now)
		default:
			hasWrongTimestamp = p.lastTimestamp < logCreatedMs()
		}
		arrived := segments[i].LastAppend(now)
		if !hasWrongTimestamp || arrived <= cutoff {
			continue
		}
		// Compaction removes the last batch of a producer only after that has expired.
		mayBeCompacted := p.lastTimestamp <= cutoff && i+1 < len(segments)
		if !mayBeCompacted || !lacksOffset(segments[i], p.lastOffset()) {
			p.setArrival(arrived, ranks.doubtAbout(p))
		}
	}
}

// rankCopies turns the times of copies into estimates for the last estimatesMax producers. The others expire by their
// timestamps, so that a new replica does not keep all producers of a long log.
func (s *State) rankCopies() {
	if !s.hasCopies {
		return
	}
	s.hasCopies = false
	ranks := s.rank()
	for _, p := range s.producers {
		switch {
		case !p.has(copied):
		case p.lastOffset() >= ranks.estimatesFrom:
			// It keeps the flag, because the copy may continue with many more producers.
			p.setArrival(p.arrivedMs(), ranks.doubtAbout(p)|copied)
		case p.lastTimestamp > p.arrivedMs():
			p.setArrival(p.arrivedMs(), 0)
		default:
			p.setArrival(0, 0)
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

// A ranking has the lowest last offset of the latestProducers and of the last estimatesMax producers. Each is 0 if
// there are no more than those.
type ranking struct{ latestFrom, estimatesFrom int64 }

// rank takes linear time and constant memory.
func (s *State) rank() (r ranking) {
	if len(s.producers) <= latestProducers {
		return r
	}
	highest := make([]int64, 0, min(len(s.producers), 2*estimatesMax))
	for _, p := range s.producers {
		if len(highest) == 2*estimatesMax {
			slices.Sort(highest)
			highest = slices.Delete(highest, 0, estimatesMax)
			r.estimatesFrom = highest[0]
		}
		if p.lastOffset() >= r.estimatesFrom {
			highest = append(highest, p.lastOffset())
		}
	}
	slices.Sort(highest)
	if len(highest) > latestProducers {
		r.latestFrom = highest[len(highest)-latestProducers]
	}
	if len(highest) > estimatesMax {
		r.estimatesFrom = highest[len(highest)-estimatesMax]
	}
	return r
}

// doubtAbout returns the flag for an estimate of the arrival of p. It is trusted for one of the latestProducers that
// has written before, because such a producer is probably still running.
func (r ranking) doubtAbout(p *entry) entryFlags {
	if p.lastOffset() >= r.latestFrom && p.batch(0).firstSequence() > 0 {
		return 0
	}
	return estimated
}
