package check

import (
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// A txnWalk tracks the transactions of a log.
type txnWalk struct {
	open map[int64]int64 // producer id -> first offset of its open transaction
	last map[int64]int64 // producer id -> offset of its last marker
	lost bool            // a corrupt batch may have begun or ended a transaction

	// emptiedEnd is the offset after the last transactional batch that compaction has emptied. When a replica copies
	// such a batch, Kafka starts a transaction there and gregor does not, so an index may or may not include it.
	emptiedEnd int64
}

func (w *txnWalk) batch(s *segmentCheck, b record.Batch, in batchInfo) {
	if !b.IsTransactional() {
		return
	}
	if w.open == nil {
		w.open = map[int64]int64{}
		w.last = map[int64]int64{}
	}
	for _, t := range s.losses.txns { // gregor-transactions ends those whose marker is lost
		if first, ok := w.open[t.ProducerID]; ok && first < t.EndOffset && t.EndOffset <= in.first {
			delete(w.open, t.ProducerID)
		}
	}
	id := b.ProducerID()
	if !b.IsControl() && b.Count() == 0 {
		w.emptiedEnd = in.last + 1
		return
	}
	if !b.IsControl() {
		if _, ok := w.open[id]; !ok && in.last >= s.logStart {
			w.open[id] = in.first
		}
		return
	}
	if in.endsTransaction() {
		s.losses.marker(id, in.last)
	}
	first, known := w.open[id]
	delete(w.open, id)
	if in.control == record.ControlAbort {
		want := segment.AbortedTxn{
			ProducerID: id, FirstOffset: first, LastOffset: in.last, LastStableOffset: w.stable(in.last),
		}
		w.abort(s, want, known)
	}
	w.last[id] = in.last
}

// stable returns the last stable offset after the marker at the given offset.
func (w *txnWalk) stable(marker int64) int64 {
	stable := marker + 1
	for _, first := range w.open {
		stable = min(stable, first)
	}
	return stable
}

// abort compares an ABORT marker with the .txnindex file. The entry is optional if no record of the transaction was
// seen, because compaction or retention may have removed them.
func (w *txnWalk) abort(s *segmentCheck, want segment.AbortedTxn, known bool) {
	list := &s.indexes.txns
	for len(*list) > 0 && (*list)[0].LastOffset < want.LastOffset {
		w.reportUnmatched(s, (*list)[0])
		*list = (*list)[1:]
	}
	if len(*list) == 0 || (*list)[0].LastOffset != want.LastOffset {
		if known && !w.lost {
			w.reportUnindexed(s, want)
		}
		return
	}
	got := (*list)[0]
	*list = (*list)[1:]
	marker, ended := w.last[want.ProducerID]
	includesEarlierTxn := ended && got.FirstOffset <= marker
	if includesEarlierTxn || w.wrong(got, want, known, max(s.partition.wholeFrom(), w.emptiedEnd)) {
		s.damage(s.partition.path(s.base, segment.TxnIndexFile), -1, got.LastOffset,
			"transaction index does not match the log: entry %+v, the log says %+v", got, want)
	}
}

// wrong reports whether index entry got contradicts want, which was computed from the log. The log is complete from
// offset whole, so a transaction that began earlier may have lost batches.
func (w *txnWalk) wrong(got, want segment.AbortedTxn, known bool, whole int64) bool {
	switch {
	case got.ProducerID != want.ProducerID, got.FirstOffset < 0, got.FirstOffset > got.LastOffset,
		got.LastStableOffset < 0, got.LastStableOffset > got.LastOffset+1:
		return true
	case w.lost: // the transaction may have begun in a corrupt range
		return known && got.FirstOffset > want.FirstOffset
	case !known: // all its batches must have been removed
		return got.FirstOffset >= whole
	}
	// Removed batches can only make an offset of the log higher than that of the entry.
	contradicts := func(got, want int64) bool { return got > want || got < want && got >= whole }
	return contradicts(got.FirstOffset, want.FirstOffset) || contradicts(got.LastStableOffset, want.LastStableOffset)
}

// firstServed returns the log start offset, or the base offset of the first segment if that is higher. Kafka and
// earlier releases forget the batches below it at a restart, so snapshots and transaction indexes may or may not
// reflect them.
func (p *partition) firstServed() int64 { return max(p.logs[0], p.logStart) }

// wholeFrom returns the offset from which neither compaction nor a deletion has removed a batch, as far as the walk has
// seen. The first dirty offset is not sufficient, because a shutdown can interrupt a cleaning that has already replaced
// some segments. The active segment is never cleaned.
func (p *partition) wholeFrom() int64 {
	switch {
	case p.cleaned != unknown:
		return max(p.logs[len(p.logs)-1], p.logStart)
	case p.holed || len(p.offsets.gaps) > 0:
		return unlimited
	}
	return p.firstServed()
}

func (w *txnWalk) reportUnindexed(s *segmentCheck, want segment.AbortedTxn) {
	path := s.partition.path(s.base, segment.TxnIndexFile)
	if !s.indexes.missing[segment.TxnIndexFile] {
		s.damage(path, -1, want.LastOffset, "the aborted transaction of producer %d, offsets %d-%d, "+
			"is not in the index; read_committed consumers may receive its records",
			want.ProducerID, want.FirstOffset, want.LastOffset)
	} else if !s.indexes.txnsReported && !s.setAside() {
		s.indexes.txnsReported = true
		s.damage(path, -1, want.LastOffset, "missing, although transactions were aborted in this segment")
	}
}

func (w *txnWalk) reportUnmatched(s *segmentCheck, a segment.AbortedTxn) {
	if !w.lost && !s.losses.isRecordedAbort(a) {
		s.damage(s.partition.path(s.base, segment.TxnIndexFile), -1, a.LastOffset,
			"transaction index does not match the log: entry %+v has no ABORT marker at its last offset", a)
	}
}

// finish reports the entries of a segment's transaction index that matched no marker. The tier has no
// gregor-transactions, so an abort whose marker is lost has an entry at the end of the gap that ends a remote segment.
func (w *txnWalk) finish(s *segmentCheck) {
	for _, a := range s.indexes.txns {
		if a.LastOffset < s.offsets.expected || a.LastOffset+1 != s.losses.remoteEnd {
			w.reportUnmatched(s, a)
		}
	}
}
