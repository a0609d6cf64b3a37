package compaction

import (
	"cmp"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// transactions tracks the state of transactions while batches are read in offset order (Kafka's
// CleanedTransactionMetadata). It learns of aborted transactions in advance, from the transaction indexes.
type transactions struct {
	coming []segment.AbortedTxn // aborted transactions not reached yet, by first offset
	known  map[txnID]bool       // every transaction that was ever added to coming
	// aborted holds the aborted transactions that span the current offset, by producer ID.
	aborted map[int64]*abortedTxn
	// committed holds the producers that have records in an ongoing transaction that will commit.
	committed map[int64]bool
	// undecided holds the transactions whose marker was lost to corruption. Their records are kept and do not supersede
	// other records.
	undecided []commitlog.UndecidedTxn
	// unseenRecords is set once the log may hold records that were not tracked. All later markers are then kept.
	unseenRecords bool
}

type txnID struct{ producer, first int64 }

type abortedTxn struct {
	segment.AbortedTxn
	seen bool // a batch of the transaction was read, possibly an empty one
}

func newTransactions() *transactions {
	return &transactions{known: map[txnID]bool{}, aborted: map[int64]*abortedTxn{}, committed: map[int64]bool{}}
}

// clone returns a deep copy, so that the caller can roll back.
func (t *transactions) clone() *transactions {
	c := &transactions{
		coming:        slices.Clone(t.coming),
		known:         maps.Clone(t.known),
		aborted:       make(map[int64]*abortedTxn),
		committed:     maps.Clone(t.committed),
		undecided:     t.undecided, // replaced, but never modified
		unseenRecords: t.unseenRecords,
	}
	for id, a := range t.aborted {
		copied := *a
		c.aborted[id] = &copied
	}
	return c
}

// add registers aborted transactions and ignores those that are already registered.
func (t *transactions) add(list []segment.AbortedTxn) {
	for _, a := range list {
		// A transaction that spans several segments is listed for each of them.
		if id := (txnID{a.ProducerID, a.FirstOffset}); !t.known[id] {
			t.known[id] = true
			t.coming = append(t.coming, a)
		}
	}
	slices.SortFunc(t.coming, func(a, b segment.AbortedTxn) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
}

// begin activates the aborted transactions whose first offset is at most upTo.
func (t *transactions) begin(upTo int64) {
	for len(t.coming) > 0 && t.coming[0].FirstOffset <= upTo {
		a := t.coming[0]
		t.coming = t.coming[1:]
		if t.ongoing(a.ProducerID, a.FirstOffset) == nil {
			t.aborted[a.ProducerID] = &abortedTxn{AbortedTxn: a}
		}
	}
}

// ongoing returns the producer's aborted transaction that contains offset, or nil. A transaction ends at its last
// offset even if its marker is corrupt and was never read.
func (t *transactions) ongoing(producer, offset int64) *abortedTxn {
	a := t.aborted[producer]
	if a != nil && offset > a.LastOffset {
		delete(t.aborted, producer)
		return nil
	}
	return a
}

// isUndecided reports whether a data batch belongs to an undecided transaction.
func (t *transactions) isUndecided(b record.Batch) bool {
	return b.IsTransactional() && slices.ContainsFunc(t.undecided, func(u commitlog.UndecidedTxn) bool {
		return u.ProducerID == b.ProducerID() && u.FirstOffset <= b.BaseOffset() && b.BaseOffset() < u.EndOffset
	})
}

// data tracks a data batch and reports whether its transaction was aborted.
func (t *transactions) data(b record.Batch) bool {
	if !b.IsTransactional() {
		return false
	}
	t.begin(b.LastOffset())
	if a := t.ongoing(b.ProducerID(), b.BaseOffset()); a != nil {
		a.seen = true
		return true
	}
	t.committed[b.ProducerID()] = true
	return false
}

// marker tracks a control batch. empty reports that no batch of its transaction remains, so the marker may be removed.
// aborted is the transaction index entry to write for the marker, if any.
func (t *transactions) marker(b record.Batch) (empty bool, aborted *segment.AbortedTxn) {
	t.begin(b.LastOffset())
	if b.Count() == 0 {
		return true, nil // an earlier cleaning has left only the header
	}
	kind, ok := b.ControlType()
	switch {
	case ok && kind == record.ControlAbort:
		return t.abort(b)
	case ok && kind == record.ControlCommit:
		return t.commit(b), nil
	}
	return false, nil // a control batch that is not understood is kept
}

// abort is marker for an ABORT.
func (t *transactions) abort(b record.Batch) (empty bool, aborted *segment.AbortedTxn) {
	a := t.ongoing(b.ProducerID(), b.BaseOffset())
	delete(t.aborted, b.ProducerID())
	// The index of a copied log omits emptied batches. Their marker must stay, because a Kafka replica would otherwise
	// keep the transaction open.
	hasUnindexedBatches := t.committed[b.ProducerID()]
	delete(t.committed, b.ProducerID())
	mayHaveOtherBatches := hasUnindexedBatches || t.unseenRecords
	if a != nil && (a.seen || mayHaveOtherBatches) {
		return false, &a.AbortedTxn
	}
	return !mayHaveOtherBatches, nil
}

// commit is marker for a COMMIT.
func (t *transactions) commit(b record.Batch) (empty bool) {
	hasBatches := t.committed[b.ProducerID()]
	delete(t.committed, b.ProducerID())
	return !hasBatches && !t.unseenRecords
}
