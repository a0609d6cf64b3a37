package commitlog

import (
	"io"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// An Excerpt is a selection of the batches of one segment, which is valid as a segment with the base offset Base.
type Excerpt struct {
	Base, Size int64
	io.Reader
}

// ReopenedTxns returns the batches below offset of the transactions whose markers a truncation to offset removes. The
// leader may have aborted such a transaction, and compaction then deletes records that were committed in this log. The
// log must not change while the caller reads them.
func (l *Log) ReopenedTxns(offset int64) ([]Excerpt, error) {
	o := l.offsets.Load()
	// Such a truncation keeps no local batch, or removes no marker.
	if offset <= o.LocalStart() || offset >= o.End {
		return nil, nil
	}
	txns, err := l.txnsEndingFrom(o, offset)
	if err != nil || len(txns) == 0 {
		return nil, err
	}
	firsts := map[int64]int64{}
	lowest := offset
	for _, t := range txns {
		firsts[t.ProducerID] = max(t.FirstOffset, o.LogStart)
		lowest = min(lowest, t.FirstOffset)
	}
	var list []Excerpt
	for _, s := range o.segments[max(0, o.floor(lowest)) : o.floor(offset-1)+1] {
		e, err := excerptOf(s, firsts, offset)
		if err != nil {
			return nil, err
		}
		if e.Size > 0 {
			list = append(list, e)
		}
	}
	return list, nil
}

// txnsEndingFrom returns the transactions that are open at offset, but not at the log end.
func (l *Log) txnsEndingFrom(o *Offsets, offset int64) ([]segment.OpenTxn, error) {
	snapshots := l.snapshotsNow()
	snapshots.Budget = producer.OnlyTransactions()
	recorded := l.txns.Recorded().List()
	state, err := producer.Replay(&snapshots, o.segments, recorded, o.segments[0].BaseOffset(), offset)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	stillOpen := l.mu.producers.OpenTxns()
	isStillOpen := func(t segment.OpenTxn) bool { return slices.Contains(stillOpen, t) }
	return slices.DeleteFunc(state.OpenTxns(), isStillOpen), nil
}

// excerptOf selects the batches below end that the producers in firsts have written since their offset in that map.
func excerptOf(s *segment.Segment, firsts map[int64]int64, end int64) (Excerpt, error) {
	if _, err := s.Scrub(nil); err != nil { // so that Batches skips corrupt ranges
		return Excerpt{}, err
	}
	var e Excerpt
	var parts []io.Reader
	for b, err := range s.Batches(0, s.Size()) {
		if err != nil {
			return Excerpt{}, err
		}
		if b.Batch.LastOffset() >= end {
			break
		}
		first, listed := firsts[b.Batch.ProducerID()]
		if !listed || b.Batch.LastOffset() < first {
			continue
		}
		if e.Size == 0 {
			e.Base = b.Batch.BaseOffset()
		}
		size := int64(b.Batch.Size())
		parts = append(parts, io.NewSectionReader(segmentReader{s}, b.Position, size))
		e.Size += size
	}
	e.Reader = io.MultiReader(parts...)
	return e, nil
}
