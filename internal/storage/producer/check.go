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
	var bytes int64
	for id, p := range s.producers {
		bytes += p.bytes()
		if err := p.check(replayed.producers[id], first, logStart); err != nil {
			return err
		}
	}
	if bytes != s.entryBytes {
		return fmt.Errorf("producer state counts %d bytes, but has %d", s.entryBytes, bytes)
	}
	for _, p := range replayed.open {
		if p.lastOffset() < logStart {
			continue // s may have forgotten it when its records were deleted
		}
		if q := s.producers[p.id]; q == nil || !q.inTxn() {
			return fmt.Errorf("producer state lacks the transaction of producer %d that is open since offset %d", p.id, p.txn().Offset)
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
		return fmt.Errorf("producer %d epoch %d has the last batch %+v, but the log has epoch %d and %+v", p.id, p.epoch, last, r.epoch, got)
	}
	if p.txn().Offset == r.txn().Offset || p.inTxn() && min(p.txn().Offset, r.txn().Offset) < logStart {
		return nil
	}
	return fmt.Errorf("producer %d has a transaction open since offset %d, but the log says offset %d", p.id, p.txn().Offset, r.txn().Offset)
}
