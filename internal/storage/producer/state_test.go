package producer

import (
	"bytes"
	"encoding/hex"
	"errors"
	"math"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A stateTest feeds batches to a State as a leader does.
type stateTest struct {
	t *testing.T
	s *State
}

func newStateTest(t *testing.T) *stateTest { return &stateTest{t, NewState(0)} }

func (st *stateTest) feed(set []byte, origin record.Origin, version int16) error {
	b := record.Batch(set)
	if err := st.s.Check(b, origin, version); err != nil {
		return err
	}
	b.SetBaseOffset(st.s.End)
	if txn, ended := st.s.Apply(b, segment.Place{Offset: st.s.End}); ended {
		st.s.Complete(txn)
	}
	st.s.End = b.NextOffset()
	return nil
}

func (st *stateTest) data(id int64, epoch int16, sequence int32, records int) error {
	set := spec{records: records, producer: &record.Producer{ID: id, Epoch: epoch, BaseSequence: sequence}}.build(st.t)
	if b, ok := st.s.Duplicate(record.Batch(set)); ok {
		return duplicateError(b.FirstOffset())
	}
	return st.feed(set, record.Client, 0)
}

func (st *stateTest) txn(id int64, epoch int16, sequence int32) error {
	set := spec{producer: &record.Producer{ID: id, Epoch: epoch, BaseSequence: sequence}, txn: true}.build(st.t)
	return st.feed(set, record.Client, 0)
}

func (st *stateTest) end(id int64, epoch int16, coordinatorEpoch int32, version int16) error {
	return st.feed(marker(id, epoch, false, coordinatorEpoch), record.Coordinator, version)
}

func (st *stateTest) want(got, want error) {
	st.t.Helper()
	if !errors.Is(got, want) {
		st.t.Errorf("got %v, want %v", got, want)
	}
}

// duplicateError carries the offset of the first copy of a retried batch.
type duplicateError int64

func (duplicateError) Error() string { return "duplicate" }

func TestSequences(t *testing.T) {
	st := newStateTest(t)
	st.want(st.data(7, 0, 42, 1), nil) // unknown producer: any start
	st.want(st.data(7, 0, 43, 2), nil)
	st.want(st.data(7, 0, 46, 1), ErrOutOfOrderSequence)
	st.want(st.data(7, 0, 44, 1), ErrOutOfOrderSequence) // overlaps the last batch without repeating it
	st.want(st.data(7, 0, 43, 2), duplicateError(1))
	st.want(st.data(7, 0, 45, 1), nil)
	st.want(st.data(7, -1, 46, 1), ErrInvalidProducerEpoch)
	st.want(st.data(7, 1, 46, 1), ErrOutOfOrderSequence) // a new epoch begins with 0
	st.want(st.data(7, 1, 0, 1), nil)
	st.want(st.data(7, 0, 46, 1), ErrInvalidProducerEpoch) // fenced
	st.want(st.data(7, 0, 45, 1), ErrInvalidProducerEpoch) // also a duplicate of the old epoch
	st.want(st.data(8, 3, 0, 1), nil)                      // other producers are not affected
}

func TestFiveBatchesAreRemembered(t *testing.T) {
	st := newStateTest(t)
	for i := range int32(7) {
		st.want(st.data(7, 0, 10*i, 10), nil)
	}
	for i := range int32(7) {
		want := error(duplicateError(10 * i))
		if i < 2 {
			want = ErrOutOfOrderSequence
		}
		st.want(st.data(7, 0, 10*i, 10), want)
	}
}

func TestSequenceWrap(t *testing.T) {
	st := newStateTest(t)
	st.want(st.data(7, 0, math.MaxInt32-1, 4), nil) // MaxInt32-1, MaxInt32, 0, 1
	if got := st.s.producers[7].lastSequence(); got != 1 {
		t.Fatalf("last sequence %d, want 1", got)
	}
	st.want(st.data(7, 0, math.MaxInt32-1, 4), duplicateError(0))
	st.want(st.data(7, 0, 3, 1), ErrOutOfOrderSequence)
	st.want(st.data(7, 0, 2, 1), nil)

	st = newStateTest(t)
	st.want(st.data(7, 0, math.MaxInt32, 1), nil)
	st.want(st.data(7, 0, 0, 1), nil)
	st.want(st.data(7, 0, 1, 1), nil)
}

func TestTransactions(t *testing.T) {
	st := newStateTest(t)
	unstable := func(want int64) {
		t.Helper()
		if p, ok := st.s.FirstUnstable(); p.Offset != want || ok != (want >= 0) {
			t.Errorf("first unstable %d, want %d", p.Offset, want)
		}
	}
	st.want(st.txn(1, 0, 0), nil) // offset 0
	st.want(st.txn(2, 0, 0), nil) // offset 1
	st.want(st.txn(1, 0, 1), nil) // offset 2
	unstable(0)
	st.want(st.data(1, 0, 2, 1), ErrInvalidTxnState) // outside of its open transaction
	st.want(st.end(1, 0, 5, 0), nil)                 // offset 3
	unstable(0)                                      // until the high watermark passes the marker
	st.s.Release(3)
	unstable(0)
	st.s.Release(4)
	unstable(1)
	st.want(st.end(1, 0, 4, 0), ErrTransactionCoordinatorFenced)
	st.want(st.end(2, 0, 5, 2), ErrInvalidProducerEpoch) // version 2: the marker of an open transaction bumps
	st.want(st.end(1, -1, 6, 0), ErrInvalidProducerEpoch)
	st.want(st.end(2, 1, 6, 2), nil) // offset 4, new epoch
	if p := st.s.producers[2]; p.epoch != 1 || p.count != 0 || p.coordinatorEpoch() != 6 {
		t.Errorf("after the marker: %+v", p)
	}
	st.want(st.txn(2, 0, 1), ErrInvalidProducerEpoch)
	st.s.Release(5)
	unstable(-1)
	st.want(st.end(1, 0, 7, 0), nil) // nothing open: no transaction to complete
	st.want(st.end(2, 1, 6, 2), nil) // version 2, sent again (KAFKA-19999)
	unstable(-1)
}

func TestAbortedEntryLooksAtOtherTransactions(t *testing.T) {
	s := NewState(0)
	begin := func(id, offset int64) {
		b := record.Batch(spec{producer: &record.Producer{ID: id}, txn: true}.build(t))
		b.SetBaseOffset(offset)
		s.Apply(b, segment.Place{Offset: offset})
	}
	abort := func(id, offset int64) (stable int64) {
		b := record.Batch(marker(id, 0, true, 0))
		b.SetBaseOffset(offset)
		txn, ended := s.Apply(b, segment.Place{Offset: offset})
		if !ended || !txn.Aborted {
			t.Fatalf("marker of %d ended nothing", id)
		}
		return s.IndexEntry(txn).LastStableOffset
	}
	begin(1, 10)
	begin(2, 20)
	if got := abort(1, 30); got != 20 {
		t.Errorf("got %d, want 20", got)
	}
	if got := abort(2, 40); got != 41 {
		t.Errorf("got %d, want 41", got)
	}
}

func TestProducersExpire(t *testing.T) {
	st := newStateTest(t)
	st.want(st.data(1, 0, 0, 1), nil)
	st.want(st.txn(2, 0, 0), nil)
	if n := st.s.Expire(testTime.UnixMilli() - 1); n != 0 {
		t.Errorf("%d expired too early", n)
	}
	if n := st.s.Expire(testTime.UnixMilli()); n != 1 || st.s.producers[2] == nil {
		t.Errorf("%d expired; an open transaction keeps its producer", n)
	}
}

func TestSnapshotVectors(t *testing.T) {
	f := func(s *State, want string) {
		t.Helper()
		if got := hex.EncodeToString(s.Encode()); got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	f(NewState(0), "000148674bc700000000")

	s := NewState(105)
	p := &entry{id: 4000, epoch: 3, lastTimestamp: 1_700_000_000_000, more: &extension{coordinatorEpoch: 2, txn: segment.Place{Offset: 100}}}
	p.add(BatchInfo{LastSequence: 19, OffsetDelta: 2, LastOffset: 104, Timestamp: p.lastTimestamp})
	s.put(p)
	s.insertOpen(p)
	f(s, "00010ab1918e000000010000000000000fa00003000000130000000000000068000000020000018bcfe56800000000020000000000000064")

	again, err := DecodeSnapshot(s.Encode(), 105, nil)
	must(t, err)
	if diff := cmp.Diff(s.Infos(), again.Infos()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if first, _ := again.FirstUnstable(); first.Offset != 100 {
		t.Errorf("first unstable %d, want 100", first.Offset)
	}
	if b, ok := again.producers[4000].find(17, 19); !ok || b.FirstOffset() != 102 {
		t.Errorf("the last batch is not found again: %+v", b)
	}
}

func FuzzDecodeSnapshot(f *testing.F) {
	s := NewState(9)
	f.Add(s.Encode())
	p := &entry{id: 1, more: &extension{txn: segment.Place{Offset: 3}}}
	p.add(BatchInfo{1, 1, 8, 5})
	s.put(p)
	f.Add(s.Encode())
	f.Add([]byte{0, 1, 0, 0, 0, 0, 0x7f, 0xff, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, b []byte) {
		s, err := DecodeSnapshot(b, 9, nil)
		if err != nil {
			return
		}
		again, err := DecodeSnapshot(s.Encode(), 9, nil)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(s.Infos(), again.Infos()); diff != "" {
			t.Fatal(diff)
		}
	})
}

// Equal states give equal files, so that recovery can keep a correct file.
func TestSnapshotIsReproducible(t *testing.T) {
	s := NewState(0)
	for id := range int64(50) {
		s.put(&entry{id: id})
	}
	first := s.Encode()
	for range 10 {
		if !bytes.Equal(s.Encode(), first) {
			t.Fatal("encoded in another order")
		}
	}
}

// A batch that compaction has emptied opens no transaction, because its marker may have been removed.
func TestEmptiedBatchOpensNothing(t *testing.T) {
	whole := record.Batch(spec{records: 3, txn: true, producer: &record.Producer{ID: 7, BaseSequence: 4}}.build(t))
	for _, c := range []struct {
		b    record.Batch
		open int
	}{{whole, 1}, {record.EmptyBatch(whole), 0}} {
		s := NewState(0)
		s.Apply(c.b, segment.Place{})
		if p := s.producers[7]; len(s.open) != c.open || p == nil || p.lastSequence() != 6 {
			t.Errorf("%d records: %d transactions are open, the producer is %+v", c.b.Count(), len(s.open), p)
		}
	}
}
