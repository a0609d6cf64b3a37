package commitlog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
)

// This file connects a Log to its txnindex.Index, which makes all decisions about transactions.

// UndecidedTxn is a transaction whose marker is lost in a corrupt range.
type UndecidedTxn = txnindex.Undecided

// ErrNotUndecided is returned by DecideTxn for a transaction that is not undecided.
var ErrNotUndecided = errors.New("the producer has no undecided transaction that starts at this offset")

// txnLog is a Log as txnindex.Log.
type txnLog Log

func (t *txnLog) Lock()               { t.mu.Lock() }
func (t *txnLog) View() txnindex.View { return (*Log)(t).txnViewLocked() }

// Unlock counts as a change, because readers take the lock to publish the results of their scans.
func (t *txnLog) Unlock() {
	t.mu.Unlock()
	(*Log)(t).MarkChanged()
}

func (l *Log) txnViewLocked() txnindex.View {
	o := l.offsets.Load()
	return txnindex.View{
		Segments:    o.segments,
		LogStart:    o.LocalStart(),
		Producers:   l.mu.producers,
		Snapshots:   &l.mu.snapshots,
		Compact:     l.config.Load().Compact,
		Partition:   l.partition,
		Logger:      l.logger,
		Failed:      l.Failed(),
		WriteFailed: l.stepError,
	}
}

// hasAbortMarker reports whether appending the set may add an entry to the transaction index.
func hasAbortMarker(set []byte) bool {
	for b, err := range record.Batches(set) {
		if err == nil && b.IsControl() && producer.ParseMarker(b).Abort {
			return true
		}
	}
	return false
}

// UndecidedTxns lists the undecided transactions by first offset. It first resolves the transactions of all segments
// with known corruption.
func (l *Log) UndecidedTxns() ([]UndecidedTxn, error) {
	o := l.offsets.Load()
	for _, s := range o.segments {
		if len(s.CorruptRanges()) == 0 {
			continue
		}
		if err := l.txns.Verify((*txnLog)(l), s); err != nil {
			return nil, fmt.Errorf("%v: %w", l.partition, err)
		}
	}
	return l.txns.UndecidedIn(o.LogStart, o.End), nil
}

// UndecidedKnown returns the number of undecided transactions that have been found so far. It reads nothing.
func (l *Log) UndecidedKnown() int {
	o := l.offsets.Load()
	return len(l.txns.UndecidedIn(o.LogStart, o.End))
}

// DecideTxn commits or aborts an undecided transaction at an operator's request. The decision is on disk when
// DecideTxn returns nil.
func (l *Log) DecideTxn(producerID, firstOffset int64, commit bool) error {
	if err := l.prepare(); err != nil {
		return err
	}
	list, err := l.UndecidedTxns()
	if err != nil {
		return err
	}
	i := slices.IndexFunc(list, func(u UndecidedTxn) bool {
		return u.ProducerID == producerID && u.FirstOffset == firstOffset
	})
	if i < 0 {
		return fmt.Errorf("%v: %w: producer %d, offset %d", l.partition, ErrNotUndecided, producerID, firstOffset)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usableLocked(); err != nil {
		return err
	}
	defer l.MarkChanged()
	return l.txns.Decide(l.txnViewLocked(), list[i], commit)
}

// TxnMemory estimates the bytes that describe the log's transactions. It takes no lock.
func (l *Log) TxnMemory() int64 { return l.txns.Memory(l.offsets.Load().segments) }
