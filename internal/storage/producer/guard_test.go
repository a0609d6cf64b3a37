package producer

import (
	"errors"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

func TestVerificationGuard(t *testing.T) {
	s := NewState(0)
	guard := func(epoch int16, sequence int32, ownEpoch bool) *VerificationGuard {
		return s.Guard(record.Producer{ID: 1, Epoch: epoch, BaseSequence: sequence}, ownEpoch, 0)
	}
	write := func(epoch int16, sequence int32, g *VerificationGuard, want error) {
		t.Helper()
		builder := record.NewBuilder(record.BuilderOptions{Producer: &record.Producer{ID: 1, Epoch: epoch, BaseSequence: sequence}, Transactional: true})
		if err := builder.Append(record.Record{}); err != nil {
			t.Fatal(err)
		}
		b := record.Batch(builder.Build())
		if err := s.CheckGuard(b, g); !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		} else if err == nil {
			s.Apply(b, segment.Place{})
		}
	}
	mark := func(epoch, version int16, want error) {
		t.Helper()
		b := record.Batch(record.EndTxnMarker(record.EndTxn{ProducerID: 1, ProducerEpoch: epoch}))
		if err := s.Check(b, record.Client, version); !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		} else if err == nil {
			s.Apply(b, segment.Place{})
		}
	}
	write(9, 1, guard(9, 1, true), ErrOutOfOrderSequence)
	g := guard(0, 4, false)
	write(0, 5, guard(0, 5, false), ErrOutOfOrderSequence) // it would overtake sequence 4
	write(0, 4, g, nil)
	if g = guard(0, 5, false); g.Needed() {
		t.Error("an open transaction is verified again")
	}
	mark(0, 0, nil)
	write(0, 5, g, ErrInvalidTxnState)
	g = guard(0, 5, false)
	mark(0, 0, nil)
	guard(0, 5, false)
	write(0, 5, g, ErrInvalidTxnState)

	beforeReload := NewState(0).Guard(record.Producer{ID: 1, BaseSequence: 5}, false, 0)
	write(0, 5, beforeReload, ErrStaleGuard)
	write(0, 5, new(VerificationGuard), ErrInvalidTxnState)

	g = guard(1, 0, true)
	mark(1, 2, nil) // ends the previous transaction
	mark(1, 2, nil) // sent again
	write(1, 0, g, nil)
	mark(1, 2, ErrInvalidProducerEpoch) // late
	s.Expire(0)
	if len(s.guards) > 0 {
		t.Error("guards do not expire")
	}
}
