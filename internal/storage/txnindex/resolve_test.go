package txnindex

import (
	"slices"
	"testing"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// The ranking of the evidence about one transaction.
func TestDecide(t *testing.T) {
	const unknown, commit, abort = checkpoint.Undecided, checkpoint.Commit, checkpoint.Abort
	f := func(w sources, want decision) {
		t.Helper()
		if got := w.decide(); got != want {
			t.Errorf("%+v: got %d, want %d", w, got, want)
		}
	}
	f(sources{batches: producer.Ongoing}, open)
	f(sources{batches: producer.Ongoing, recorded: true, record: unknown}, undecided)
	f(sources{batches: producer.Pending, open: true, indexComplete: true}, open)
	f(sources{batches: producer.Ended, open: true}, undecided) // the open one is the producer's next transaction
	f(sources{batches: producer.Aborted, recorded: true, record: commit}, aborted)
	f(sources{batches: producer.Committed, recorded: true, record: abort}, committed)
	f(sources{indexed: true, recorded: true, record: unknown}, aborted)
	f(sources{indexComplete: true}, committed)
	f(sources{indexComplete: true, recorded: true, record: unknown}, undecided) // the index may have been rebuilt
	f(sources{indexComplete: true, recorded: true, record: abort}, aborted)
	f(sources{recorded: true, record: commit}, committed)
	f(sources{batches: producer.Ended}, undecided)
	f(sources{}, undecided)
}

func entry(first, last int64) segment.AbortedTxn {
	return segment.AbortedTxn{ProducerID: 1, FirstOffset: first, LastOffset: last}
}

func TestResolveIndexEntries(t *testing.T) {
	type list = []segment.AbortedTxn
	f := func(name string, aborts list, stored StoredEntry, want ...segment.AbortedTxn) {
		t.Helper()
		if got := Resolve(Input{Base: 10, End: 30, Aborts: aborts, Stored: []StoredEntry{stored}}).Aborted; !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", name, got, want)
		}
	}
	derived := list{entry(12, 20)}
	commit := &Marker{Offset: 11, NextRecord: 12}
	f("the same", derived, StoredEntry{AbortedTxn: entry(12, 20)}, entry(12, 20))
	f("stored starts later", derived, StoredEntry{AbortedTxn: entry(15, 20)}, entry(12, 20))
	f("stored starts earlier", derived, StoredEntry{AbortedTxn: entry(5, 20)}, entry(5, 20))
	f("stored spans a marker", derived, StoredEntry{AbortedTxn: entry(5, 20), Previous: commit}, entry(12, 20))
	f("stored is disproved", derived, StoredEntry{AbortedTxn: entry(5, 20), Disproved: true}, entry(12, 20))
	f("stored only", derived, StoredEntry{AbortedTxn: entry(2, 11)}, entry(2, 11), entry(12, 20))
	f("stored only, spans a marker", nil, StoredEntry{AbortedTxn: entry(5, 20), Previous: commit}, entry(12, 20))
	f("stored only, no record after the marker", nil, StoredEntry{AbortedTxn: entry(5, 20), Previous: &Marker{11, false, -1}})
	f("the corrupt batch is not its marker", nil, StoredEntry{AbortedTxn: entry(5, 20), MarkerUnreadable: true, OtherBatch: true})
	f("unreadable marker after a COMMIT", nil, StoredEntry{AbortedTxn: entry(5, 20), MarkerUnreadable: true, Previous: commit}, entry(12, 20))
	f("corrupt last offset", nil, StoredEntry{AbortedTxn: entry(5, 20), MarkerUnreadable: true, Previous: &Marker{11, true, 12}})
	f("ABORT in an earlier segment", nil, StoredEntry{AbortedTxn: entry(5, 20), MarkerUnreadable: true, Previous: &Marker{9, true, 12}}, entry(12, 20))
}

// A transaction of producer 1 starts at offset 12, and offset 15 is corrupt.
func TestResolveUnresolved(t *testing.T) {
	txn := Undecided{1, 12, 16}
	f := func(name string, change func(*Input, *Unresolved), want string) {
		t.Helper()
		u := Unresolved{ProducerID: 1, First: segment.Place{Offset: 12}, LostFirst: 15, LostEnd: 16}
		in := Input{Base: 10, End: 30, Open: []segment.OpenTxn{u.AsOpen()}}
		change(&in, &u)
		in.Unresolved = []Unresolved{u}
		r, got := Resolve(in), "ended"
		if len(r.Open) > 0 {
			got = "continues"
		}
		if outcome, ok := r.Recorded.find(txn); ok {
			got += " " + outcome.String()
		}
		if got != want || len(r.Open)+len(r.Ended) != 1 {
			t.Errorf("%s: got %q with %+v, want %q", name, got, r, want)
		}
	}
	recorded := func(o checkpoint.TransactionOutcome) Recorded { return Recorded{}.with(txn, o) }
	f("nothing is known", func(*Input, *Unresolved) {}, "ended UNDECIDED")
	f("open at the log end", func(_ *Input, u *Unresolved) { u.OpenAtLogEnd = true }, "continues")
	f("complete index", func(in *Input, _ *Unresolved) { in.IndexComplete = true }, "ended COMMIT")
	f("the index lacks another abort", func(in *Input, _ *Unresolved) {
		in.IndexComplete, in.Aborts = true, []segment.AbortedTxn{{ProducerID: 2, LastOffset: 11}}
	}, "ended UNDECIDED")
	f("the index had a wrong entry", func(in *Input, _ *Unresolved) {
		in.IndexComplete, in.Stored = true, []StoredEntry{{Disproved: true}}
	}, "ended UNDECIDED")
	f("gregor-transactions is corrupt", func(in *Input, _ *Unresolved) { in.IndexComplete, in.Recorded.corrupt = true, true }, "ended UNDECIDED")
	f("the bytes are missing", func(in *Input, u *Unresolved) { in.IndexComplete, u.BytesMissing = true, true }, "ended UNDECIDED")
	f("a later ABORT is not indexed", func(in *Input, u *Unresolved) { in.IndexComplete, u.AbortNotIndexed = true, true }, "ended UNDECIDED")
	f("compacted marker", func(_ *Input, u *Unresolved) { u.MarkerCompacted = true }, "ended")
	f("indexed", func(in *Input, _ *Unresolved) {
		in.Stored, in.Recorded = []StoredEntry{{AbortedTxn: entry(12, 15)}}, recorded(checkpoint.Undecided)
	}, "ended")
	f("indexed later", func(_ *Input, u *Unresolved) { u.Outcome, u.MarkerOffset, u.IndexedLater = producer.Aborted, 30, true }, "continues")
	f("aborted later, not indexed", func(_ *Input, u *Unresolved) { u.Outcome, u.MarkerOffset = producer.Aborted, 30 }, "ended ABORT")
	f("a COMMIT overrules the operator", func(in *Input, u *Unresolved) {
		in.Recorded, u.Outcome = recorded(checkpoint.Abort), producer.Committed
	}, "ended")
	f("decided by the operator", func(in *Input, _ *Unresolved) { in.IndexComplete, in.Recorded = true, recorded(checkpoint.Abort) }, "ended ABORT")
}
