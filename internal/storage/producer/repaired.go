package producer

import "github.com/gregor-kafka/gregor/internal/storage/record"

// Lacks reports whether the state has missed b, an earlier batch of the log with a producer ID. Batches before the oldest
// that it keeps of the producer do not count. Nor does a batch of an unknown producer that is not newer than cutoffMs,
// because that producer has expired.
func (s *State) Lacks(b record.Batch, cutoffMs int64) bool {
	p := s.producers[b.ProducerID()]
	switch {
	case p == nil:
		return b.MaxTimestamp() > cutoffMs
	case p.epoch != b.ProducerEpoch():
		return p.epoch < b.ProducerEpoch()
	case p.count == 0:
		return true
	}
	_, known := s.Duplicate(b)
	oldest := p.batches[(p.newest-p.count+1+batchesKept)%batchesKept]
	return !known && oldest.LastOffset < b.LastOffset()
}
