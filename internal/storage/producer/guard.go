package producer

import (
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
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

// Guard returns the guard that the caller passes to CheckGuard after it has asked the coordinator. Requests of the same
// producer and epoch share one.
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
	g.lowest = min(g.lowest, p.BaseSequence)
	g.ownEpoch = ownEpoch
	g.sinceMs = nowMs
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
	id := b.ProducerID()
	epoch := b.ProducerEpoch()
	first := b.BaseSequence()
	switch {
	case g == nil || s.isOpenIn(id, epoch):
		return nil
	case g.issuer != nil && g.issuer != s:
		// This happens after a move between log directories. The transaction may still be open.
		return fmt.Errorf("%w: producer %d", ErrStaleGuard, id)
	case s.guardOf(id, epoch) != g:
		return fmt.Errorf("%w: the transaction of producer %d has ended", ErrInvalidTxnState, id)
	case !s.hasBatchOf(id) && !g.mayBeginWith(first): // State.Check has no earlier sequence to compare with
		return fmt.Errorf("%w: producer %d epoch %d cannot begin with sequence %d", ErrOutOfOrderSequence, id, epoch, first)
	}
	return nil
}

func (s *State) hasBatchOf(id int64) bool {
	p := s.producers[id]
	return p != nil && p.count > 0
}

// mayBeginWith reports whether a batch with this first sequence has overtaken no earlier one, as far as g knows.
func (g *VerificationGuard) mayBeginWith(sequence int32) bool {
	overtakesVerified := sequence > g.lowest
	skipsStartOfEpoch := g.ownEpoch && sequence > 0
	return !overtakesVerified && !skipsStartOfEpoch
}

// invalidateGuards invalidates the producer's guards after a marker. With one epoch per transaction, the marker carries
// the epoch of the next transaction, whose guard stays valid.
func (s *State) invalidateGuards(marker record.Batch) {
	s.dropGuards(marker.ProducerID(), func(g *VerificationGuard) bool {
		isForNextTxn := g.ownEpoch && g.epoch == marker.ProducerEpoch()
		return !isForNextTxn
	})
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
	if invariant.Enabled() {
		invariant.Assert(s.checkGuardCount())
	}
}
