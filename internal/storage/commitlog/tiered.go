package commitlog

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A tiered log (KIP-405) may start below its first segment. The offsets [LogStart, LocalStart) are then only in remote
// storage. The log keeps their leader epochs, and the producer snapshot at its first segment has their producers and
// open transactions. The log never reads or writes remote storage itself.

// LocalStart returns the first offset that Read can return. It is above LogStart only in a tiered log.
func (o *Offsets) LocalStart() int64 { return max(o.LogStart, o.segments[0].BaseOffset()) }

// hasRemoteOnly reports whether the log has offsets that are only in remote storage.
func (o *Offsets) hasRemoteOnly() bool { return o.LogStart < o.LocalStart() }

// Tiered reports Config.Tiered without copying the Config.
func (l *Log) Tiered() bool { return l.config.Load().Tiered }

// forPartition returns the configuration as it applies to a partition. As in Kafka, internal topics are never tiered.
// A tiered topic can become compacted only through the broker's default. It stays tiered and is not compacted, because
// its remote records would otherwise be deleted.
func (c Config) forPartition(p topic.Partition) Config {
	c.Tiered = c.Tiered && !topic.IsBrokerState(p.Topic)
	c.Compact = c.Compact && !c.Tiered
	return c
}

// TieredEnd returns the highest offset that is known to be in remote storage, or -1. It is not stored.
func (l *Log) TieredEnd() int64 { return l.uploaded.Load() - 1 }

// SetTieredEnd records that remote storage has this log's records up to and including offset, which lets local
// retention delete them. The offset may be lower than before. A truncation lowers it too.
func (l *Log) SetTieredEnd(offset int64) {
	if offset == l.TieredEnd() {
		return // avoid the mutex, which an append may hold for a long time
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Tiered() { // tiering may have been switched off since the caller read the remote metadata
		// The tier can be ahead of this replica. Records that are appended later must not count as uploaded.
		l.uploaded.Store(min(max(offset, -1)+1, l.offsets.Load().End))
	}
}

// endTieringLocked forgets the remote records, after tiering has been switched off.
func (l *Log) endTieringLocked() {
	l.uploaded.Store(0)
	if o := l.offsets.Load(); o.hasRemoteOnly() {
		l.raiseLogStartLocked(o.LocalStart(), o.segments)
	}
}

// Epochs returns the leader epochs that have records, from the log start on. The caller must not modify them.
func (l *Log) Epochs() []checkpoint.EpochEntry { return l.verifiedEpochs().Entries() }

// LacksRemoteEpochs reports whether the log has remote offsets whose leader epochs it does not know, as after the loss
// of leader-epoch-checkpoint. Such a log cannot tell which remote segments are its own; see AddRemoteEpochs.
func (l *Log) LacksRemoteEpochs() bool {
	o := l.offsets.Load()
	epochs := l.Epochs()
	epochsReachStart := len(epochs) > 0 && epochs[0].StartOffset <= o.LogStart
	return o.hasRemoteOnly() && !epochsReachStart
}

// AddRemoteEpochs puts leader epochs from remote metadata before those of the log. It ignores the entries that
// contradict the log's own.
func (l *Log) AddRemoteEpochs(entries []checkpoint.EpochEntry) error {
	if err := l.prepare(); err != nil {
		return err
	}
	epochs := l.verifiedEpochs()
	l.mu.Lock()
	o := l.offsets.Load()
	epochs.Replace(withEarlierEpochs(entries, epochs.Entries(), o.LocalStart()))
	epochs.TruncateFromStart(o.LogStart)
	l.MarkChanged()
	l.mu.Unlock()
	return l.syncOnce(l.syncEpochs)
}

// withEarlierEpochs returns later, preceded by the entries of earlier that start below limit and fit before it. An
// epoch that both have starts where earlier says.
func withEarlierEpochs(earlier, later []checkpoint.EpochEntry, limit int64) []checkpoint.EpochEntry {
	kept := slices.DeleteFunc(slices.Clone(earlier), func(e checkpoint.EpochEntry) bool {
		overlapsLater := len(later) > 0 && (e.Epoch > later[0].Epoch || e.StartOffset >= later[0].StartOffset)
		return e.StartOffset >= limit || overlapsLater
	})
	sameEpoch := func(a, b checkpoint.EpochEntry) bool { return a.Epoch == b.Epoch }
	return slices.CompactFunc(append(kept, later...), sameEpoch)
}

// pendingUpload returns the first offset that is not in remote storage, or -1 if that is not known.
func (l *Log) pendingUpload(o *Offsets) int64 {
	end := l.TieredEnd()
	// The tiered end is not stored, so after a startup the log can have remote records without knowing where they end.
	endUnknown := end < 0 && o.hasRemoteOnly()
	if !l.Tiered() || endUnknown {
		return -1
	}
	return max(end+1, o.LogStart)
}

// AbortedIn returns the aborted transactions that have their marker in the local log and may have records in
// [start, end), ordered by marker. The range may begin below the local start. If a transaction in it is undecided, the
// error matches segment.ErrCorrupt. Local retention may delete markers at any time, so the caller must read the remote
// indexes up to a local start that it has loaded after the call.
func (l *Log) AbortedIn(start, end int64) ([]segment.AbortedTxn, error) {
	return l.abortedWith(start, end, txnindex.ScanPolicy{})
}

// TryAbortedIn is like AbortedIn, but returns an error that matches ErrNotReady instead of running a long scan.
func (l *Log) TryAbortedIn(start, end int64) ([]segment.AbortedTxn, error) {
	return l.abortedWith(start, end, txnindex.ScanPolicy{Short: true})
}

func (l *Log) abortedWith(start, end int64, scan txnindex.ScanPolicy) ([]segment.AbortedTxn, error) {
	for {
		o := l.offsets.Load()
		list, err := l.abortedIn(o, start, end, scan)
		if err == nil {
			return list, nil
		}
		if slices.Equal(l.offsets.Load().segments, o.segments) {
			return nil, fmt.Errorf("%v: %w", l.partition, err)
		}
		// Local retention or a truncation may have removed a file, so try again.
	}
}

func (l *Log) abortedIn(o *Offsets, start, end int64, scan txnindex.ScanPolicy) (list []segment.AbortedTxn, _ error) {
	for i := max(0, o.floor(start)); i < len(o.segments); i++ {
		s := o.segments[i]
		// An abort is indexed in the segment of its marker, which can be far beyond the range.
		if s.BaseOffset() >= end && l.endedBefore(s.BaseOffset(), end) {
			break
		}
		q := txnindex.Query{
			Segments:   o.segments,
			LastStable: o.LastStable,
			First:      i,
			Last:       i,
			Start:      start,
			End:        end,
			Scan:       scan,
		}
		aborted, undecided, err := l.txns.Lookup((*txnLog)(l), &q)
		if err != nil {
			return nil, err
		}
		if len(undecided) > 0 {
			u := undecided[0]
			return nil, &segment.CorruptError{
				Path:     s.Path(segment.LogFile),
				Position: -1,
				Offset:   u.FirstOffset,
				End:      u.EndOffset,
				Err:      errUndecided,
			}
		}
		list = append(list, aborted...)
	}
	slices.SortFunc(list, func(a, b segment.AbortedTxn) int {
		return cmp.Or(cmp.Compare(a.LastOffset, b.LastOffset), cmp.Compare(a.ProducerID, b.ProducerID))
	})
	return slices.Compact(list), nil
}

// endedBefore reports whether the producer snapshot at base shows that all transactions that began below end had ended
// there.
func (l *Log) endedBefore(base, end int64) bool {
	snapshots := l.snapshotsNow()
	snapshots.Budget = producer.OnlyTransactions()
	state, _ := snapshots.Read(base) // without the snapshot the caller reads the indexes
	beganBelowEnd := func(t segment.OpenTxn) bool { return t.FirstOffset < end }
	return state != nil && !slices.ContainsFunc(state.OpenTxns(), beganBelowEnd)
}
