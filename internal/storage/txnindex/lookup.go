package txnindex

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A Query selects the offsets [Start, End), which lie in Segments[First] to Segments[Last].
type Query struct {
	Segments    []*segment.Segment // all segments, as the reader sees them
	LastStable  int64              // the reader's last stable offset
	First, Last int
	Start, End  int64
	Scan        ScanPolicy
}

// Lookup returns the aborted and the undecided transactions that may have records in the queried offsets. It takes no
// lock if the segments are already resolved.
func (x *Index) Lookup(log Log, q *Query) ([]segment.AbortedTxn, []Undecided, error) {
	for {
		aborted, undecided, err := x.lookup(access{log, q.Scan}, q)
		if err != errRescan {
			return aborted, undecided, err
		}
	}
}

// aborted returns the entries of a resolved segment that overlap the offsets [start, end).
func (x *Index) aborted(log access, s *segment.Segment, start, end int64) ([]segment.AbortedTxn, error) {
	generation := x.generation.Load()
	_, before := x.resultOf(s)
	list, _, err := s.Aborted(start, end)
	_, after := x.resultOf(s)
	invalidated := x.generation.Load() != generation
	if !before || !after || invalidated { // the entries may come from a file that another reader has rejected
		return nil, errRescan
	}
	return list, x.forgetIfChanged(log, s, err)
}

func (x *Index) lookup(log access, q *Query) ([]segment.AbortedTxn, []Undecided, error) {
	var aborted []segment.AbortedTxn
	last := q.Last // it grows, because an abort is indexed in the segment of its marker
	for k := q.First; k <= last; k++ {
		r, err := x.resolved(log, q.Segments[k])
		if err != nil {
			return nil, nil, err
		}
		more, err := x.aborted(log, q.Segments[k], q.Start, q.End)
		if err != nil {
			return nil, nil, err
		}
		aborted = append(aborted, more...)
		if k <= q.Last && r != nil && len(r.open) > 0 {
			end, err := x.follow(log, q, k, r)
			if err != nil {
				return nil, nil, err
			}
			last = max(last, end)
		}
	}
	aborted, undecided := x.Recorded().between(q.Start, q.End, aborted) // last, because a scan may have added to it
	return aborted, undecided, nil
}

// UndecidedIn lists the undecided transactions with records in [start, end) that scans have found so far, by first
// offset. It reads nothing.
func (x *Index) UndecidedIn(start, end int64) []Undecided {
	_, list := x.Recorded().between(start, end, nil)
	slices.SortFunc(list, func(a, b Undecided) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) })
	return list
}

// follow finds the ends of the transactions that are open after q.Segments[i] and have queried records. It returns the
// position of the last segment that holds one of those ends.
func (x *Index) follow(log access, q *Query, i int, r *result) (int, error) {
	pending := map[int64]int64{} // first offsets by producer ID
	for _, t := range r.open {
		if t.FirstOffset < min(q.End, q.LastStable) {
			pending[t.ProducerID] = t.FirstOffset
		}
	}
	if len(pending) == 0 {
		return i, nil
	}
	generation := x.generation.Load()
	if known := r.reach.Load(); known != nil && known.generation == generation {
		return max(i, segment.Floor(q.Segments, known.base)), nil
	}
	followsAll := len(pending) == len(r.open)
	k := i
	for len(pending) > 0 && k+1 < len(q.Segments) {
		k++
		if err := x.dropEnded(log, q.Segments[k], pending); err != nil {
			return 0, err
		}
	}
	if followsAll && len(pending) == 0 { // only then does the result hold for every query
		r.reach.Store(&reach{generation, q.Segments[k].BaseOffset()})
	}
	// A recorded commit has no marker to find.
	maps.DeleteFunc(pending, func(producerID, first int64) bool {
		outcome, listed := x.Recorded().covering(producerID, first)
		return listed && outcome == checkpoint.Commit
	})
	if len(pending) == 0 || k == i {
		return k, nil
	}
	return k, x.scanUnlocked(log, q.Segments[i], func(sc *scanner, i int) (update, error) {
		return x.resolveEndless(sc, i, pending)
	})
}

// dropEnded removes the transactions that end in s from pending.
func (x *Index) dropEnded(log access, s *segment.Segment, pending map[int64]int64) error {
	if _, err := x.resolved(log, s); err != nil {
		return err
	}
	generation := x.generation.Load()
	r := x.copyOfResult(s)
	unknown := map[int64]int64{}
	for id, first := range pending {
		indexed, err := x.aborted(log, s, first, first+1) // its marker may be corrupt
		if err != nil {
			return err
		}
		switch {
		case includes(r.ended, id, first), includes(r.closed, id, first),
			slices.ContainsFunc(indexed, func(a segment.AbortedTxn) bool { return a.ProducerID == id }):
			delete(pending, id)
		case r.provisional || !includes(r.open, id, first):
			unknown[id] = first
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	ends, err := firstMarkers(s, unknown, log.ScanPolicy)
	if _, ok := x.resultOf(s); !ok { // the search has found corruption
		return errRescan
	}
	for _, t := range ends {
		delete(pending, t.ProducerID)
	}
	if err != nil || len(ends) == 0 {
		return err
	}
	if hasCorruption(s) { // a corrupt range may hide an earlier marker, and s was rebuilt anyway
		return nil
	}
	if err := x.checkFirstOffsets(log, s, ends); err != nil {
		return err
	}
	log.Lock()
	defer log.Unlock()
	if x.generation.Load() == generation { // otherwise the markers may be gone
		for _, offset := range slices.Sorted(maps.Keys(ends)) {
			x.Closed(log.View().Segments, s, ends[offset])
		}
	}
	return nil
}

// includes reports whether the list has a transaction of the producer that starts at or before first.
func includes(list []segment.OpenTxn, producerID, first int64) bool {
	return slices.ContainsFunc(list, func(t segment.OpenTxn) bool {
		return t.ProducerID == producerID && t.FirstOffset <= first
	})
}

// firstMarkers returns the transactions of open that end in s, by the offset of their producer's first marker, and
// removes them from open.
func firstMarkers(
	s *segment.Segment, open map[int64]int64, policy ScanPolicy,
) (ends map[int64]segment.OpenTxn, err error) {
	var stopped error
	var paced int64
	ends = map[int64]segment.OpenTxn{}
	visit := func(producerID, offset, position int64, control bool) bool {
		if first, ok := open[producerID]; ok && control {
			ends[offset] = segment.OpenTxn{ProducerID: producerID, FirstOffset: first}
			delete(open, producerID)
		}
		switch {
		case len(open) == 0:
			return false
		case policy.Short && position > shortScanBytes:
			stopped = ErrNotReady
		case policy.Pace != nil:
			stopped = policy.Pace(int(position - paced))
			paced = position
		}
		return stopped == nil
	}
	if s.TxnsRecalled() { // a bit flip since the last scan could make a batch look like a marker
		err = verifiedHeaders(s, s.BaseOffset(), func(h segment.BatchHeader) bool {
			return visit(h.ProducerID, h.Last, h.Position, h.Control)
		})
	} else {
		err = s.Headers(0, s.Size(), func(h segment.Header) bool {
			return visit(h.ProducerID, h.Last, h.Position, h.Control)
		})
	}
	return ends, cmp.Or(err, stopped)
}

// checkFirstOffsets corrects the entries of s that start later than the transactions that their markers end. Only a
// reader of the earlier records can notice this, because nothing in s contradicts such an entry.
func (x *Index) checkFirstOffsets(log access, s *segment.Segment, ends map[int64]segment.OpenTxn) error {
	startsLate := func(a segment.AbortedTxn) bool {
		t, ok := ends[a.LastOffset]
		_, recorded := x.Recorded().covering(t.ProducerID, t.FirstOffset)
		sameTxn := ok && t.ProducerID == a.ProducerID
		// The marker of a recorded transaction is lost, so this one ends a later transaction.
		return sameTxn && !recorded && t.FirstOffset < a.FirstOffset
	}
	list, err := x.aborted(log, s, 0, slices.Max(slices.Collect(maps.Keys(ends)))+1)
	if err != nil || !slices.ContainsFunc(list, startsLate) {
		return err
	}
	if err := x.forgetIfChanged(log, s, s.CheckTxnPages()); err != nil { // all entries are about to be copied
		return err
	}
	return x.scanUnlocked(log, s, func(sc *scanner, i int) (update, error) {
		if err := sc.checkLongScan(); err != nil {
			return nil, err
		}
		list, _, err := s.StoredAborted()
		var in Input
		for _, a := range list {
			in.Stored = append(in.Stored, StoredEntry{AbortedTxn: a})
			if err != nil || !startsLate(a) {
				continue
			}
			a.FirstOffset = ends[a.LastOffset].FirstOffset
			var ended bool
			if ended, err = hasControlBatch(sc.segments[:i], a.ProducerID, a.FirstOffset, a.LastOffset); !ended {
				in.Aborts = append(in.Aborts, a)
			}
		}
		if _, ok := x.resultOf(s); err != nil || !ok || len(in.Aborts) == 0 {
			return nil, err
		}
		correct := Resolve(in).Aborted
		wrong, err := sc.misleads(list, correct)
		return func(v View) error {
			if wrong {
				v.Logger.Error("transaction index had entries with a wrong first offset and was corrected",
					"partition", v.Partition, "segment", s.BaseOffset(), "entries", in.Aborts)
			}
			return x.replaceEntries(v, s, len(list), correct)
		}, err
	})
}

// resolveEndless resolves transactions that are open after a segment but have no marker in any later one. Unless they
// are still open at the log end, the batches that held their markers are lost or were removed by compaction.
func (x *Index) resolveEndless(sc *scanner, i int, endless map[int64]int64) (update, error) {
	s := sc.segments[i]
	had, ok := x.resultOf(s)
	if !ok || had == nil || sc.isActive(i) {
		return nil, nil
	}
	in := Input{Base: s.BaseOffset(), End: endOf(sc.segments, i), Open: had.open, Recorded: sc.recorded}
	for _, t := range had.open {
		if _, ok := endless[t.ProducerID]; !ok {
			continue
		}
		u, hasMarker, err := sc.describeEndless(i, t)
		if err != nil {
			return nil, err
		}
		if hasMarker {
			continue
		}
		in.Unresolved = append(in.Unresolved, u)
	}
	r := Resolve(in)
	if len(r.Ended) == 0 {
		return nil, nil
	}
	return func(v View) error {
		if err := x.record(v, r); err != nil {
			return err
		}
		x.setResult(v.Segments, s, &result{open: r.Open, ended: had.ended, provisional: had.provisional, inferred: true})
		return nil
	}, nil
}

// describeEndless returns what the log shows about a transaction that is open after segments[i], and for which a reader
// has found no marker. hasMarker is true if it has one after all.
func (sc *scanner) describeEndless(i int, t segment.OpenTxn) (u Unresolved, hasMarker bool, err error) {
	end := endOf(sc.segments, i)
	u.UnresolvedTxn = producer.UnresolvedTxn{
		ProducerID: t.ProducerID,
		First:      segment.Place{Offset: t.FirstOffset},
		LostFirst:  end - 1,
		LostEnd:    end,
	}
	first := t.FirstOffset
	if first < sc.logStart { // the producer state may know the transaction by a later record
		first = math.MaxInt64
	}
	u.OpenAtLogEnd = sc.isOpen(t.ProducerID, first)
	if u.OpenAtLogEnd {
		return u, false, nil
	}
	if err := sc.checkLongScan(); err != nil {
		return u, false, err
	}
	// The marker may have been appended since the reader took its view of the log.
	hasMarker, err = hasControlBatch(sc.segments, t.ProducerID, t.FirstOffset, math.MaxInt64)
	if err != nil || hasMarker {
		return u, hasMarker, err
	}
	// An index entry of the producer shows that it has a later marker, which is corrupt and not compacted away.
	indexed, err := indexesList(sc.segments[i+1:], t.ProducerID)
	u.MarkerCompacted = sc.compact && !indexed
	return u, false, err
}

// indexesList reports whether the transaction index of any of the segments has an entry of the producer.
func indexesList(segments []*segment.Segment, producerID int64) (bool, error) {
	for _, s := range segments {
		list, _, err := s.StoredAborted()
		if err != nil || slices.ContainsFunc(list, func(a segment.AbortedTxn) bool { return a.ProducerID == producerID }) {
			return err == nil, err
		}
	}
	return false, nil
}
