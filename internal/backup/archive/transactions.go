package archive

import (
	"cmp"
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// A Fragment is the part of a transaction that is in one partition.
type Fragment struct {
	ProducerID int64
	Epoch      int16 // of its records
	First      int64 // the first offset of its records
	Last       int64 // the last offset of its records
	Timestamp  int64 // of its last batch of records

	Marker          int64 // the offset of its marker, or -1 if it is open
	MarkerTimestamp int64
	Committed       bool

	// Unique is set if the marker has a higher epoch than the records. The producer then uses each epoch for one
	// transaction (KIP-890), so the epoch identifies the transaction in all partitions.
	Unique bool
}

// Transactions follows the transactions in the batches of one partition. The zero value is ready for use.
type Transactions struct {
	open             map[int64]Fragment // by producer ID
	coordinatorEpoch map[int64]int32    // of each producer's last marker
}

// Add applies the next batch. If that is the marker of a transaction with records, it returns the transaction.
func (t *Transactions) Add(b record.Batch) (_ Fragment, ended bool) {
	if !b.IsTransactional() {
		return Fragment{}, false
	}
	if t.open == nil {
		t.open, t.coordinatorEpoch = map[int64]Fragment{}, map[int64]int32{}
	}
	f, isOpen := t.open[b.ProducerID()]
	if !b.IsControl() {
		if !isOpen {
			f = Fragment{ProducerID: b.ProducerID(), First: b.BaseOffset(), Marker: -1}
		}
		f.Epoch, f.Last, f.Timestamp = b.ProducerEpoch(), b.LastOffset(), b.MaxTimestamp()
		t.open[f.ProducerID] = f
		return Fragment{}, false
	}
	kind, known := b.ControlType()
	if known && kind != record.ControlCommit && kind != record.ControlAbort {
		return Fragment{}, false
	}
	for r, err := range b.Records() {
		if err == nil {
			t.coordinatorEpoch[b.ProducerID()], _ = record.ParseEndTxn(r.Value)
		}
	}
	delete(t.open, b.ProducerID())
	f.Marker, f.MarkerTimestamp, f.Committed = b.BaseOffset(), b.MaxTimestamp(), known && kind == record.ControlCommit
	f.Unique = b.ProducerEpoch() > f.Epoch
	return f, isOpen
}

// Open returns the transactions that have no marker yet, in the order of the log.
func (t *Transactions) Open() []Fragment {
	return slices.SortedFunc(maps.Values(t.open), func(a, b Fragment) int { return cmp.Compare(a.First, b.First) })
}

// AbortMarkers returns a marker for each open transaction, with consecutive offsets from offset on. A restore appends
// them after the last batch, because no coordinator would ever end these transactions. The caller sets the leader epoch.
func (t *Transactions) AbortMarkers(offset, nowMs int64) (markers []record.EndTxn) {
	for i, f := range t.Open() {
		markers = append(markers, record.EndTxn{
			Type: record.ControlAbort, ProducerID: f.ProducerID, ProducerEpoch: f.Epoch, CoordinatorEpoch: t.coordinatorEpoch[f.ProducerID],
			Timestamp: nowMs, BaseOffset: offset + int64(i),
		})
	}
	return markers
}

// A Timed is a fragment with an interval, in any unit of time, in which the coordinator has decided its transaction.
// The intervals of the fragments of one transaction overlap.
type Timed struct {
	Fragment
	Earliest, Latest int64
}

// A Tail is the end of a partition's log.
type Tail struct {
	End       int64   // the offset before which a restore ends
	Fragments []Timed // committed ones in the order of their markers, followed by open ones

	truncated bool // earlier fragments were dropped
}

// Excludes reports whether a restore aborts or lacks the fragment.
func (t *Tail) Excludes(f *Timed) bool { return f.Marker < 0 || f.Marker >= t.End }

// A limit is the earliest excluded transaction of a producer in one tail.
type limit struct {
	tail     *Tail
	epoch    int16
	earliest int64
}

func (l limit) compare(other limit) int {
	return cmp.Or(cmp.Compare(l.epoch, other.epoch), cmp.Compare(l.earliest, other.earliest))
}

// allows reports whether f is known to belong to an earlier transaction.
func (l limit) allows(f *Timed) bool {
	return f.Epoch < l.epoch || f.Epoch == l.epoch && !f.Unique && f.Latest < l.earliest
}

// Align lowers the ends of the tails until no transaction can be committed in one of them and excluded from another.
// A producer's transactions follow each other, so a commit marker may stay only if its transaction is known to precede
// all of that producer's transactions that the other tails exclude.
func Align(tails []*Tail) {
	for moved := true; moved; {
		moved = false
		limits := limitsOf(tails)
		for _, t := range tails {
			for i := range t.Fragments {
				f := &t.Fragments[i]
				if !t.Excludes(f) && slices.ContainsFunc(limits[f.ProducerID], func(l limit) bool { return l.tail != t && !l.allows(f) }) {
					t.End, moved = f.Marker, true
				}
			}
		}
	}
}

// limitsOf returns the two lowest limits of each producer that are from different tails.
func limitsOf(tails []*Tail) map[int64][]limit {
	limits := map[int64][]limit{}
	for _, t := range tails {
		own := map[int64]limit{}
		for i := range t.Fragments {
			f := &t.Fragments[i]
			if !t.Excludes(f) {
				continue
			}
			next := limit{t, f.Epoch, f.Earliest}
			old, found := own[f.ProducerID]
			if !found || next.compare(old) < 0 {
				own[f.ProducerID] = next
			}
		}
		for id, l := range own {
			list := append(limits[id], l)
			slices.SortFunc(list, limit.compare)
			limits[id] = list[:min(len(list), 2)]
		}
	}
	return limits
}
