package producer

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A snapshot is stale if the previous one has a later epoch or batch of a producer.
func TestKnowsProducer(t *testing.T) {
	s := NewState(10)
	add := func(epoch int16, last int64) *entry {
		p := &entry{id: 7, epoch: epoch}
		p.add(BatchInfo{LastOffset: last})
		return p
	}
	s.producers = map[int64]*entry{7: add(3, 5)}
	for _, c := range []struct {
		epoch int16
		last  int64
		want  bool
	}{{3, 5, true}, {3, 4, true}, {3, 6, false}, {2, 9, true}, {4, 1, false}} {
		if got := s.knows(add(c.epoch, c.last)); got != c.want {
			t.Errorf("epoch %d, offset %d: %v, want %v", c.epoch, c.last, got, c.want)
		}
	}
}

// A transactional batch with records requires an open transaction. One that compaction has emptied does not, because
// its marker may have been removed.
func TestEmptiedLastBatchContradictsNothing(t *testing.T) {
	whole := record.Batch(spec{txn: true, producer: &record.Producer{ID: 7}}.build(t))
	emptied := record.EmptyBatch(whole)
	s := NewState(0)
	s.Apply(emptied, segment.Place{})
	if why := s.contradictedBy(7, emptied, 0); why != nil {
		t.Errorf("the emptied batch contradicts the state: %s", why.Detail)
	}
	if s.contradictedBy(7, whole, 0) == nil {
		t.Error("the batch with records does not contradict a state without its transaction")
	}
}
