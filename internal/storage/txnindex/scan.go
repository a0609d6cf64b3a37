package txnindex

import (
	"cmp"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// A scanner gathers the Input of Resolve. It holds a copy of the log's state at one moment, so it needs no lock, and it
// changes no file.
type scanner struct {
	segments   []*segment.Segment
	activeSize int64 // batches that were appended later are ignored
	logStart   int64
	open       []segment.OpenTxn // at the log end
	snapshots  producer.Snapshots
	compact    bool
	failed     error
	recorded   Recorded
	generation uint64

	policy ScanPolicy

	// confirmed are the ABORT markers of an intact segment whose index entries have just been verified.
	confirmed []segment.ScannedTxn
}

// newScanner copies what a scan needs. The caller must hold the append lock.
func (x *Index) newScanner(v View) *scanner {
	if invariant.Enabled() {
		invariant.Assert(v.checkOrder())
	}
	return &scanner{
		segments:   v.Segments,
		activeSize: v.Segments[len(v.Segments)-1].Size(),
		logStart:   v.LogStart,
		open:       v.Producers.OpenTxns(),
		snapshots:  v.Snapshots.Within(producer.OnlyTransactions()),
		compact:    v.Compact,
		failed:     v.Failed,
		recorded:   x.Recorded(),
		generation: x.generation.Load(),
	}
}

// isActive reports whether segments[i] was the active segment when the scanner was created.
func (sc *scanner) isActive(i int) bool { return i == len(sc.segments)-1 }

// wait paces a background scan that has read a number of bytes.
func (sc *scanner) wait(bytes int) error {
	if sc.policy.Pace == nil {
		return nil
	}
	return sc.policy.Pace(bytes)
}

// entryCheckBytes is what the pace counts for comparing one index entry with its two batches.
const entryCheckBytes = 1 << 10

// size returns how many bytes segments[i] had when the scanner was created.
func (sc *scanner) size(i int) int64 {
	if sc.isActive(i) {
		return sc.activeSize
	}
	return sc.segments[i].Size()
}

// isOpen reports whether a producer has a transaction open at the log end that starts at or before first.
func (sc *scanner) isOpen(producerID, first int64) bool {
	return includes(sc.open, producerID, first)
}

// matchesHeaders reports whether the index of segments[i] agrees with a scan of its batch headers, and no batches are
// missing at the end of the segment. Such a segment is healthy and leaves nothing to decide.
func (sc *scanner) matchesHeaders(i int, scan *segment.TxnScan) (bool, error) {
	s := sc.segments[i]
	entries, state, err := s.StoredAborted()
	if err != nil || state == segment.TxnIndexCorrupt {
		return false, err
	}
	n, _ := searchMarker(entries, scan.End) // later entries were appended after the scan
	if !slices.EqualFunc(entries[:n], scan.Aborted, entryMatches) || sc.hidesOpen(entries[:n], scan.Aborted) {
		return false, nil
	}
	if spans, err := sc.spansEarlierMarker(i, entries, scan.Aborted); spans || err != nil {
		return false, err
	}
	if sc.isActive(i) || scan.End >= endOf(sc.segments, i) {
		return true, nil
	}
	// Compaction leaves gaps too, so the one before the next segment matters only if it is a loss.
	_, lost, err := s.LostEnd()
	return !lost && !hasCorruption(s), err
}

// spansEarlierMarker reports whether an entry of segments[i] starts before a marker of its producer in an earlier
// segment. Consumers would then skip the records of that earlier transaction too. entries[k] belongs to scanned[k].
func (sc *scanner) spansEarlierMarker(i int, entries []segment.AbortedTxn, scanned []segment.ScannedTxn) (bool, error) {
	for k, a := range scanned {
		first := entries[k].FirstOffset
		hasMarkerInSegment := a.After >= 0 // entryMatches has compared the entry with that one
		if hasMarkerInSegment || first >= sc.segments[i].BaseOffset() {
			continue
		}
		if err := sc.checkLongScan(); err != nil {
			return false, err
		}
		found, err := hasControlBatch(sc.segments[:i], a.ProducerID, first, a.LastOffset)
		if found || err != nil {
			return found, err
		}
	}
	return false, nil
}

// entryMatches reports whether an index entry has the scanned marker, includes the scanned records and starts after
// the producer's previous marker.
func entryMatches(e segment.AbortedTxn, a segment.ScannedTxn) bool {
	sameMarker := e.LastOffset == a.LastOffset && e.ProducerID == a.ProducerID
	includesRecords := a.FirstOffset < 0 || e.FirstOffset <= a.FirstOffset
	return sameMarker && includesRecords && e.FirstOffset >= a.After
}

// hidesOpen reports whether the last stable offset of an entry is past the start of a transaction that was still open.
// That happens if the entry was derived while those records were corrupt. Kafka and reads from the tier end their
// search for aborted transactions at such an entry.
func (sc *scanner) hidesOpen(entries []segment.AbortedTxn, scanned []segment.ScannedTxn) bool {
	laterFirst := int64(math.MaxInt64)
	for k, e := range slices.Backward(entries) {
		if first := min(laterFirst, scanned[k].StableMax); first < e.LastStableOffset && first >= sc.logStart {
			return true
		}
		laterFirst = min(laterFirst, e.FirstOffset)
	}
	return false
}

// isIntact reports whether one pass over segments[i] finds nothing that could hide a marker. gather would then find no
// unresolved transaction, but would also look up each index entry. After an I/O error the result is false.
func (sc *scanner) isIntact(i int) bool {
	s := sc.segments[i]
	if hasCorruption(s) {
		return false
	}
	next := s.BaseOffset()
	position := int64(0)
	err := producer.Walk(s, 0, func(l segment.Located) bool {
		b := l.Batch
		follows := b.BaseOffset() == next || sc.compact && b.BaseOffset() > next
		if follows {
			next = b.NextOffset()
			position = l.Position + int64(b.Size())
		}
		return follows
	}, func(segment.Damage) error { return segment.ErrCorrupt })
	if err != nil || position != sc.size(i) {
		return false
	}
	overlapsNext := next > endOf(sc.segments, i)
	return !overlapsNext && !hasCorruption(s) // the walk may have quarantined a range
}

// gather reads every batch of segments[i], starting from the producer state at its base offset, and reads later
// segments until they have nothing more to show about its unresolved transactions.
func (sc *scanner) gather(i int) (Input, error) {
	s := sc.segments[i]
	in := Input{Base: s.BaseOffset(), End: endOf(sc.segments, i), Recorded: sc.recorded}
	logBase := sc.segments[0].BaseOffset()
	state, err := producer.Replay(&sc.snapshots, sc.segments[:i], sc.recorded.list, logBase, in.Base)
	if err != nil {
		return in, err
	}
	in.Stored, in.IndexComplete, err = sc.storedEntries(s)
	if err != nil {
		return in, err
	}

	own := ownTxns{state: state, start: len(state.Unresolved())}
	if err := sc.replaySegment(i, state, &in); err != nil {
		return in, err
	}
	own.end = len(state.Unresolved())
	slices.SortStableFunc(in.Aborts, byMarker) // a marker with a corrupt base offset is out of order

	// These are needed as of the end of the segment, so they are copied before later segments change the state.
	in.Open = append(state.OpenTxns(), own.pending()...)
	if err := sc.replayLater(i, state, own); err != nil {
		return in, err
	}
	for _, t := range own.list() {
		u, err := sc.describe(i, t)
		if err != nil {
			return in, err
		}
		in.Unresolved = append(in.Unresolved, u)
	}
	err = findPreviousMarkers(sc.segments, &in, searchUnmatched)
	return in, err
}

// ownTxns selects the transactions that the corrupt ranges of one segment have left unresolved. It has positions
// instead of copies, because later batches change the outcomes in the state.
type ownTxns struct {
	state      *producer.State
	start, end int // in state.Unresolved
}

func (o ownTxns) list() []producer.UnresolvedTxn { return o.state.Unresolved()[o.start:o.end] }

// pending returns those about which the batches have shown nothing so far.
func (o ownTxns) pending() (open []segment.OpenTxn) {
	for _, t := range o.list() {
		if t.IsPending() {
			open = append(open, t.AsOpen())
		}
	}
	return open
}

// storedEntries reads the .txnindex file of s and checks each entry against the batches. whole is false if the file is
// malformed, or if it is missing and no summary shows that the segment has no aborts.
func (sc *scanner) storedEntries(s *segment.Segment) (entries []StoredEntry, whole bool, err error) {
	stored, state, err := s.StoredAborted()
	if err != nil {
		return nil, false, err
	}
	for _, a := range stored {
		e, err := sc.checkEntry(s, a)
		if err != nil {
			return nil, false, err
		}
		entries = append(entries, e)
	}
	noAborts := state == segment.TxnIndexMissing && s.TxnsRecalled() && s.TxnIndexVerified()
	return entries, state == segment.TxnIndexValid || noAborts, nil
}

// checkEntry returns an entry in the index of s with what the batches show about it.
func (sc *scanner) checkEntry(s *segment.Segment, a segment.AbortedTxn) (e StoredEntry, err error) {
	e.AbortedTxn = a
	if sc.isConfirmed(a) {
		return e, nil
	}
	if err := sc.wait(entryCheckBytes); err != nil {
		return e, err
	}
	e.Disproved, err = s.ContradictsTxn(a, mayBeginIn(sc.segments))
	if err != nil || e.Disproved {
		return e, err
	}
	e.MarkerUnreadable, err = isUnreadable(s, a.LastOffset)
	if err != nil || !e.MarkerUnreadable {
		return e, err
	}
	// No marker confirms the last offset. If that is corrupt, the entry may span a later transaction of the producer.
	e.Previous, err = lastMarker(sc.segments, a.ProducerID, a.FirstOffset, a.LastOffset)
	return e, err
}

// isConfirmed reports whether the scan of the batch headers has found exactly the transaction of an entry.
func (sc *scanner) isConfirmed(a segment.AbortedTxn) bool {
	i, found := slices.BinarySearchFunc(sc.confirmed, a.LastOffset, func(t segment.ScannedTxn, offset int64) int {
		return cmp.Compare(t.LastOffset, offset)
	})
	return found && sc.confirmed[i].ProducerID == a.ProducerID && sc.confirmed[i].FirstOffset == a.FirstOffset
}

// isUnreadable reports whether an offset of s is in a corrupt range or in a gap.
func isUnreadable(s *segment.Segment, offset int64) (bool, error) {
	at, found, err := s.Translate(offset, 0)
	inGap := !found || at.BaseOffset > offset
	// The ranges are loaded after Translate, which may quarantine one.
	corrupt := slices.ContainsFunc(s.CorruptRanges(), func(d segment.Damage) bool {
		return d.First <= offset && offset < d.End
	})
	return inGap || corrupt, segment.IgnoreCorrupt(err)
}

// replaySegment applies the batches and corrupt ranges of segments[i] to state, and adds what they show to in.
func (sc *scanner) replaySegment(i int, state *producer.State, in *Input) error {
	s := sc.segments[i]
	var valid []segment.AbortedTxn
	for _, e := range validEntries(in.Stored, in.Base) {
		valid = append(valid, e.AbortedTxn)
	}
	collect := func(t producer.CompletedTxn, ended bool) {
		if ended && t.Aborted {
			in.Aborts = append(in.Aborts, state.IndexEntry(t))
		}
	}
	return sc.walk(i, state, collect, func(d segment.Damage) error {
		remains, err := s.InspectCorruptRange(d)
		if err != nil {
			return err
		}
		if remains.Batch != nil {
			markOtherBatch(in.Stored, remains.Batch)
		}
		t, ended, err := state.ApplyCorruptRange(s, d, valid)
		collect(t, ended)
		return err
	})
}

// markOtherBatch sets OtherBatch for the entries that end at b, a batch that was reconstructed from a corrupt range.
func markOtherBatch(stored []StoredEntry, b record.Batch) {
	for k := range stored {
		e := &stored[k]
		if e.LastOffset != b.LastOffset() {
			continue
		}
		m := producer.ParseMarker(b)
		isItsMarker := m.Valid && m.Abort && b.ProducerID() == e.ProducerID
		e.OtherBatch = !isItsMarker
	}
}

// replayLater applies the snapshots and segments after segments[i] to state while any of own is still pending.
func (sc *scanner) replayLater(i int, state *producer.State, own ownTxns) error {
	if err := sc.snapshots.ResumeOpen(endOf(sc.segments, i), state); err != nil {
		return err
	}
	for k := i + 1; k < len(sc.segments) && slices.ContainsFunc(own.list(), producer.UnresolvedTxn.IsPending); k++ {
		s := sc.segments[k]
		stored, _, err := s.StoredAborted()
		if err != nil {
			return err
		}
		err = sc.walk(k, state, func(producer.CompletedTxn, bool) {}, func(d segment.Damage) error {
			_, _, err := state.ApplyCorruptRange(s, d, stored)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// walk applies the batches of segments[i] to state and passes each result to applied. It calls corrupt for each
// corrupt range.
func (sc *scanner) walk(
	i int, state *producer.State, applied func(producer.CompletedTxn, bool), corrupt func(segment.Damage) error,
) error {
	s := sc.segments[i]
	size := sc.size(i)
	var stopped error
	err := producer.Walk(s, 0, func(l segment.Located) bool {
		if b := l.Batch; b.ProducerID() >= 0 && l.Position < size {
			applied(state.Apply(b, segment.Place{Offset: b.BaseOffset(), Segment: s, Position: l.Position}))
		}
		stopped = sc.wait(l.Batch.Size())
		return l.Position < size && stopped == nil
	}, corrupt)
	return cmp.Or(err, stopped)
}

// describe adds what the log end and the indexes after segments[i] show about an unresolved transaction.
func (sc *scanner) describe(i int, t producer.UnresolvedTxn) (Unresolved, error) {
	u := Unresolved{UnresolvedTxn: t, OpenAtLogEnd: sc.isOpen(t.ProducerID, t.First.Offset)}
	if t.IsPending() { // it has no marker that a later index could list
		return u, nil
	}
	u.AbortNotIndexed = t.Outcome == producer.Ended && t.MarkerAborts && t.MarkerOffset >= endOf(sc.segments, i)
	for _, s := range sc.segments[i+1:] {
		stored, _, err := s.StoredAborted()
		if err != nil {
			return u, err
		}
		u.IndexedLater = u.IndexedLater || slices.ContainsFunc(stored, u.abortedBy)
		if k, ok := searchMarker(stored, t.MarkerOffset); ok && stored[k].ProducerID == t.ProducerID {
			u.AbortNotIndexed = false
		}
		if s.BaseOffset() > t.MarkerOffset { // an entry is in the segment of its marker
			break
		}
	}
	return u, nil
}

// An unmatchedPolicy says whether findPreviousMarkers checks the stored entries for which no entry was derived.
type unmatchedPolicy bool

const (
	skipUnmatched   unmatchedPolicy = false
	searchUnmatched unmatchedPolicy = true
)

// findPreviousMarkers sets Previous for the stored entries that Resolve could prefer to the scan: those that start
// earlier than the derived entry, and, with searchUnmatched, those for which no entry was derived.
func findPreviousMarkers(segments []*segment.Segment, in *Input, unmatched unmatchedPolicy) (err error) {
	for k := range in.Stored {
		e := &in.Stored[k]
		i, derived := searchMarker(in.Aborts, e.LastOffset)
		search := false
		switch {
		case e.Disproved || e.MarkerUnreadable: // Previous is irrelevant, or already set
		case derived:
			search = e.startsBefore(in.Aborts[i])
		case unmatched == searchUnmatched:
			search, err = hasControlBatch(segments, e.ProducerID, e.FirstOffset, e.LastOffset)
		}
		if search {
			e.Previous, err = lastMarker(segments, e.ProducerID, e.FirstOffset, e.LastOffset)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
