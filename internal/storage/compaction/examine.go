package compaction

import (
	"context"
	"io"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// An Outcome is the state of a record's transaction.
type Outcome string

// The outcomes. A record outside a transaction has none.
const (
	Committed Outcome = "committed"
	Aborted   Outcome = "aborted"
	Open      Outcome = "open"
	Undecided Outcome = "undecided" // its marker is corrupt or lost
)

// A Finding has the facts about one record by which a cleaning keeps or removes it.
type Finding struct {
	Exists     bool // the other fields are unset without it
	Unreadable bool // its batch has a valid checksum, but cannot be decoded
	Timestamp  int64
	ProducerID int64
	Outcome    Outcome // for a marker, the outcome that it records

	Marker, Keyless, Tombstone bool

	DeleteHorizon int64 // of its batch, in ms, or 0
	OldFormat     bool  // it is a message in format v0 or v1, which has no delete horizon

	// SupersededBy is the first other record that compaction prefers for the key, or -1. SupersededByOpen means that
	// the transaction of that record is still open.
	SupersededBy     int64
	SupersededByOpen bool

	// Searched is true if the log was searched for such a record. GaveUpAt is the offset at which the search reached its
	// limit, or -1.
	Searched bool
	GaveUpAt int64
}

// A Budget limits the search for a record's key.
type Budget struct {
	Bytes int64
	Time  time.Duration
}

// Examine reads the record at an offset of the local log. In a compacted log it also searches for a record that
// supersedes it, with the code that builds the offset map. It changes nothing, except that it quarantines corruption as
// any read does.
func (c *Cleaner) Examine(ctx context.Context, l *commitlog.Log, offset int64, budget Budget) (Finding, error) {
	r := c.newRun(ctx, l, Plan{})
	defer r.view.Release()
	r.reading.hasher = newHasher(r.random)
	x := examination{run: r, SupersededBy: -1, GaveUpAt: -1, open: map[int64]int64{}}
	for _, p := range l.ProducersInTransaction() {
		x.open[p.ProducerID] = p.TxnStartOffset
	}
	b, err := r.batchAt(offset)
	if err == nil && b != nil {
		err = x.read(b, offset)
	}
	if err == nil && r.config.Compact && x.canBeSuperseded() {
		err = x.search(budget)
	}
	return x.Finding, err
}

// canBeSuperseded reports whether a cleaning would look the record up in the offset map.
func (f *Finding) canBeSuperseded() bool {
	isReadable := f.Exists && !f.Unreadable
	isKeyedData := !f.Marker && !f.Keyless
	isDecidedByTxn := f.Outcome == Aborted || f.Outcome == Undecided
	return isReadable && isKeyedData && !isDecidedByTxn
}

// An examination is the state of one call of Examine.
type examination struct {
	*run
	Finding
	own  entry
	open map[int64]int64 // the first offsets of the open transactions, by producer ID
}

// batchAt returns the batch that spans an offset, or nil. The batch is valid until the source is used again.
func (r *run) batchAt(offset int64) (record.Batch, error) {
	for _, s := range r.view.Between(offset, offset+1) {
		from, ok, err := s.Translate(offset, 0)
		if err != nil || !ok {
			return nil, err
		}
		for r.source.open(s, from.Position); ; {
			chunk, err := r.source.next()
			if err == io.EOF {
				break
			}
			if err != nil {
				return nil, err
			}
			for b := range record.Batches(chunk) {
				if b.LastOffset() >= offset {
					return b, nil
				}
			}
		}
	}
	return nil, nil
}

// read fills in what the record's own batch and the transaction index say.
func (x *examination) read(b record.Batch, offset int64) error {
	x.findRecord(b, offset)
	if !x.Exists {
		return nil
	}
	x.ProducerID = b.ProducerID()
	x.Marker = b.IsControl()
	x.OldFormat = b.Magic() < 2
	x.Keyless = !x.Marker && x.own.keyless
	x.Tombstone = !x.Marker && !x.Keyless && x.own.tombstone // without a key, a null value deletes nothing
	if horizon, ok := b.DeleteHorizon(); ok {
		x.DeleteHorizon = horizon
	}
	if !b.IsTransactional() {
		return nil
	}
	return x.findOutcome(b, offset)
}

// findRecord looks for the record in the batch that spans its offset. An earlier cleaning may have removed it.
func (x *examination) findRecord(b record.Batch, offset int64) {
	var records record.Reader
	records.Open(b)
	defer records.Close()
	for records.Next() {
		if records.Offset == offset {
			x.Exists = true
			x.Timestamp = records.Timestamp
			x.own = x.reading.entry(&records)
			return
		}
	}
	// A cleaning copies a batch that it cannot decode, so each of its offsets counts as a record.
	if records.Err() != nil && b.BaseOffset() <= offset {
		x.Exists = true
		x.Unreadable = true
		x.Timestamp = b.MaxTimestamp()
	}
}

// findOutcome sets the outcome of a record in a transactional batch.
func (x *examination) findOutcome(b record.Batch, offset int64) error {
	aborted, undecided, err := x.view.Aborted(offset, offset+1)
	txns := newTransactions()
	txns.add(aborted)
	txns.undecided = undecided
	switch kind, _ := b.ControlType(); {
	case x.Marker && kind == record.ControlAbort:
		x.Outcome = Aborted
	case x.Marker:
		x.Outcome = Committed
	case txns.isUndecided(b):
		x.Outcome = Undecided
	case txns.data(b):
		x.Outcome = Aborted
	case x.isOpen(b):
		x.Outcome = Open
	default:
		x.Outcome = Committed
	}
	return err
}

func (x *examination) isOpen(b record.Batch) bool {
	first, ok := x.open[b.ProducerID()]
	return ok && b.IsTransactional() && first <= b.BaseOffset()
}

// search looks for a record that supersedes x.own. With a timestamp or header strategy, that may be an earlier record.
func (x *examination) search(budget Budget) error {
	deadline := time.Now().Add(budget.Time)
	start := x.own.offset + 1
	if x.reading.strategy != commitlog.CompactByOffset {
		start = x.view.LogStart
	}
	next := start
	stopped, err := x.mapRange(start, x.view.End, func() (stop bool, _ error) {
		defer x.window.reset()
		for i := range x.window.batches {
			b := &x.window.batches[i]
			x.window.each(b, &x.reading, func(entries []entry) bool {
				if k := slices.IndexFunc(entries, x.losesTo); k >= 0 {
					x.SupersededBy = entries[k].offset
					x.SupersededByOpen = x.isOpen(b.Batch)
				}
				return x.SupersededBy < 0
			})
			next = b.NextOffset()
			if x.SupersededBy >= 0 {
				return true, nil
			}
		}
		isBudgetSpent := x.result.MapBytesRead >= budget.Bytes || time.Now().After(deadline)
		return isBudgetSpent, x.ctx.Err()
	})
	x.Searched = true
	if stopped && x.SupersededBy < 0 && next < x.view.End {
		x.GaveUpAt = next
	}
	return err
}

// losesTo reports whether the offset map would keep e instead of x.own.
func (x *examination) losesTo(e entry) bool {
	switch {
	case e.keyless || e.digest != x.own.digest || e.offset < x.view.LogStart:
		return false
	case x.reading.strategy != commitlog.CompactByOffset && e.version != x.own.version:
		return e.version > x.own.version
	}
	return e.offset > x.own.offset
}
