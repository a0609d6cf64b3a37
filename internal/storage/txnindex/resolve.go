package txnindex

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// An Input is everything that is known about the transactions of one segment. Every field is optional: an omitted
// source of information proves nothing.
type Input struct {
	Base, End int64 // offsets of the segment; End is the next base offset, or math.MaxInt64

	// Aborts has an entry for each readable ABORT marker that ends a known transaction, in offset order.
	Aborts []segment.AbortedTxn

	// Stored are the entries of the segment's .txnindex file.
	Stored []StoredEntry

	// IndexComplete is true if the file exists, is well-formed and was completely written before the last shutdown.
	// Only then does a missing entry show that a transaction was committed.
	IndexComplete bool

	// Open are the transactions that have not visibly ended by the end of the segment, including unresolved ones.
	Open []segment.OpenTxn

	// Unresolved are the transactions whose marker may be in a corrupt range of the segment.
	Unresolved []Unresolved

	// Recorded is the content of gregor-transactions.
	Recorded Recorded
}

// A StoredEntry is an entry of a .txnindex file, with what the batches show about it.
type StoredEntry struct {
	segment.AbortedTxn

	// Disproved is true if readable batches contradict the entry's marker or its first offset.
	Disproved bool

	// MarkerUnreadable is true if the entry's last offset is in a corrupt range or in a gap.
	MarkerUnreadable bool

	// OtherBatch is true if the batch at the last offset was reconstructed from its corrupt bytes and is not an ABORT
	// marker of the entry's producer.
	OtherBatch bool

	// Previous is the producer's last marker between the entry's first and last offset. A correct entry has none.
	Previous *Marker
}

// An Unresolved is a transaction whose marker may be lost, with what the rest of the log shows about it.
type Unresolved struct {
	producer.UnresolvedTxn

	OpenAtLogEnd bool // the producer state at the log end has it open
	IndexedLater bool // the index of a later segment lists it as aborted

	// AbortNotIndexed is true if the producer's next marker is an ABORT that the index of its own segment lacks. That
	// index then cannot show which transaction the marker ended.
	AbortNotIndexed bool

	// MarkerCompacted is true if compaction, and not corruption, may have removed the marker before the records.
	MarkerCompacted bool
}

// A Result is the decision about the transactions of one segment.
type Result struct {
	Aborted []segment.AbortedTxn // the correct content of the .txnindex file
	Open    []segment.OpenTxn    // transactions that end in a later segment, or not yet
	Ended   []segment.OpenTxn    // transactions that end in a corrupt range of the segment

	Recorded  Recorded    // the correct content of gregor-transactions
	Undecided []Undecided // the undecided transactions that Input.Recorded did not list as such
}

// Resolve decides which transactions of a segment are aborted, undecided or still open. All others are committed.
// It performs no I/O and does not modify its input.
func Resolve(in Input) Result {
	valid := validEntries(in.Stored, in.Base)
	r := Result{Aborted: mergeEntries(in.Aborts, valid), Open: slices.Clone(in.Open), Recorded: in.Recorded}
	complete := in.absenceShowsCommit(valid)
	for _, t := range in.Unresolved {
		e := sources{
			batches:       t.Outcome,
			open:          t.OpenAtLogEnd,
			compacted:     t.MarkerCompacted,
			indexed:       t.IndexedLater || slices.ContainsFunc(r.Aborted, t.abortedBy),
			indexComplete: complete && !t.AbortNotIndexed && !t.BytesMissing,
		}
		e.record, e.recorded = t.FindIn(in.Recorded.list)
		d := e.decide()
		abortedInLaterSegment := d == aborted && e.indexed && t.MarkerOffset >= in.End
		if d == open || abortedInLaterSegment {
			continue // it stays in r.Open, so that readers follow it into the later segments
		}
		r.Open = slices.DeleteFunc(r.Open, func(o segment.OpenTxn) bool { return o == t.AsOpen() })
		r.Ended = append(r.Ended, t.AsOpen())
		u := Undecided{ProducerID: t.ProducerID, FirstOffset: t.First.Offset, EndOffset: t.LostEnd}
		r.record(u, d, e)
		if invariant.Enabled() {
			invariant.Assert(r.checkWithheld(u, d, e))
		}
	}
	if invariant.Enabled() {
		invariant.Assert(r.checkKeepsAborts(in.Aborts))
	}
	return r
}

// absenceShowsCommit reports whether a transaction that the index does not list was committed. valid are the stored
// entries that the batches do not contradict.
func (in *Input) absenceShowsCommit(valid []StoredEntry) bool {
	switch {
	case !in.IndexComplete:
		return false
	case in.Recorded.corrupt: // the transaction may have been recorded, and the index rebuilt without it
		return false
	case len(valid) != len(in.Stored): // a wrong entry may be what is left of the transaction's own
		return false
	}
	return listsAll(valid, in.Aborts) // an index that lacks one abort may lack others
}

// checkWithheld checks that readers cannot take an aborted or undecided transaction for committed. They do that with
// every transaction that neither an index nor gregor-transactions lists.
func (r *Result) checkWithheld(u Undecided, d decision, e sources) error {
	if d == committed || e.indexed {
		return nil
	}
	want := checkpoint.Undecided
	if d == aborted {
		want = checkpoint.Abort
	}
	if got, listed := r.Recorded.find(u); !listed || got != want {
		return fmt.Errorf("transaction %+v is not recorded as %v", u, want)
	}
	return nil
}

// checkKeepsAborts checks that no stored entry has displaced a readable ABORT marker.
func (r *Result) checkKeepsAborts(aborts []segment.AbortedTxn) error {
	for _, a := range aborts {
		if _, found := searchMarker(r.Aborted, a.LastOffset); !found {
			return fmt.Errorf("resolved index has no entry for the aborted transaction %+v", a)
		}
	}
	return nil
}

// abortedBy reports whether an index entry covers the transaction.
func (t Unresolved) abortedBy(a segment.AbortedTxn) bool {
	return a.ProducerID == t.ProducerID && a.FirstOffset <= t.First.Offset && a.LastOffset >= t.LostFirst
}

// sources holds what each source of information shows about one unresolved transaction.
type sources struct {
	batches       producer.Outcome // according to the batches and snapshots after the corrupt range
	open          bool             // the producer state at the log end has it open
	indexed       bool             // an index lists it as aborted
	indexComplete bool             // an index would list it if it had been aborted
	compacted     bool             // compaction may have removed its marker
	recorded      bool             // gregor-transactions lists it, with the outcome in record
	record        checkpoint.TransactionOutcome
}

// A decision is what read_committed readers are told about a transaction.
type decision int8

const (
	open decision = iota
	committed
	aborted
	undecided
)

// decide ranks the sources: the log itself comes first, then a recorded outcome, and last the absence of an index
// entry. Absence does not count for a recorded transaction, because the index may have been rebuilt since.
func (e sources) decide() decision {
	// The batches after a recorded transaction belong to another one, so they do not continue it.
	continued := e.batches == producer.Ongoing && !e.recorded
	awaitsMarker := e.batches == producer.Pending && e.open
	switch {
	case continued, awaitsMarker:
		return open
	case e.batches == producer.Aborted, e.indexed:
		return aborted
	case e.batches == producer.Committed:
		return committed
	case e.recorded && e.record == checkpoint.Commit:
		return committed
	case e.recorded && e.record == checkpoint.Abort:
		return aborted
	case e.recorded:
		return undecided
	case e.indexComplete, e.compacted:
		return committed
	}
	return undecided
}

// record updates r.Recorded so that it lists the transaction only if no marker or index entry shows its outcome.
func (r *Result) record(u Undecided, d decision, e sources) {
	outcome, listed := r.Recorded.find(u)
	listedAborted := listed && outcome == checkpoint.Abort
	listedUndecided := listed && outcome == checkpoint.Undecided
	shownByLog := e.indexed || e.batches == producer.Committed
	switch {
	case shownByLog:
		// A later startup derives the same outcome.
		r.Recorded = r.Recorded.without(u)
	case d == aborted && !listedAborted:
		// No index lists it, so readers learn of the abort only from this entry.
		r.Recorded = r.Recorded.with(u, checkpoint.Abort)
	case d == committed && !listed && !e.compacted:
		// Only the absence of an index entry shows the commit. After a crash, that would show nothing.
		r.Recorded = r.Recorded.with(u, checkpoint.Commit)
	case d == undecided && !listedUndecided:
		// The rebuilt index will look complete, so the transaction would count as committed without this entry.
		r.Recorded = r.Recorded.with(u, checkpoint.Undecided)
		r.Undecided = append(r.Undecided, u)
	}
}

// validEntries returns the stored entries that the batches do not contradict. An entry whose marker is unreadable
// loses the records that an earlier marker ended.
func validEntries(stored []StoredEntry, base int64) (valid []StoredEntry) {
	for _, e := range stored {
		if e.Disproved {
			continue
		}
		if m := e.Previous; m != nil && e.MarkerUnreadable {
			// If the earlier marker is an ABORT without an entry, this is its entry with a corrupt last offset.
			hasEntry := slices.ContainsFunc(stored, func(o StoredEntry) bool { return o.LastOffset == m.Offset })
			belongsToPrevious := m.Abort && m.Offset >= base && !hasEntry
			if belongsToPrevious {
				continue
			}
			if hasRecords := e.trim(); !hasRecords {
				continue
			}
		}
		valid = append(valid, e)
	}
	return valid
}

// trim moves the first offset past the previous marker, and reports whether any record is left.
func (e *StoredEntry) trim() bool {
	if e.Previous == nil {
		return true
	}
	e.FirstOffset = e.Previous.NextRecord
	e.Previous = nil
	return e.FirstOffset >= 0
}

// mergeEntries combines the entries derived from markers with the stored ones. A stored entry is kept if no entry was
// derived for its marker, or if it starts earlier than the derived one and spans no other marker: corruption or a
// deleted segment can hide the start of a transaction from a scan.
func mergeEntries(aborts []segment.AbortedTxn, stored []StoredEntry) []segment.AbortedTxn {
	list := slices.Clone(aborts)
	for _, e := range stored {
		i, derived := searchMarker(aborts, e.LastOffset)
		switch {
		case e.OtherBatch: // its marker never existed
		case !derived && e.trim():
			list = append(list, e.AbortedTxn)
		case derived && e.Previous == nil && e.startsBefore(aborts[i]):
			list[i] = e.AbortedTxn
		}
	}
	slices.SortFunc(list, byMarker)
	return list
}

// startsBefore reports whether e describes the same marker as a, with an earlier first offset.
func (e *StoredEntry) startsBefore(a segment.AbortedTxn) bool {
	return e.ProducerID == a.ProducerID && e.FirstOffset < a.FirstOffset
}

// listsAll reports whether there is a stored entry for each of the aborts.
func listsAll(stored []StoredEntry, aborts []segment.AbortedTxn) bool {
	type marker struct{ producerID, offset int64 }
	listed := make(map[marker]bool, len(stored))
	for _, e := range stored {
		listed[marker{e.ProducerID, e.LastOffset}] = true
	}
	for _, a := range aborts {
		if !listed[marker{a.ProducerID, a.LastOffset}] {
			return false
		}
	}
	return true
}

func byMarker(a, b segment.AbortedTxn) int { return cmp.Compare(a.LastOffset, b.LastOffset) }

// searchMarker finds the entry for the marker at offset in a list that is sorted by marker offset.
func searchMarker(list []segment.AbortedTxn, offset int64) (int, bool) {
	return slices.BinarySearchFunc(list, segment.AbortedTxn{LastOffset: offset}, byMarker)
}
