package commitlog

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/recovery"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
)

// ErrNotRepaired means that the batches of the other replica cannot replace a corrupt range.
var ErrNotRepaired = errors.New("the other replica cannot repair the corrupt range")

// ErrGap is the ErrNotRepaired for a replica that lacks the offsets too.
var ErrGap = fmt.Errorf("%w: it lacks these offsets too", ErrNotRepaired)

// Repair rewrites the segment at base, replacing its quarantined ranges by batches from other replicas. Offsets that
// the source lacks too stay quarantined, as losses. If it lacks all of them, the error is ErrGap and the segment is
// unchanged. The new segments replace the old one atomically, like the output of compaction, so the cleaner must not
// run at the same time. beforeSwap lets the caller durably discard what it has derived from the corrupt segment.
func (l *Log) Repair(base int64, source RepairSource, beforeSwap ...func() error) error {
	return l.repair(base, segmentRepair{source: source}, beforeSwap)
}

// A Filling is what the caller of Rewrite puts in the place of the offsets [First, End).
type Filling struct {
	First, End int64
	Batch      record.Batch // nil for a gap
	Lost       bool         // the gap is a loss, and not the result of compaction
	Replayed   bool         // the producer state already has the effect of Batch
}

// Rewrite is Repair for an offline tool, which decides what replaces each corrupt range. fill must cover the given
// offsets in order. The corrupt bytes leave the segment even if nothing replaces them, so the caller must save them
// first.
func (l *Log) Rewrite(base int64, fill func(first, end int64) iter.Seq2[Filling, error]) error {
	return l.repair(base, segmentRepair{fillings: fill}, nil)
}

func (l *Log) repair(base int64, m segmentRepair, beforeSwap []func() error) error {
	if l.Offsets().active().BaseOffset() == base { // only a sealed segment can be replaced
		if err := l.Roll(); err != nil {
			return err
		}
	}
	v := l.CleanerView()
	defer v.Release()
	sealed := v.Segments[:len(v.Segments)-1]
	i := slices.IndexFunc(sealed, func(s CleanSegment) bool { return s.BaseOffset() == base })
	if i < 0 {
		return ErrSegmentsChanged
	}
	old := v.Segments[i]
	m.log = l
	m.logStart = v.LogStart
	m.compacted = l.Config().Compact
	if m.source != nil {
		err := m.source.probe(old.CorruptRanges(), m.logStart, m.compacted)
		if err != nil {
			return err
		}
	}
	// The copy would fail at corruption that is not quarantined yet.
	if _, err := old.Scrub(nil); err != nil {
		return err
	}
	err := m.copy(old.Segment)
	for _, d := range m.incomplete {
		// The swap destroys the corrupt bytes. The caller of Rewrite, which has no source, has saved them itself.
		mustSave := d.Size > 0 && m.source != nil
		if err == nil && mustSave {
			err = l.saveCorruptBytes(old.Segment, d)
		}
	}
	var replay *earlyReplay
	if err == nil && m.producers {
		replay, err = l.replayEarly(v, old.Segment, m.out)
	}
	for _, discard := range beforeSwap {
		if err == nil {
			err = discard()
		}
	}
	if err == nil {
		err = l.prepareRepairSwap(v, &m)
	}
	if err == nil {
		err = l.ReplaceSegments(v, m.out, []*segment.Segment{old.Segment})
	}
	if err == nil {
		l.placeholders.expect(l.Offsets().End) // the repaired batches may include some
		err = l.finishRepair(base, &m, replay)
		if err == nil && len(m.epochs) > 0 {
			err = l.rebuildEpochs(m.epochs)
			l.SyncEpochs()
		}
		return err
	}
	if l.Failed() == nil { // otherwise the next startup completes or undoes the swap
		for _, s := range m.out {
			err = errors.Join(err, s.Remove())
		}
	}
	return err
}

// saveCorruptBytes copies a range to the file FIRST-LAST.corrupt.aside, because its bytes are all that is left of some
// records.
func (l *Log) saveCorruptBytes(s *segment.Segment, d segment.Damage) error {
	name := fmt.Sprintf("%020d-%d.corrupt%s", d.First, d.End-1, recovery.AsideSuffix)
	f, err := l.fs.OpenFile(filepath.Join(l.Dir(), name), os.O_WRONLY|os.O_CREATE, filemode.File)
	if err != nil {
		return err
	}
	err = s.ReadCorruptRange(d, func(b []byte, at int64) error {
		_, err := f.WriteAt(b, at)
		return err
	})
	return errors.Join(err, f.Sync(), f.Close(), l.fs.SyncDir(l.Dir()))
}

// prepareRepairSwap stores what a startup needs after a crash during the swap. gregor-losses then covers both the old
// and the new segments, which is correct for either, because recovery ignores the offsets that a segment has.
func (l *Log) prepareRepairSwap(v *CleanerView, m *segmentRepair) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usableLocked(); err != nil {
		return err
	}
	if l.mu.truncations != v.truncations { // the output may have offsets that the log no longer has
		return ErrSegmentsChanged
	}
	oldAndNew := slices.Concat(l.offsets.Load().segments, m.out)
	if err := l.storeLossesLocked(lossesOf(oldAndNew)); err != nil || !m.producers {
		return err
	}
	// After a crash, a later snapshot would hide the repaired batches from the producer state.
	return l.invalidateFromLocked(m.out[0].BaseOffset())
}

// lossesOf returns the losses of the segments in order, and merges those that overlap.
func lossesOf(segments []*segment.Segment) (merged []checkpoint.Loss) {
	list := lossesBelow(segments, math.MaxInt64)
	slices.SortFunc(list, func(a, b checkpoint.Loss) int { return cmp.Compare(a.First, b.First) })
	for _, lost := range list {
		last := len(merged) - 1
		if last >= 0 && lost.First < merged[last].End {
			merged[last].End = max(merged[last].End, lost.End)
		} else {
			merged = append(merged, lost)
		}
	}
	return merged
}

// finishRepair removes the repaired offsets from gregor-losses and the obsolete entries from gregor-transactions. If
// the repair affects producers, it also rebuilds the producer state from the offset first on.
func (l *Log) finishRepair(first int64, m *segmentRepair, replay *earlyReplay) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.storeLossesLocked(lossesOf(l.offsets.Load().segments)); err != nil {
		return err
	}
	if err := l.txns.Repaired(l.txnViewLocked(), m.obsolete); err != nil || !m.producers {
		return err
	}
	// prepareRepairSwap has done this too, but a roll may have written another snapshot of the old state since.
	if err := l.invalidateFromLocked(first); err != nil {
		return err
	}
	return l.finishReplayLocked(replay)
}

// FinishRewrite completes a Rewrite that was interrupted before it had removed an obsolete entry from
// gregor-transactions. The producer state treats that entry as the end of its transaction. The transaction may still be
// open, so the state is rebuilt.
func (l *Log) FinishRewrite(obsolete UndecidedTxn) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := l.offsets.Load()
	rewritten := o.segments[max(0, o.floor(obsolete.EndOffset-1))]
	if err := l.invalidateFromLocked(rewritten.BaseOffset()); err != nil {
		return err
	}
	if err := l.txns.Repaired(l.txnViewLocked(), []UndecidedTxn{obsolete}); err != nil {
		return err
	}
	return l.rebuildProducersLocked(o, nil)
}

// changesProducers reports whether the producer state must be rebuilt after the repair of a batch. Most idempotent
// batches do not require that, which matters because a rebuild reads the rest of the log.
func (l *Log) changesProducers(b record.Batch) bool {
	if b.ProducerID() < 0 {
		return false
	}
	if b.IsTransactional() { // it may open or end a transaction
		return true
	}
	if l.prepare() != nil { // a rebuild is always correct, and the swap reports a failed log
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.producers.Lacks(b, l.expiryCutoff(l.now()))
}

// invalidateFromLocked discards everything that may have been derived without the corrupt batches of the segment at
// base: later producer snapshots, and the resolved transactions from that segment on.
func (l *Log) invalidateFromLocked(base int64) error {
	l.txns.Invalidate(l.offsets.Load().segments, base)
	l.MarkChanged()
	if err := l.removeTxnSummariesLocked(); err != nil {
		return err
	}
	err := l.mu.snapshots.RemoveIf(func(offset int64) bool { return offset > base })
	return errors.Join(err, l.fs.SyncDir(l.dirLocked()))
}
