package txnindex

import (
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/vfs"
)

// An Undecided is a transaction whose marker is lost, so that it is unknown whether it was committed. A read_committed
// read of its records fails with an error that matches segment.ErrCorrupt. Records of other producers in
// [FirstOffset, EndOffset) are served.
type Undecided struct {
	ProducerID  int64
	FirstOffset int64
	EndOffset   int64 // end of the corrupt range that may hold the marker
}

func undecidedOf(t checkpoint.LostTransaction) Undecided {
	return Undecided{t.ProducerID, t.FirstOffset, t.EndOffset}
}

// asAborted returns the entry that readers get if the transaction counts as aborted.
func (u Undecided) asAborted() segment.AbortedTxn {
	return segment.AbortedTxn{
		ProducerID:       u.ProducerID,
		FirstOffset:      u.FirstOffset,
		LastOffset:       u.EndOffset - 1,
		LastStableOffset: u.FirstOffset, // the true one is unknown, and a higher one could end Kafka's search too early
	}
}

// endsIn reports whether the marker is assumed to be in one of the corrupt ranges.
func (u Undecided) endsIn(ranges []segment.Damage) bool {
	return slices.ContainsFunc(ranges, func(d segment.Damage) bool {
		return d.First < u.EndOffset && u.EndOffset <= d.End
	})
}

// is reports whether an entry of gregor-transactions describes the same transaction.
func (u Undecided) is(t checkpoint.LostTransaction) bool {
	return t.ProducerID == u.ProducerID && t.FirstOffset == u.FirstOffset
}

// Recorded is the content of gregor-transactions: the transactions whose marker is lost, and their outcomes. The file
// preserves them after the index was rebuilt or the corrupt bytes are gone. A Recorded is immutable, and the zero value
// is an empty list.
type Recorded struct {
	list    []checkpoint.LostTransaction
	corrupt bool // the file could not be parsed, so transactions may be missing from list
}

// ReadRecorded reads gregor-transactions in a partition directory. A missing file is an empty list. If the error
// matches checkpoint.ErrCorrupt, the result is still usable.
func ReadRecorded(fsys vfs.FS, dir string) (Recorded, error) {
	list, err := checkpoint.ReadTransactions(fsys, filepath.Join(dir, checkpoint.TransactionsFile))
	return Recorded{list: list, corrupt: !checkpoint.HasAllEntries(err)}, err
}

// IsEmpty reports whether there is nothing to store in gregor-transactions.
func (r Recorded) IsEmpty() bool { return len(r.list) == 0 && !r.corrupt }

// List returns the entries. The caller must not modify them.
func (r Recorded) List() []checkpoint.LostTransaction { return r.list }

// find returns the outcome of u if it is listed with the same or a later end.
func (r Recorded) find(u Undecided) (checkpoint.TransactionOutcome, bool) {
	if i := slices.IndexFunc(r.list, u.is); i >= 0 && r.list[i].EndOffset >= u.EndOffset {
		return r.list[i].Outcome, true
	}
	return 0, false
}

// covering returns the outcome of the listed transaction that contains a producer's record at offset.
func (r Recorded) covering(producerID, offset int64) (checkpoint.TransactionOutcome, bool) {
	for _, t := range r.list {
		if t.ProducerID == producerID && t.FirstOffset <= offset && offset < t.EndOffset {
			return t.Outcome, true
		}
	}
	return 0, false
}

// with returns a copy in which u has the given outcome.
func (r Recorded) with(u Undecided, o checkpoint.TransactionOutcome) Recorded {
	t := checkpoint.LostTransaction{
		ProducerID:  u.ProducerID,
		FirstOffset: u.FirstOffset,
		EndOffset:   u.EndOffset,
		Outcome:     o,
	}
	return Recorded{list: append(slices.Clip(r.without(u).list), t)}
}

// WithAbort returns a copy in which u is aborted, unless u is already listed.
func (r Recorded) WithAbort(u Undecided) (_ Recorded, added bool) {
	if _, listed := r.find(u); listed {
		return r, false
	}
	return r.with(u, checkpoint.Abort), true
}

// without returns a copy that does not list u.
func (r Recorded) without(u Undecided) Recorded {
	if !slices.ContainsFunc(r.list, u.is) {
		return r
	}
	return Recorded{list: slices.DeleteFunc(slices.Clone(r.list), u.is)}
}

// truncated returns the list for a log that ends at end. A transaction whose corrupt range is cut short stays listed
// with the new end, unless it is open again.
func (r Recorded) truncated(end int64, isOpen func(producerID, first int64) bool) Recorded {
	next := Recorded{corrupt: r.corrupt}
	for _, t := range r.list {
		untouched := t.EndOffset <= end
		cutShort := !untouched && t.FirstOffset < end
		if untouched || cutShort && !isOpen(t.ProducerID, t.FirstOffset) {
			t.EndOffset = min(t.EndOffset, end)
			next.list = append(next.list, t)
		}
	}
	return next
}

// between appends the recorded aborts with records in [start, end) to aborted, and lists the undecided transactions.
func (r Recorded) between(start, end int64, aborted []segment.AbortedTxn) ([]segment.AbortedTxn, []Undecided) {
	var list []Undecided
	for _, t := range r.list {
		switch {
		case t.EndOffset <= start || t.FirstOffset >= end:
		case t.Outcome == checkpoint.Abort:
			aborted = append(aborted, undecidedOf(t).asAborted())
		case t.Outcome == checkpoint.Undecided:
			list = append(list, undecidedOf(t))
		}
	}
	return aborted, list
}

// AbortsEndingIn returns the aborted transactions whose lost marker counts as being in [start, end), in the order of a
// transaction index.
func (r Recorded) AbortsEndingIn(start, end int64) (list []segment.AbortedTxn) {
	for _, t := range r.list {
		if t.Outcome == checkpoint.Abort && start < t.EndOffset && t.EndOffset <= end {
			list = append(list, undecidedOf(t).asAborted())
		}
	}
	slices.SortStableFunc(list, byMarker)
	return list
}

// withoutDisproved drops the entries that the batches contradict: the marker is readable again after a repair, or no
// such transaction starts at the first offset because the file belongs to another log.
func (r Recorded) withoutDisproved(segments []*segment.Segment) (Recorded, error) {
	next := r
	for _, t := range r.list {
		m, err := lastMarker(segments, t.ProducerID, t.FirstOffset, t.EndOffset)
		if err != nil {
			return r, err
		}
		begins, err := mayBeginIn(segments)(t.ProducerID, t.FirstOffset)
		if segment.IgnoreCorrupt(err) != nil {
			return r, err
		}
		markerReadable := m != nil
		neverBegan := err == nil && !begins // corrupt batches contradict nothing
		if markerReadable || neverBegan {
			next = next.without(undecidedOf(t))
		}
	}
	return next, nil
}
