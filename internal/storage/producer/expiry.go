package producer

import (
	"maps"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// growthMin is the least growth in bytes after which a state is searched for expired producers again.
const growthMin = 64 << 10

// Bytes returns the memory of the state.
func (s *State) Bytes() int64 {
	bytes := s.entryBytes + s.guardCount*guardBytes + int64(len(s.ended))*endedBytes
	if s.evicted != nil {
		bytes += evictedBytes
	}
	return bytes
}

func (p *entry) isExpired(cutoff int64) bool { return !p.inTxn() && p.lastWrite() <= cutoff }

// Expire forgets the producers that have no open transaction and whose last write was at or before cutoff, in Unix
// milliseconds. It returns their number. Guards expire in the same way.
func (s *State) Expire(cutoff int64) (count int) {
	s.rankCopies()
	s.dropAllGuards(func(g *VerificationGuard) bool { return g.sinceMs <= cutoff })
	count = s.drop(func(p *entry) bool { return p.isExpired(cutoff) })
	s.expiredAtBytes = s.entryBytes
	return count
}

// HasGrown reports whether the state has grown by a quarter since producers last expired. A caller that lets them
// expire only then needs constant time for each producer.
func (s *State) HasGrown() bool {
	return s.entryBytes > s.expiredAtBytes+s.expiredAtBytes/4+growthMin
}

// Forget removes the matching producers that have no open transaction.
func (s *State) Forget(match func(id int64) bool) {
	s.drop(func(p *entry) bool { return match(p.id) })
}

// drop removes the matching producers and returns their number. It does not call match for a producer whose transaction
// is open, or has lost its marker.
func (s *State) drop(match func(*entry) bool) (count int) {
	s.eachDroppable(func(p *entry) {
		if match(p) {
			delete(s.producers, p.id)
			s.entryBytes -= p.bytes()
			count++
		}
	})
	s.expiredAtBytes = min(s.expiredAtBytes, s.entryBytes)
	s.freeSlots += count
	if s.freeSlots > len(s.producers)/4 {
		s.producers = shrink(s.producers)
		s.freeSlots = 0
	}
	if invariant.Enabled() {
		invariant.Assert(s.checkOpenKept())
		invariant.Assert(s.checkBytes())
	}
	return count
}

// eachDroppable visits the producers that may be forgotten. One whose marker is lost must stay, because its transaction
// may be reopened.
func (s *State) eachDroppable(visit func(*entry)) {
	lostMarker := map[int64]bool{}
	for _, t := range s.unresolved {
		lostMarker[t.ProducerID] = true
	}
	for _, t := range s.recorded {
		lostMarker[t.ProducerID] = true
	}
	for _, p := range s.producers {
		if !p.inTxn() && !lostMarker[p.id] {
			visit(p)
		}
	}
}

// shrink returns a copy of m, or nil if it is empty, because a map never frees its slots. maps.Clone would copy them.
func shrink[V any](m map[int64]V) map[int64]V {
	if len(m) == 0 {
		return nil
	}
	small := make(map[int64]V, len(m))
	maps.Copy(small, m)
	return small
}
