package producer

import (
	"iter"
	"math"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// An UnresolvedTxn is a transaction that was open before a corrupt range that may hold its marker. A replay collects
// what the later batches show about it, and txnindex.Resolve decides its outcome.
type UnresolvedTxn struct {
	ProducerID   int64
	epoch        int16
	First        segment.Place
	lastSequence int32 // of its last batch if that directly precedes the corruption, or -1

	LostFirst, LostEnd int64 // offsets of the first corrupt range after that batch
	lostOffsets        int64 // total over all corrupt ranges since

	// mayBeNext is true if the producer's next transaction may have started in or after the corrupt range, so that the
	// next marker may belong to that one.
	mayBeNext bool

	// BytesMissing is true if the bytes of the range are gone, so that its transaction index may be gone too.
	BytesMissing bool

	// Recorded is true if gregor-transactions lists the transaction. Later batches then belong to another one.
	Recorded bool

	Outcome      Outcome
	MarkerOffset int64 // of the producer's next marker
	MarkerAborts bool  // that marker is an ABORT
}

// IsPending reports whether the batches so far show nothing about the transaction.
func (d UnresolvedTxn) IsPending() bool { return d.Outcome == Pending }

// AsOpen returns the transaction as it was before the corrupt range.
func (d UnresolvedTxn) AsOpen() segment.OpenTxn {
	return segment.OpenTxn{ProducerID: d.ProducerID, FirstOffset: d.First.Offset}
}

// An Outcome is what the batches after a corrupt range show about an unresolved transaction.
type Outcome int8

const (
	Pending   Outcome = iota // nothing so far
	Ongoing                  // it continued after the corrupt range
	Committed                // its COMMIT marker was found
	Aborted                  // its ABORT marker was found
	Ended                    // it ended, but the outcome is unknown
)

// afterData returns what the producer's next data batch shows:
//
//	not transactional, or of a higher epoch   Ended: the producer had to end the transaction first
//	of an older epoch                         Pending: a late batch shows nothing
//	the sequence gap equals the lost offsets  Ongoing: all lost offsets were records of this producer
//	otherwise                                 Pending: without KIP-890 part 2, the next transaction has
//	                                          the same epoch, so the batch may belong to either
func (d *UnresolvedTxn) afterData(epoch int16, transactional bool, firstSequence int32) Outcome {
	switch {
	case !transactional || epoch > d.epoch:
		return Ended
	case epoch < d.epoch || d.Recorded:
		return Pending
	case d.lastSequence >= 0 && sequencesBetween(d.lastSequence, firstSequence) == d.lostOffsets:
		return Ongoing
	}
	return Pending
}

// afterMarker returns what the producer's next marker shows. If no other transaction can have started, the marker is
// this one's. Otherwise only a COMMIT whose epoch is one above that of the records is conclusive: each transaction then
// has its own epoch (KIP-890 part 2), so there was no other marker.
func (d *UnresolvedTxn) afterMarker(epoch int16, abort bool) Outcome {
	isConclusive := !abort && epoch == d.epoch+1
	switch {
	case d.mayBeNext && !isConclusive:
		return Ended
	case abort:
		return Aborted
	}
	return Committed
}

// sequencesBetween returns how many sequence numbers lie strictly between two, allowing for wraparound.
func sequencesBetween(last, first int32) int64 {
	n := int64(first) - int64(last) - 1
	if n < 0 {
		n += math.MaxInt32 + 1
	}
	return n
}

// A corruption is a corrupt range, reduced to what matters for transactions.
type corruption struct {
	first, end   int64
	bytesMissing bool
	segment.Remains
}

// missingRange describes offsets of which no bytes are left.
func missingRange(first, end int64) corruption {
	remains := segment.Remains{Marker: true, MayHaveRecords: end-first > 1} // a marker takes one offset
	return corruption{first: first, end: end, bytesMissing: true, Remains: remains}
}

// applyCorruption applies a corrupt range. indexed are the transaction index entries whose markers were in it. Open
// transactions that may have ended in the range become unresolved and no longer count as open.
func (s *State) applyCorruption(d corruption, indexed []segment.AbortedTxn) {
	s.End = max(s.End, d.end)
	for _, a := range indexed {
		s.applyIndexedAbort(a, d)
	}
	wasIndexedMarker := len(indexed) > 0 && !d.MayHaveRecords // the range had room for nothing else
	if !d.Marker || wasIndexedMarker {
		return
	}
	for i := range s.unresolved {
		if t := &s.unresolved[i]; t.Outcome == Pending {
			t.lostOffsets += d.end - d.first
			t.mayBeNext = true
		}
	}
	for len(s.open) > 0 {
		s.addUnresolved(s.open[0], d, Pending)
	}
}

// addUnresolved turns the open transaction of p into an unresolved one.
func (s *State) addUnresolved(p *entry, d corruption, o Outcome) {
	t := UnresolvedTxn{
		ProducerID:   p.id,
		epoch:        p.epoch,
		First:        p.txn(),
		lastSequence: p.lastSequence(),
		LostFirst:    d.first,
		LostEnd:      d.end,
		lostOffsets:  d.end - d.first,
		mayBeNext:    d.MayHaveRecords,
		BytesMissing: d.bytesMissing,
		Outcome:      o,
	}
	_, t.Recorded = t.FindIn(s.recorded)
	s.unresolved = append(s.unresolved, t)
	s.closeTxn(p)
}

// EndRecorded ends the open transactions that gregor-transactions lists with an end at or below offset. Records that
// the producer wrote after that end open its next transaction.
func (s *State) EndRecorded(offset int64) {
	for _, n := range s.recorded {
		p := s.producers[n.ProducerID]
		if p != nil && p.txn().Offset == n.FirstOffset && n.EndOffset <= offset {
			s.closeTxn(p)
			if p.lastOffset() >= n.EndOffset {
				p.more.txn = segment.Place{Offset: n.EndOffset}
				s.insertOpen(p)
			}
		}
	}
}

// applyIndexedAbort applies an index entry whose marker is in a corrupt range. A transaction of the producer that
// started before the entry's first offset must have ended too, with an unknown outcome.
func (s *State) applyIndexedAbort(a segment.AbortedTxn, d corruption) {
	for t := range s.pending(a.ProducerID) {
		t.Outcome = Aborted
		t.MarkerOffset = a.LastOffset
		if a.FirstOffset > t.First.Offset {
			t.Outcome = Ended
		}
	}
	p := s.producers[a.ProducerID]
	switch {
	case p == nil || !p.inTxn():
	case a.FirstOffset > p.txn().Offset:
		s.addUnresolved(p, d, Ended)
	default:
		s.closeTxn(p) // the index already has the entry for it
	}
}

// pending yields the pending transactions of a producer, oldest first. Each but the last is followed by records of a
// later one, or by another corrupt range.
func (s *State) pending(producerID int64) iter.Seq[*UnresolvedTxn] {
	return func(yield func(*UnresolvedTxn) bool) {
		for i := range s.unresolved {
			if d := &s.unresolved[i]; d.ProducerID == producerID && d.IsPending() && !yield(d) {
				return
			}
		}
	}
}

// applyDataToUnresolved updates the pending transactions of p with its next data batch.
func (s *State) applyDataToUnresolved(p *entry, b record.Batch) {
	for d := range s.pending(p.id) {
		d.Outcome = d.afterData(b.ProducerEpoch(), b.IsTransactional(), b.BaseSequence())
		switch d.Outcome {
		case Ongoing:
			s.reopen(p, d)
		case Pending:
			d.mayBeNext = true
			d.lastSequence = -1 // later sequences continue this batch and show nothing
		}
	}
}

// applyMarker ends the open transaction of p and updates its pending ones. If none is open, it returns the pending
// transaction that the marker is shown to end.
func (s *State) applyMarker(p *entry, abort bool, b record.Batch) (t CompletedTxn, ended bool) {
	t, ended = s.endTxn(p, abort, b.LastOffset())
	for d := range s.pending(p.id) {
		d.Outcome = d.afterMarker(b.ProducerEpoch(), abort)
		d.MarkerOffset = b.LastOffset()
		d.MarkerAborts = abort
		if !ended && d.Outcome != Ended {
			t = CompletedTxn{p.id, d.First.Offset, b.LastOffset(), abort, d.First}
			ended = true
		}
	}
	return t, ended
}

// Resume reopens the pending transactions for which isOpen returns true. The caller must know the state after the
// corrupt range, for example from a snapshot.
func (s *State) Resume(isOpen func(producerID, first int64) bool) {
	for i := range s.unresolved {
		if d := &s.unresolved[i]; d.IsPending() && !d.Recorded && isOpen(d.ProducerID, d.First.Offset) {
			p := s.producers[d.ProducerID]
			before := p.bytes()
			s.reopen(p, d)
			s.entryBytes += p.bytes() - before
		}
	}
}

// IsOpenAt reports whether a producer has an open transaction that starts exactly at first.
func (s *State) IsOpenAt(producerID, first int64) bool {
	p := s.producers[producerID]
	return p != nil && p.txn().Offset == first
}

// reopen makes d the open transaction of p again. The caller must count the growth of p.
func (s *State) reopen(p *entry, d *UnresolvedTxn) {
	d.Outcome = Ongoing
	s.closeTxn(p) // the batches after the corrupt range may have opened one, which was a part of d
	// p may have been trimmed while it had no open transaction.
	p.extend().txn = d.First
	s.insertOpen(p)
}

// Unresolved returns the transactions whose marker may be in a corrupt range that was replayed, in the order of those
// ranges. The caller must not modify the list.
func (s *State) Unresolved() []UnresolvedTxn { return s.unresolved }

// FindIn returns the outcome that the entries of gregor-transactions record for the transaction. An entry counts if it
// ends in or after the same corrupt range, because a truncation can extend the range.
func (d *UnresolvedTxn) FindIn(recorded []checkpoint.LostTransaction) (checkpoint.TransactionOutcome, bool) {
	for _, t := range recorded {
		if t.ProducerID == d.ProducerID && t.FirstOffset == d.First.Offset && t.EndOffset > d.LostFirst {
			return t.Outcome, true
		}
	}
	return 0, false
}

// ApplyMissingRange applies the loss of the offsets [first, end), of which no bytes are left.
func (s *State) ApplyMissingRange(first, end int64) { s.applyCorruption(missingRange(first, end), nil) }
