package replica

import (
	"cmp"
	"context"
	"iter"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// txnOutcomes finds out how the transactions in a copy of a log have ended. It reads nothing until it is asked.
type txnOutcomes struct {
	copy   iter.Seq2[record.Batch, error]
	served *servedLog

	markers    map[int64][]txnOutcome // by producer ID, sorted by offset; nil until the copy has been read
	incomplete bool                   // not all markers of the copy could be read
}

type txnOutcome struct {
	offset  int64
	aborted bool
}

func isAbort(marker record.Batch) bool {
	kind, ok := marker.ControlType()
	return ok && kind == record.ControlAbort
}

// aborted reports whether the next marker after a transactional batch of the copy aborts it. If the copy ends before that
// marker, the served log is searched for it.
func (o *txnOutcomes) aborted(ctx context.Context, b record.Batch) bool {
	if o.markers == nil {
		o.readCopy()
	}
	if o.incomplete {
		return false
	}
	list := o.markers[b.ProducerID()]
	i, _ := slices.BinarySearchFunc(list, b.LastOffset(), func(t txnOutcome, offset int64) int { return cmp.Compare(t.offset, offset) })
	if i == len(list) {
		list = append(list, txnOutcome{math.MaxInt64, o.abortedInServed(ctx, b)})
		o.markers[b.ProducerID()] = list
	}
	return list[i].aborted
}

func (o *txnOutcomes) readCopy() {
	o.markers = map[int64][]txnOutcome{}
	count := 0
	for b, err := range o.copy {
		if err != nil || count == missingMax {
			o.incomplete = true
			return
		}
		if b.IsControl() {
			o.markers[b.ProducerID()] = append(o.markers[b.ProducerID()], txnOutcome{b.BaseOffset(), isAbort(b)})
			count++
		}
	}
	for _, list := range o.markers {
		slices.SortFunc(list, func(a, b txnOutcome) int { return cmp.Compare(a.offset, b.offset) })
	}
}

func (o *txnOutcomes) abortedInServed(ctx context.Context, b record.Batch) bool {
	for at := b.NextOffset(); at < o.served.end && ctx.Err() == nil; {
		next, err := o.served.read(at)
		if err != nil || next == nil {
			return false
		}
		if next.IsControl() && next.ProducerID() == b.ProducerID() {
			return isAbort(next)
		}
		at = next.NextOffset()
	}
	return false
}
