package commitlog

import (
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/recovery"
)

// RecoveryMeter reports the progress of recovery after a crash.
type RecoveryMeter = recovery.Meter

// ErrStopped is the error of an Open that RecoveryMeter.Stop interrupted.
var ErrStopped = recovery.ErrStopped

// Open loads a log, or creates it if its directory is missing, and repairs what a crash left (see package recovery).
// After a clean shutdown it reads no data except the last segment from its last index entry on. The high watermark
// starts at the log start offset.
//
// If the log's recovery point is then below Options.RecoveryPoint, the checkpoint was wrong, and the caller must
// correct it before the first append.
func Open(o Options) (*Log, error) {
	o.Config = o.Config.forPartition(o.Partition)
	l := newLog(o)
	loaded, err := l.loadClean(&o)
	if err == nil && !loaded {
		err = l.load(&o)
	}
	if err != nil {
		return nil, err
	}
	fromEarlierRelease := o.TornTails || l.mu.losses.Table().Unclassified
	if fromEarlierRelease && l.upgradeLosses(o.TornTails) {
		l.Abandon()
		// The upgrade may have truncated files, which the sizes from the shutdown would make look like a loss.
		o.TornTails, o.CleanState, o.SizesAtShutdown = false, nil, nil
		return Open(o)
	}
	if err := l.maybeReserveOffsets(&o); err != nil {
		l.Abandon()
		return nil, err
	}
	l.maybeRecordStart()
	l.setDirName(o.Dir)
	if l.metadataPending.Load() {
		l.runLater(func() { _ = l.prepare() }) // if this fails or comes late, the first append does it
	}
	l.mu.Lock()
	l.countProducersLocked() // from here on, other logs can take the lock to evict producers
	l.unlockGrown(0)
	return l, nil
}

func newLog(o Options) *Log {
	l := &Log{
		fs:          o.FS,
		partition:   o.Partition,
		now:         o.Now,
		logger:      o.Logger,
		deleteLater: o.DeleteLater,
		runLater:    o.Background,
		onFailure:   o.OnFailure,
	}
	if l.disk = o.Disk; l.disk == nil {
		l.disk = &Disk{}
	}
	if l.now == nil {
		l.now = time.Now
	}
	if l.logger == nil {
		l.logger = slog.New(slog.DiscardHandler)
	}
	l.SetProducerIDExpiration(o.ProducerIDExpiration)
	if l.deleteLater == nil {
		l.deleteLater = func(_ time.Duration, remove func()) { l.background.Go(remove) }
	}
	if l.runLater == nil {
		l.runLater = l.background.Go
	}
	l.flush.done.L = &l.flush.mu
	l.config.Store(l.disk.shareConfig(o.Config))
	return l
}

// load opens the log without the help of a CleanState.
func (l *Log) load(o *Options) error {
	if err := l.loadMetadata(o); err != nil {
		return err
	}
	options := l.recoveryOptions(o)
	r, err := recovery.Run(options)
	options.Producers.End()
	if err != nil {
		return err
	}
	l.newDir.Store(r.Created || !o.Clean) // after a crash, the name of the directory may not be durable
	l.recovered = !r.Created && !o.Clean
	if r.Created {
		l.metadataPending.Store(!o.TopicID.IsZero())
		l.mu.recreated = r.End > 0 // the checkpoints know offsets that the missing directory had
	}
	// Writing partition.metadata precedes the first append, and syncs the name of the segment too.
	l.mu.newSegment = !l.metadataPending.Load()
	l.start(r)
	// A durable configuration syncs the recovered records below. Only gaps then still depend on how they were written.
	becomesDurable := o.Config.durable() && len(r.Losses.Table().All()) == 0
	l.commitsUnsynced.Store(!o.Clean && !o.Durable && !becomesDurable)
	l.loaded = &loadResult{bytesTruncated: r.BytesTruncated}
	if !o.Clean {
		l.loaded.recoveredEnd = r.End
	}
	l.recallTxnSummaries(r.Sealed)
	// After a crash of the process the records may be only in the page cache, and consumers must not see them unsynced.
	if _, due := l.FlushDue(r.End); due {
		if err := l.syncRecovered(r); err != nil {
			l.Abandon()
			return fmt.Errorf("%v: sync the recovered records for flush.messages: %w", l.partition, err)
		}
	}
	l.removeLater(r.Retired)
	if len(r.Segments) > 1 { // Kafka does not list its segments, and a crash may have interrupted the listing
		l.listSealedLater()
	}
	if len(l.epochs.Entries()) == 0 && r.LogStart < r.End {
		l.runLater(func() { l.verifiedEpochs() }) // rebuilds them before the first request needs them
	}
	return nil
}

// RecoveredEnd returns the log end offset with which the log was loaded after an unclean shutdown, or 0 after a clean
// one.
func (l *Log) RecoveredEnd() int64 {
	if l.loaded == nil {
		return 0
	}
	return l.loaded.recoveredEnd
}

// syncRecovered syncs the records above the recovery point. After a crash of the process they may be only in the page
// cache, and a leader without followers shows them to consumers at once. Unlike a flush it writes no file, so it also
// works on a full disk.
func (l *Log) syncRecovered(r *recovery.Result) error {
	if err := l.fs.SyncDir(filepath.Dir(l.Dir())); err != nil {
		return err
	}
	l.DirIsDurable()
	for _, s := range r.Unsynced {
		if err := s.Flush(); err != nil {
			return err
		}
	}
	if err := r.Segments[len(r.Segments)-1].Flush(); err != nil {
		return err
	}
	if !l.epochs.Misleads() {
		l.offsets.raiseSyncedEnd(r.End)
	}
	return nil
}

func (l *Log) recoveryOptions(o *Options) *recovery.Options {
	now := l.now()
	r := &recovery.Options{
		FS:            l.fs,
		Dir:           o.Dir,
		Partition:     l.partition,
		TopicID:       l.TopicID(),
		Segment:       l.segmentConfig(&o.Config),
		Compact:       o.Config.Compact,
		RecoveryPoint: o.RecoveryPoint,
		HighWatermark: o.HighWatermark,
		LogStart:      o.LogStartOffset,
		// A log that is being deleted is never read, so it needs no recovery.
		Clean:           o.Clean || strings.HasSuffix(o.Dir, checkpoint.DeleteDirSuffix),
		Now:             now,
		Cutoff:          l.absentCutoff(now),
		Producers:       l.stateBudget(),
		Meter:           o.Recovery,
		Logger:          l.logger,
		OnCorruption:    l.logCorruption,
		Durable:         o.Durable,
		Tiered:          o.Config.Tiered,
		LogStartKnown:   o.LogStartKnown,
		SizesAtShutdown: o.SizesAtShutdown,
		Replicated:      o.Replicated,
		OnAction:        o.OnRecovery,
		NextEpoch:       o.NextEpoch,
		// If tiering was switched off while the broker was down, the epochs still cover the remote records.
		EpochsShowStart: l.disk.EpochsShowStart.Load() && !o.Config.DeleteOnDisable,
	}
	if r.Clean && o.CleanState != nil {
		r.SizesAtShutdown = o.CleanState.SegmentSizes()
	}
	return r
}

// start takes over what was loaded and publishes the first Offsets.
func (l *Log) start(r *recovery.Result) {
	l.epochs = r.Epochs
	l.txns = r.Txns
	l.mu.snapshots = r.Snapshots
	l.expireReplayedLocked(r.Producers, r.Segments)
	l.mu.producers = r.Producers
	l.mu.losses = r.Losses
	l.mu.unsynced = r.Unsynced
	l.gaps.Store(newGaps(r.Losses.Table(), r.End))
	l.placeholders.expect(r.End)
	l.startSegmentLocked(r.Segments[len(r.Segments)-1].BaseOffset(), l.config.Load())
	l.offsets.publish(l.offsets.begin(r.LogStart, r.End, r.RecoveryPoint, r.Segments), l.mu.producers)
	l.countSegments(len(r.Segments) - 1)
}
