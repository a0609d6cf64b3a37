package txnindex

import (
	"cmp"
	"errors"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// errIncomplete is the reason for rebuilding an index whose entries are each plausible.
var errIncomplete = errors.New("the index does not match the ABORT markers of the segment")

// Verify makes sure that the .txnindex file of s is correct and complete, and that its transactions are resolved.
func (x *Index) Verify(l Log, s *segment.Segment) error {
	log := access{Log: l}
	if err := x.forgetIfChanged(log, s, s.CheckTxnPages()); err != nil && err != errRescan {
		return err
	}
	_, err := x.resolved(log, s)
	return err
}

// errRescan means that a segment has lost its result, so that the lookup must start again.
var errRescan = errors.New("the transaction index must be verified again")

// forgetIfChanged returns errRescan and drops the index of s if err shows that its file has changed since it was
// verified. Otherwise it returns err.
func (x *Index) forgetIfChanged(log access, s *segment.Segment, err error) error {
	if !segment.IsTxnIndexCorrupt(err) {
		return err
	}
	log.Lock()
	defer log.Unlock()
	x.forget(s)
	return errRescan
}

func (x *Index) forget(s *segment.Segment) {
	x.generation.Add(1)
	s.ForgetTxnIndex()
}

// resolved returns the result of s, or nil if it is empty. It scans the segment if that has not been done yet.
func (x *Index) resolved(log access, s *segment.Segment) (*result, error) {
	for {
		if r, ok := x.resultOf(s); ok {
			return r, nil
		}
		if err := x.scanUnlocked(log, s, x.verify); err != nil {
			return nil, err
		}
	}
}

// verify compares the index of a segment with its batch headers, and rebuilds it if they disagree.
func (x *Index) verify(sc *scanner, i int) (update, error) {
	s := sc.segments[i]
	if err := s.ConfirmRecalledTxns(); err != nil {
		return nil, err
	}
	if _, ok := x.resultOf(s); ok { // the summary is confirmed, or another reader has scanned the segment
		return nil, nil
	}
	if sc.policy.Short && sc.size(i) > stepBytes {
		return nil, ErrNotReady
	}
	scan, err := s.ScanTxnsPaced(sc.size(i), sc.policy.Pace)
	if err != nil {
		return nil, err
	}
	problem := verifyEntries(sc.segments, s, scan.Aborted)
	if problem != nil && !segment.IsTxnIndexCorrupt(problem) {
		return nil, problem
	}
	if _, ok := x.resultOf(s); ok { // it lacked only this verification, or another scan has ended meanwhile
		return nil, nil
	}
	healthy := problem == nil && scan.Intact && !hasCorruption(s)
	if healthy && !s.TxnsComplete() {
		sc.confirmed = scan.Aborted
		if healthy, err = sc.matchesHeaders(i, &scan); err != nil {
			return nil, err
		}
	}
	if !healthy && segment.IsTxnIndexCorrupt(s.CheckTxnPages()) {
		// The writer must not append to this file during a rebuild.
		return func(View) error {
			x.forget(s)
			return nil
		}, nil
	}
	if !healthy {
		return x.rebuild(sc, i, problem)
	}
	return func(v View) error {
		x.producersWrong = x.producersWrong || sc.lacksOpen(i, scan.Open)
		x.setResult(v.Segments, s, &result{open: openIfSealed(v, s, scan.Open)})
		s.TrustTxnIndex()
		return nil
	}, nil
}

// lacksOpen reports whether segments[i] is the active one and the producer state lacks one of its open transactions.
func (sc *scanner) lacksOpen(i int, open []segment.OpenTxn) bool {
	return sc.isActive(i) && slices.ContainsFunc(open, func(t segment.OpenTxn) bool {
		return !sc.isOpen(t.ProducerID, t.FirstOffset)
	})
}

// verifyEntries checks each entry in the index of s against its marker and its first batch, once. scanned may be nil.
func verifyEntries(segments []*segment.Segment, s *segment.Segment, scanned []segment.ScannedTxn) error {
	if s.TxnIndexVerified() {
		return nil
	}
	return s.VerifyScannedTxnIndex(scanned, mayBeginIn(segments))
}

// openIfSealed returns open, or nil for the active segment, whose open transactions the producer state tracks.
func openIfSealed(v View, s *segment.Segment, open []segment.OpenTxn) []segment.OpenTxn {
	if s == v.Segments[len(v.Segments)-1] {
		return nil
	}
	return open
}

// rebuild resolves the transactions of a segment from all its batches. problem is what is wrong with its index, or nil.
func (x *Index) rebuild(sc *scanner, i int, problem error) (update, error) {
	if sc.failed != nil {
		return nil, cmp.Or(problem, sc.failed)
	}
	if err := sc.checkLongScan(); err != nil {
		return nil, err
	}
	in, err := sc.gather(i)
	if err != nil {
		return nil, err
	}
	s := sc.segments[i]
	r := Resolve(in)
	stored := make([]segment.AbortedTxn, len(in.Stored))
	for k, e := range in.Stored {
		stored[k] = e.AbortedTxn
	}
	wrong := !slices.Equal(stored, r.Aborted)
	if wrong && problem == nil {
		if wrong, err = sc.misleads(stored, r.Aborted); err != nil {
			return nil, err
		}
	}
	return func(v View) error {
		// r.Open includes unresolved transactions, which the producer state need not have.
		if len(in.Unresolved) == 0 && sc.lacksOpen(i, r.Open) {
			x.producersWrong = true
		}
		if err := x.publish(v, s, in, r); err != nil {
			return err
		}
		if wrong {
			v.Logger.Error("transaction index was corrupt or incomplete and was rebuilt from the batches",
				"partition", v.Partition, "segment", s.BaseOffset(), "err", cmp.Or(problem, errIncomplete))
		}
		return nil
	}, nil
}

// misleads reports whether the stored entries would give a reader other records than the correct ones. Other
// differences are normal, because an entry depends on the batches that existed when it was written or derived:
// compaction drops the entries of transactions that it has removed, and a restart of Kafka forgets the batches below
// the log start offset.
func (sc *scanner) misleads(stored, correct []segment.AbortedTxn) (bool, error) {
	matched := 0
	for _, a := range correct {
		covered := a.LastOffset // the stored index hides the producer's records from here on
		if k, ok := searchMarker(stored, a.LastOffset); ok {
			e := stored[k]
			hidesOtherRecords := e.ProducerID != a.ProducerID || e.FirstOffset < a.FirstOffset
			endsSearchEarly := e.LastStableOffset > a.LastStableOffset && a.LastStableOffset >= sc.logStart
			if hidesOtherRecords || endsSearchEarly {
				return true, nil
			}
			matched++
			covered = e.FirstOffset
		}
		// An entry that is missing or starts late does no harm unless aborted records are left before it.
		found, err := mayHaveRecords(sc.segments, a.ProducerID, max(a.FirstOffset, sc.logStart), covered)
		if found || err != nil {
			return found, err
		}
	}
	return matched < len(stored), nil
}

// publish writes the Result for s and makes it visible. gregor-transactions is written first, because after the index
// is replaced a missing entry would count as a commit.
func (x *Index) publish(v View, s *segment.Segment, in Input, r Result) error {
	if v.Failed != nil {
		return v.Failed
	}
	if err := x.record(v, r); err != nil {
		return err
	}
	x.setResult(v.Segments, s, &result{
		open:        openIfSealed(v, s, r.Open),
		ended:       r.Ended,
		provisional: len(in.Unresolved) > 0,
	})
	return x.replaceEntries(v, s, len(in.Stored), r.Aborted)
}

// replaceEntries replaces the first n entries in the index of s by list. Entries that the writer appended since those
// n were read are kept.
func (x *Index) replaceEntries(v View, s *segment.Segment, n int, list []segment.AbortedTxn) error {
	current, _, err := s.StoredAborted()
	if err != nil {
		return err
	}
	x.generation.Add(1)
	list = append(slices.Clip(list), current[min(n, len(current)):]...)
	return v.writeFailed("write transaction index", s.ReplaceAborted(list))
}
