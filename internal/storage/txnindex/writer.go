package txnindex

import (
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// This file has the operations of the log's writer. The caller must hold the append lock for all of them.

// PrepareMarker makes sure that the writer can index an ABORT marker at offset in s, the active segment. The earlier
// entries need not be correct for that, so no batch is read unless the file is malformed.
func (x *Index) PrepareMarker(v View, s *segment.Segment, offset int64) error {
	err := s.ConfirmRecalledTxns()
	if err != nil || s.TxnIndexVerified() || s.CanAppendAborted(offset) {
		return err
	}
	return x.PrepareWrite(v, s)
}

// PrepareWrite makes sure that the index of s is correct before the writer appends to it or truncates it.
func (x *Index) PrepareWrite(v View, s *segment.Segment) error {
	if err := s.ConfirmRecalledTxns(); err != nil {
		return err
	}
	if segment.IsTxnIndexCorrupt(s.CheckTxnPages()) {
		x.forget(s)
	}
	scanned, err := scanIfCheaper(s)
	if err != nil {
		return err
	}
	problem := verifyEntries(v.Segments, s, scanned)
	if !segment.IsTxnIndexCorrupt(problem) {
		return problem
	}
	// The index may be right and a marker's base offset wrong. No checksum covers that field, but a scrub finds it.
	if _, err := s.Scrub(nil); err != nil {
		return err
	}
	return x.rebuildLocked(v, slices.Index(v.Segments, s), problem)
}

// entryLookupBytes is about how much it takes to read the two batches of an index entry by their offsets.
const entryLookupBytes = 32 << 10

// scanIfCheaper returns the aborted transactions of s if its index is unverified and has so many entries that one scan
// reads less than their lookups.
func scanIfCheaper(s *segment.Segment) ([]segment.ScannedTxn, error) {
	if s.TxnIndexVerified() {
		return nil, nil
	}
	entries, _, err := s.StoredAborted()
	if err != nil || int64(len(entries))*entryLookupBytes <= max(s.Size(), shortScanBytes) {
		return nil, segment.IgnoreCorrupt(err) // verifyEntries reports corruption
	}
	scan, err := s.ScanTxns(s.Size())
	return scan.Aborted, err
}

func (x *Index) rebuildLocked(v View, i int, problem error) error {
	publish, err := x.rebuild(x.newScanner(v), i, problem)
	if err != nil {
		return err
	}
	return publish(v)
}

// Sealed stores which transactions were open when s, one of the segments, stopped being the active one.
func (x *Index) Sealed(segments []*segment.Segment, s *segment.Segment, open []segment.OpenTxn) {
	if !s.TxnsComplete() {
		return // the first reader scans it
	}
	r := x.copyOfResult(s)
	r.open = open
	r.stale = false
	x.setResult(segments, s, r)
}

// Closed stores that s has the marker of a transaction that starts in an earlier segment, and that its index is correct
// for that transaction. Readers of the earlier records then need not search for the marker.
func (x *Index) Closed(segments []*segment.Segment, s *segment.Segment, t segment.OpenTxn) {
	if !s.TxnsComplete() {
		return
	}
	r := x.copyOfResult(s)
	r.closed = append(slices.Clip(r.closed), t)
	x.setResult(segments, s, r)
}

// Replaced invalidates the results of the old segments, which compaction or a repair has replaced by the new ones.
// segments is the list after the replacement. Call it before readers can see the new segments.
func (x *Index) Replaced(segments, replacements, old []*segment.Segment) {
	x.generation.Add(1)
	stale := slices.ContainsFunc(old, func(s *segment.Segment) bool {
		r, ok := x.resultOf(s)
		return !r.isTrivial() || !ok
	})
	for _, s := range replacements {
		x.setResult(segments, s, &result{stale: stale})
	}
}

// Invalidate discards the results of all segments from the one that contains offset, and the trust in their indexes.
func (x *Index) Invalidate(segments []*segment.Segment, offset int64) {
	for _, s := range segments[max(0, segment.Floor(segments, offset)):] {
		x.invalidate(s)
	}
}

// invalidate makes the next reader scan s. The old result stays in the table, unused, until the scan replaces it.
func (x *Index) invalidate(s *segment.Segment) {
	x.generation.Add(1)
	s.InvalidateTxnIndex()
}

// DirRenamed invalidates running scans, which look for producer snapshots in the old directory.
func (x *Index) DirRenamed() { x.generation.Add(1) }

// PrepareTruncation records the transactions that become undecided when the log is truncated to offset, because their
// outcome is known only from a marker that will be removed. It returns the transactions that are known to continue
// after a corrupt range, which the new producer state must keep open.
func (x *Index) PrepareTruncation(v View, offset int64) (ongoing []segment.OpenTxn, err error) {
	sc := x.newScanner(v)
	last := segment.Floor(v.Segments, offset)
	after := Input{End: math.MaxInt64, Recorded: sc.recorded}
	for i, s := range v.Segments[:last+1] {
		isTruncated := i == last
		if !x.mayHaveUnresolved(s, isTruncated) || sc.isIntact(i) {
			continue
		}
		in, err := sc.gather(i)
		if err != nil {
			return nil, err
		}
		for _, u := range in.Unresolved {
			t := u.UnresolvedTxn
			losesOnlyMarker := t.First.Offset < offset && t.MarkerOffset >= offset
			switch {
			case t.Outcome == producer.Ongoing:
				ongoing = append(ongoing, t.AsOpen())
			case losesOnlyMarker && !t.Recorded:
				t.Outcome = producer.Pending // as it will be without the marker
				after.Unresolved = append(after.Unresolved, Unresolved{UnresolvedTxn: t})
			}
		}
	}
	return ongoing, x.record(v, Resolve(after))
}

// mayHaveUnresolved reports whether a truncation must scan s first. The segment that is truncated is scanned even
// without known corruption, because the batches that would reveal it are about to be removed.
func (x *Index) mayHaveUnresolved(s *segment.Segment, truncated bool) bool {
	corrupt := hasCorruption(s)
	checkedByThisProcess := s.TxnsComplete() && s.TxnIndexVerified() && !s.TxnsRecalled()
	if !checkedByThisProcess {
		return corrupt || truncated
	}
	r, _ := x.resultOf(s)
	return !r.isTrivial() && (corrupt || r.provisional)
}

// Truncated invalidates the results that depended on batches at or after offset, the new log end. The view must have
// the new segments and producer state.
func (x *Index) Truncated(v View, offset int64) error {
	x.generation.Add(1)
	if err := x.TruncateRecorded(v, offset); err != nil {
		return err
	}
	for i, s := range v.Segments {
		switch r, ok := x.resultOf(s); {
		case ok && r != nil && r.provisional:
			// Resolve it again now: the producer state shows which transactions are open only until their markers
			// arrive.
			x.invalidate(s)
			if err := x.rebuildLocked(v, i, nil); err != nil {
				return err
			}
		case i == len(v.Segments)-1: // it is the active segment now, whose open transactions the producer state tracks
			x.setResult(v.Segments, s, nil)
		}
	}
	return nil
}

// TruncateRecorded removes what gregor-transactions says about the offsets at or after end, the new log end.
func (x *Index) TruncateRecorded(v View, end int64) error {
	return x.writeRecorded(v, x.Recorded().truncated(end, v.Producers.IsOpen))
}

// Clear forgets all transactions, for a log whose segments were all removed.
func (x *Index) Clear(v View) error {
	x.generation.Add(1)
	x.results.Store(nil)
	return x.TruncateRecorded(v, 0)
}

// EndingIn returns the recorded transactions whose marker is assumed to be in one of the corrupt ranges.
func (r Recorded) EndingIn(ranges []segment.Damage) (list []Undecided) {
	for _, t := range r.list {
		if u := undecidedOf(t); u.endsIn(ranges) {
			list = append(list, u)
		}
	}
	return list
}

// Repaired removes entries from gregor-transactions after a repair: the obsolete ones, and those whose marker is
// readable again.
func (x *Index) Repaired(v View, obsolete []Undecided) error {
	r := x.Recorded()
	for _, u := range obsolete {
		r = r.without(u)
	}
	r, err := r.withoutDisproved(v.Segments)
	if err != nil {
		return err
	}
	return x.writeRecorded(v, r)
}

// Decide records a decision about an undecided transaction. It is on disk when Decide returns nil.
func (x *Index) Decide(v View, u Undecided, commit bool) error {
	outcome := checkpoint.Abort
	if commit {
		outcome = checkpoint.Commit
	}
	had := x.Recorded()
	if err := x.writeRecorded(v, had.with(u, outcome)); err != nil {
		x.setRecorded(had) // readers must not act on a decision that a restart would forget
		return v.writeFailed("write "+checkpoint.TransactionsFile, err)
	}
	v.Logger.Warn("recorded the outcome of an undecided transaction",
		"partition", v.Partition, "producer", u.ProducerID, "first", u.FirstOffset, "outcome", outcome)
	if commit {
		return nil
	}
	return x.indexAbort(v, u)
}

// indexAbort adds a decided abort to the .txnindex file, so that Kafka sees it too. It does nothing if another
// transaction may have ended in the same corrupt range, because the entry would imply that it did not.
func (x *Index) indexAbort(v View, u Undecided) error {
	s := v.Segments[max(0, segment.Floor(v.Segments, u.EndOffset-1))]
	shared := slices.ContainsFunc(x.Recorded().list, func(t checkpoint.LostTransaction) bool {
		return t.EndOffset == u.EndOffset && !u.is(t)
	})
	if shared || !u.endsIn(s.CorruptRanges()) {
		return nil
	}
	list, _, err := s.StoredAborted()
	at, taken := searchMarker(list, u.EndOffset-1)
	if err != nil || taken {
		return err
	}
	return s.ReplaceAborted(slices.Insert(list, at, u.asAborted()))
}

// CopyFrom gives a complete copy of a log what its batches cannot show: the recorded outcomes of the original and, if
// there are corrupt ranges, the original's index entries. Readers then verify the indexes as they do after a restart.
func (x *Index) CopyFrom(v View, recorded Recorded, original []*segment.Segment) error {
	if err := x.writeRecorded(v, recorded); err != nil {
		return err
	}
	if !slices.ContainsFunc(v.Segments, hasCorruption) {
		return nil
	}
	copied := make([][]segment.AbortedTxn, len(v.Segments))
	for _, s := range original {
		entries, _, err := s.StoredAborted()
		if err != nil {
			return err
		}
		for _, a := range entries {
			if i := segment.Floor(v.Segments, a.LastOffset); i >= 0 {
				copied[i] = append(copied[i], a)
			}
		}
	}
	for i, s := range v.Segments {
		had, _, err := s.StoredAborted()
		list := slices.Concat(copied[i], had) // in this order, so that the original's entry for a marker is kept
		slices.SortStableFunc(list, byMarker)
		list = slices.CompactFunc(list, func(a, b segment.AbortedTxn) bool { return a.LastOffset == b.LastOffset })
		if err == nil && !slices.Equal(list, had) {
			err = s.ReplaceAborted(list)
		}
		x.invalidate(s)
		if err != nil {
			return err
		}
	}
	return nil
}
