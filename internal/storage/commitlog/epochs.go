package commitlog

import (
	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/epoch"
	"github.com/gregor-kafka/gregor/internal/storage/record"
)

// verifiedEpochs returns the leader epoch cache. The first call compares it with the batches at the epoch boundaries,
// and rebuilds it from all batches if they disagree because the checkpoint was missing, empty, stale or corrupt.
func (l *Log) verifiedEpochs() *epoch.Cache {
	if !l.epochs.Verified() {
		o := l.offsets.Load()
		// If the log has changed, a deleted file may have caused the error, and the next call tries again.
		if err := l.verifyEpochs(o); err != nil && o == l.offsets.Load() {
			l.logger.Warn("cannot verify the leader epoch cache against the batches",
				"partition", l.partition,
				"err", err)
		}
	}
	return l.epochs
}

func (l *Log) verifyEpochs(o *Offsets) error {
	if ok, err := l.epochs.Verify(epochRange(o)); ok || err != nil {
		return err
	}
	return l.rebuildEpochs(nil)
}

func epochRange(o *Offsets) epoch.Range {
	return epoch.Range{Segments: o.segments, LogStart: o.LocalStart(), End: o.End}
}

// rebuildEpochs derives the leader epoch cache from all batches, and starts again if the log is truncated meanwhile.
// repaired is passed to epoch.Cache.Scan.
func (l *Log) rebuildEpochs(repaired []int32) error {
	for {
		l.mu.Lock()
		o := l.offsets.Load()
		truncations := l.mu.truncations
		l.mu.Unlock()
		entries, err := l.epochs.Scan(epochRange(o), repaired)
		if err != nil {
			return err
		}
		if l.replaceEpochs(o, truncations, entries) {
			return nil
		}
	}
}

// lacksEpochOf reports whether the leader epoch cache disagrees with a batch that a repair puts back. The epochs of
// lost records may have been lost with them.
func (l *Log) lacksEpochOf(b record.Batch) bool {
	o := l.offsets.Load()
	known, _ := l.epochs.EpochFor(max(b.BaseOffset(), o.LogStart), o.End)
	hasEpoch := b.Magic() == 2 && b.LeaderEpoch() >= 0
	return hasEpoch && b.LeaderEpoch() != known
}

// replaceEpochs installs the entries that a scan of o found. It returns false instead if the log was truncated during
// the scan, because the entries may then describe batches that others have replaced.
func (l *Log) replaceEpochs(o *Offsets, truncations uint32, entries []checkpoint.EpochEntry) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if truncations != l.mu.truncations {
		return false
	}
	now := l.offsets.Load()
	old := l.epochs.Entries()
	if o.hasRemoteOnly() { // no batch shows the epochs of remote records
		entries = withEarlierEpochs(old, entries, o.LocalStart())
	}
	if l.epochs.Rebuild(entries, now.LogStart, o.End) {
		l.MarkChanged()
		l.logger.Warn("leader epoch cache did not match the batches and was rebuilt",
			"partition", l.partition,
			"old", old,
			"new", l.epochs.Entries())
	}
	return true
}

// LatestEpoch returns the last leader epoch the log has seen, or -1.
func (l *Log) LatestEpoch() int32 { return l.verifiedEpochs().LatestEpoch() }

// EpochForOffset returns the leader epoch in which offset was or will be written, or -1.
func (l *Log) EpochForOffset(offset int64) int32 {
	epoch, _ := l.verifiedEpochs().EpochFor(offset, l.offsets.Load().End)
	return epoch
}

// EpochEndOffset implements OffsetForLeaderEpoch. It returns the highest known epoch at or below the requested one and
// the offset at which it ended, or -1 and -1 if the epoch is unknown.
func (l *Log) EpochEndOffset(epoch int32) (int32, int64) {
	epochs := l.verifiedEpochs()
	return epochs.EndOffset(epoch, l.offsets.Load().End)
}

// EnterEpoch records that this broker leads in an epoch that starts at the log end (Kafka's
// UnifiedLog.assignEpochStartOffset). It writes nothing; see epoch.Cache.
func (l *Log) EnterEpoch(epoch int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.epochs.Enter(epoch, l.offsets.Load().End)
	l.MarkChanged()
}

// epochCanWait reports whether an append need not write leader-epoch-checkpoint, because recovery finds the epoch in
// the batches. That holds for a durable log, whose commit writes the file if necessary. It also holds for a later
// epoch of a replicated log, of which thousands start at once after a failover.
func (l *Log) epochCanWait(isLaterAndReplicated bool) bool {
	return isLaterAndReplicated || l.config.Load().durable()
}

// NextAppendSyncs reports whether an append in the given leader epoch must also write and sync a metadata file.
func (l *Log) NextAppendSyncs(epoch int32) bool {
	if l.metadataPending.Load() {
		return true
	}
	e, ok := l.epochs.Latest()
	return (!ok || e.Epoch < epoch) && !l.epochCanWait(false)
}

// SyncEpochs writes leader-epoch-checkpoint if it is out of date. Most appends do not wait for that; see
// epochCanWait. Flush and Close also write the file. A permanent failure shows in Failed; a temporary one is ignored.
func (l *Log) SyncEpochs() {
	if !l.epochs.Dirty() {
		return
	}
	err := l.syncOnce(l.syncEpochsSoon)
	if err != nil && l.Failed() == nil {
		l.MarkChanged() // so that the periodic task tries again
	}
}

func (l *Log) syncEpochs() error {
	if err := l.epochs.Sync(); err != nil {
		l.MarkChanged()
		return l.stepError("write leader epochs", err)
	}
	return nil
}

// syncEpochsSoon is syncEpochs without temporary errors such as a full disk. The batches also hold the epochs, which is
// enough until the next attempt.
func (l *Log) syncEpochsSoon() error {
	err := l.syncEpochs()
	if l.Failed() != nil {
		return err
	}
	return nil
}
