package producer

import (
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A VerificationGuard covers the time between asking the coordinator whether a partition is part of a transaction and
// appending the batch that opens the transaction. A marker in between invalidates the guard, because the batch would
// then open a transaction that is never ended (KIP-890).
type VerificationGuard struct {
	issuer   *State
	epoch    int16
	lowest   int32 // lowest sequence that was verified; a later batch must not overtake a rejected one
	ownEpoch bool  // each transaction has its own epoch and starts at sequence 0
	sinceMs  int64
}

// Needed reports whether the coordinator must be asked, because the producer has no open transaction in the log.
func (g *VerificationGuard) Needed() bool { return g == nil || g.issuer != nil }

func (s *State) Guard(p record.Producer, ownEpoch bool, nowMs int64) *VerificationGuard {
	if s.isOpenIn(p.ID, p.Epoch) {
		return &s.whileOpen
	}
	if s.guards == nil {
		s.guards = map[int64][]*VerificationGuard{}
	}
	g := s.guardOf(p.ID, p.Epoch)
	if g == nil {
		g = &VerificationGuard{issuer: s, epoch: p.Epoch, lowest: p.BaseSequence}
		s.guards[p.ID] = append(s.guards[p.ID], g)
		s.guardCount++
	}
	g.lowest, g.ownEpoch, g.sinceMs = min(g.lowest, p.BaseSequence), ownEpoch, nowMs
	return g
}

// guardOf returns the guard of a producer's epoch, or nil.
func (s *State) guardOf(id int64, epoch int16) *VerificationGuard {
	for _, g := range s.guards[id] {
		if g.epoch == epoch {
			return g
		}
	}
	return nil
}

func (s *State) isOpenIn(id int64, epoch int16) bool {
	p := s.producers[id]
	return p != nil && p.epoch == epoch && p.inTxn()
}

// CheckGuard returns an error if the batch may not open a transaction under guard g. A nil guard allows it.
func (s *State) CheckGuard(b record.Batch, g *VerificationGuard) error {
	id, epoch, first := b.ProducerID(), b.ProducerEpoch(), b.BaseSequence()
	switch {
	case g == nil || s.isOpenIn(id, epoch):
		return nil
	case g.issuer != nil && g.issuer != s: // as after a move between log directories; the transaction may still be open
		return fmt.Errorf("%w: producer %d", ErrStaleGuard, id)
	case s.guardOf(id, epoch) != g:
		return fmt.Errorf("%w: the transaction of producer %d has ended", ErrInvalidTxnState, id)
	case (s.producers[id] == nil || s.producers[id].count == 0) && (first > g.lowest || g.ownEpoch && first > 0):
		return fmt.Errorf("%w: producer %d epoch %d cannot begin with sequence %d", ErrOutOfOrderSequence, id, epoch, first)
	}
	return nil
}

// invalidateGuards invalidates the producer's guards after a marker. With one epoch per transaction, the marker carries
// the epoch of the next transaction, whose guard stays valid.
func (s *State) invalidateGuards(marker record.Batch) {
	s.dropGuards(marker.ProducerID(), func(g *VerificationGuard) bool { return !g.ownEpoch || g.epoch != marker.ProducerEpoch() })
}

func (s *State) dropGuards(id int64, invalid func(*VerificationGuard) bool) {
	had := len(s.guards[id])
	valid := slices.DeleteFunc(s.guards[id], invalid)
	s.guardCount -= int64(had - len(valid))
	if len(valid) > 0 {
		s.guards[id] = valid
	} else {
		delete(s.guards, id)
	}
}

func (s *State) dropAllGuards(invalid func(*VerificationGuard) bool) {
	for id := range s.guards {
		s.dropGuards(id, invalid)
	}
	s.guards = shrink(s.guards)
}
