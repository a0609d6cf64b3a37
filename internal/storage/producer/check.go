package producer

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// CheckAgainst compares s with a state replayed from all batches of the segments, which must be intact. The replayed
// state still has producers that have expired in s, and lacks those whose batches were deleted.
func (s *State) CheckAgainst(segments []*segment.Segment, logStart int64) error {
	first := segments[0].BaseOffset()
	replayed := NewState(first)
	for _, in := range segments {
		if err := replaySegment(replayed, in, s.End); err != nil {
			return err
		}
	}
	for id, p := range s.producers {
		if err := p.check(replayed.producers[id], first, logStart); err != nil {
			return err
		}
	}
	if err := s.checkBytes(); err != nil {
		return err
	}
	for _, p := range replayed.open {
		if p.lastOffset() < logStart {
			continue // s may have forgotten it when its records were deleted
		}
		if q := s.producers[p.id]; q == nil || !q.inTxn() {
			return fmt.Errorf("producer state lacks the transaction of producer %d that is open since offset %d",
				p.id, p.txn().Offset)
		}
	}
	return nil
}

// check compares p with r, the same producer as replayed from the batches at or after first. If a transaction started
// before the log start offset, the two may know it by different batches.
func (p *entry) check(r *entry, first, logStart int64) error {
	last := p.batch(0)
	if p.count == 0 || last.LastOffset < first {
		return nil // its batches were deleted, or it wrote only markers
	}
	if r == nil || r.count == 0 {
		return fmt.Errorf("producer %d has a batch up to %d that is not in the log", p.id, last.LastOffset)
	}
	// A snapshot does not keep the timestamp of the batch, so it is not compared.
	got := r.batch(0)
	got.Timestamp = last.Timestamp
	if got != last || r.epoch != p.epoch {
		return fmt.Errorf("producer %d epoch %d has the last batch %+v, but the log has epoch %d and %+v",
			p.id, p.epoch, last, r.epoch, got)
	}
	hasSameTxn := p.txn().Offset == r.txn().Offset
	mayLackTxnStart := p.inTxn() && min(p.txn().Offset, r.txn().Offset) < logStart
	if hasSameTxn || mayLackTxnStart {
		return nil
	}
	return fmt.Errorf("producer %d has a transaction open since offset %d, but the log says offset %d",
		p.id, p.txn().Offset, r.txn().Offset)
}

// checkBytes checks the running total by which the Pool limits the memory.
func (s *State) checkBytes() error {
	var bytes int64
	for _, p := range s.producers {
		bytes += p.bytes()
	}
	if bytes != s.entryBytes {
		return fmt.Errorf("producer state counts %d bytes, but has %d", s.entryBytes, bytes)
	}
	return nil
}

// checkGuardCount checks the running total of the guards, which count towards the memory too.
func (s *State) checkGuardCount() error {
	var count int64
	for _, guards := range s.guards {
		count += int64(len(guards))
	}
	if count != s.guardCount {
		return fmt.Errorf("producer state counts %d guards, but has %d", s.guardCount, count)
	}
	return nil
}

// checkOpenKept checks that no producer with an open transaction was forgotten. Its marker would end nothing, and the
// last stable offset would never advance.
func (s *State) checkOpenKept() error {
	for _, p := range s.open {
		if p.inTxn() && s.producers[p.id] != p {
			return fmt.Errorf("producer %d was forgotten during its transaction from offset %d", p.id, p.txn().Offset)
		}
	}
	return nil
}

// checkCount checks that the count of p matches the batches that it stores.
func (p *entry) checkCount() error {
	var older int
	if p.more != nil {
		older = len(p.more.older)
	}
	if p.count > batchesKept || older != max(int(p.count)-1, 0) {
		return fmt.Errorf("producer %d counts %d batches, and stores %d before the newest", p.id, p.count, older)
	}
	return nil
}
