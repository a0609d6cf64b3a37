package producer

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// The transaction has epoch 5, and its last sequence before a corrupt range of two offsets is 9.
func TestUnresolvedAfterData(t *testing.T) {
	f := func(epoch int16, transactional bool, sequence int32, recorded bool, want Outcome) {
		t.Helper()
		d := UnresolvedTxn{epoch: 5, lastSequence: 9, lostOffsets: 2, Recorded: recorded}
		if got := d.afterData(epoch, transactional, sequence); got != want {
			t.Errorf("epoch %d, transactional %v, sequence %d: got %d, want %d", epoch, transactional, sequence, got, want)
		}
	}
	f(5, false, 10, false, Ended)
	f(6, true, 0, false, Ended)
	f(4, true, 10, false, Pending)
	f(5, true, 10, false, Pending) // no sequence is missing, so either offset may be a marker
	f(5, true, 11, false, Pending)
	f(5, true, 12, false, Ongoing) // both offsets were its own records
	f(5, true, 12, true, Pending)  // gregor-transactions says that it ended
}

// The transaction has epoch 5.
func TestUnresolvedAfterMarker(t *testing.T) {
	f := func(bridged bool, epoch int16, abort bool, want Outcome) {
		t.Helper()
		d := UnresolvedTxn{epoch: 5, mayBeNext: bridged}
		if got := d.afterMarker(epoch, abort); got != want {
			t.Errorf("bridged %v, epoch %d, abort %v: got %d, want %d", bridged, epoch, abort, got, want)
		}
	}
	f(false, 5, true, Aborted)
	f(false, 5, false, Committed)
	f(false, 6, true, Aborted)
	f(true, 5, true, Ended)
	f(true, 5, false, Ended)
	f(true, 6, false, Committed) // KIP-890: the epoch was that of this transaction alone
	f(true, 6, true, Ended)      // the ABORT may also have fenced the producer
	f(true, 7, false, Ended)
}

// applyData applies a transactional batch of one record of producer 1.
func applyData(t *testing.T, s *State, offset int64, sequence int32) {
	b := record.Batch(spec{producer: &record.Producer{ID: 1, BaseSequence: sequence}, txn: true}.build(t))
	b.SetBaseOffset(offset)
	s.Apply(b, segment.Place{Offset: offset})
}

// If a producer has two unresolved transactions, a marker ends the later one.
func TestMarkerEndsTheLaterTxn(t *testing.T) {
	s := NewState(0)
	data := func(offset int64, sequence int32) { applyData(t, s, offset, sequence) }
	data(0, 0)
	s.applyCorruption(missingRange(1, 5), nil)
	data(5, 3)
	s.applyCorruption(missingRange(6, 7), nil)
	m := record.Batch(marker(1, 0, true, 0))
	m.SetBaseOffset(7)
	got, ended := s.Apply(m, segment.Place{Offset: 7})
	if !ended || got.FirstOffset != 5 || s.unresolved[0].Outcome != Ended || s.unresolved[1].Outcome != Aborted {
		t.Errorf("ended %v %+v, unresolved %+v", ended, got, s.unresolved)
	}
}

// Only the sequence number of the first batch after a corrupt range shows anything.
func TestOnlyFirstSequenceCounts(t *testing.T) {
	s := NewState(0)
	data := func(offset int64, sequence int32) { applyData(t, s, offset, sequence) }
	data(0, 0)
	s.applyCorruption(missingRange(1, 3), nil)
	data(3, 2) // one of the two offsets was a record, the other one may have been a marker
	data(4, 3)
	if s.unresolved[0].Outcome != Pending {
		t.Errorf("outcome %v", s.unresolved[0].Outcome)
	}
}

// A transaction that starts within the corrupt range, according to a later snapshot, is not the recorded one.
func TestRecordedIsNotTheNextTxn(t *testing.T) {
	f := func(first int64, wantOpen bool) {
		t.Helper()
		s := NewState(157)
		p := &entry{id: 1, more: &extension{txn: segment.Place{Offset: first}}}
		s.put(p)
		s.insertOpen(p)
		s.recorded = []checkpoint.LostTransaction{{ProducerID: 1, FirstOffset: 129, EndOffset: 153}}
		s.EndRecorded(157)
		if s.IsOpen(1, first) != wantOpen {
			t.Errorf("transaction that begins at %d: open %v, want %v", first, !wantOpen, wantOpen)
		}
	}
	f(129, false)
	f(144, true)
	f(153, true)
}

// When a recorded transaction is ended, the producer's later records stay in an open transaction.
func TestEndRecorded(t *testing.T) {
	for last, want := range map[int64]int64{4: -1, 5: 5, 9: 5} {
		s := NewState(10)
		p := &entry{id: 1, more: &extension{txn: segment.Place{Offset: 2}}}
		p.add(BatchInfo{LastOffset: last})
		s.put(p)
		s.insertOpen(p)
		s.recorded = []checkpoint.LostTransaction{{ProducerID: 1, FirstOffset: 2, EndOffset: 5}}
		s.EndRecorded(10)
		if p.txn().Offset != want || (len(s.open) > 0) != (want >= 0) {
			t.Errorf("last record at %d: open at %d, want %d", last, p.txn().Offset, want)
		}
	}
}

// A replay that is short of memory trims a producer whose transaction is unresolved, because that is not open.
func TestReopenAfterTrim(t *testing.T) {
	for name, reopen := range map[string]func(*State){
		"by the next batch": func(s *State) { applyData(t, s, 3, 3) },
		"by a snapshot":     func(s *State) { s.Resume(func(_, _ int64) bool { return true }) },
	} {
		s := NewState(0)
		applyData(t, s, 0, 0)
		s.ApplyMissingRange(1, 3)
		holders := []Holder{building{new(Budget), s}}
		if !surveyOf(holders, testTime.UnixMilli()).trim(s.Bytes()) {
			t.Fatal("nothing was trimmed")
		}
		reopen(s)
		if !s.IsOpenAt(1, 0) {
			t.Errorf("%s: open transactions are %v, want one from offset 0", name, s.OpenTxns())
		}
		must(t, s.checkBytes())
	}
}
