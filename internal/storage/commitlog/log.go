package commitlog

import (
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/checkpoint"
	"github.com/gregor-kafka/gregor/internal/storage/epoch"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/recovery"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// Options describe the log to open and its environment.
type Options struct {
	FS        vfs.FS
	Dir       string // the partition's directory; created if missing
	Partition topic.Partition
	TopicID   uuid.UUID // if zero, it is read from partition.metadata
	// TopicIDRead is true if the caller has just read TopicID from partition.metadata.
	TopicIDRead bool
	Config      Config

	// RecoveryPoint, HighWatermark and LogStartOffset come from the checkpoints of the log directory; 0 means no entry.
	// If Dir is missing, the new log starts after them.
	RecoveryPoint  int64
	HighWatermark  int64
	LogStartOffset int64
	// LogStartKnown is true if LogStartOffset has an entry even if it is 0. Only a tiered log needs to know.
	LogStartKnown bool

	// Clean is true if the last shutdown was clean, so the files are trusted. Otherwise everything from the recovery
	// point on is verified.
	Clean bool
	// Durable is true if every record was synced before it was committed. It describes the past, unlike Config.
	Durable bool
	// Crash says how the broker that has last written the log has ended.
	Crash Crash
	// SetAsideEnd is the offset after the batches of the journal that did not fit the log, or 0.
	SetAsideEnd int64
	// CleanState, if not nil, is the summary that the log gave when it was closed.
	CleanState *CleanState
	// SizesAtShutdown has the size of each .log file at a clean shutdown, for a caller that has no CleanState.
	SizesAtShutdown map[int64]int64
	// TornTails is true if the last shutdown was that of a release which kept the torn writes of a power loss in
	// quarantine.
	TornTails bool

	ProducerIDExpiration time.Duration // producer.id.expiration.ms; 0 is never
	Now                  func() time.Time
	Logger               *slog.Logger

	// DeleteLater runs remove after the delay. It may skip it at shutdown, because the files are already renamed and
	// the next Open removes them. It must return without waiting for remove: it is called with locks of the log held,
	// and remove waits for a running sync. If it is nil, remove runs at once in a goroutine that Close waits for.
	DeleteLater func(delay time.Duration, remove func())

	// Background runs a task soon, such as syncing a sealed segment. It is called with locks of the log held, so it
	// must return without waiting for the task. If it is nil, the task runs in a goroutine that Close waits for.
	Background func(task func())

	// Recovery, if not nil, receives the progress of recovery.
	Recovery *RecoveryMeter
	// OnRecovery, if not nil, is called before each action of the recovery plan.
	OnRecovery func(recovery.Action)

	// Disk is the state shared with the other logs of the log directory. If it is nil, the disk is never marked full.
	Disk *Disk

	// OnFailure is called once, with a *StorageError, when the log starts to reject writes. vfs.FaultOf tells whether
	// the disk has failed. Locks of the log may be held, so OnFailure must not call the log.
	OnFailure func(error)

	// Replicated is true if another broker has a replica of the partition.
	Replicated bool
	// NextEpoch is the first leader epoch that the cluster metadata has not given to the partition, or 0 if unknown.
	NextEpoch int32
}

// A Log is one partition's log. All methods are safe for concurrent use.
type Log struct {
	fs         vfs.FS
	partition  topic.Partition
	now        func() time.Time
	logger     *slog.Logger
	expiration atomic.Int64 // of producer ids, in nanoseconds

	deleteLater func(time.Duration, func())
	runLater    func(func())
	onFailure   func(error)
	background  sync.WaitGroup // tasks of the default runLater

	config  atomic.Pointer[Config]
	topicID atomic.Pointer[uuid.UUID]
	// newDir is set until the name of the directory is durable.
	newDir atomic.Bool
	// metadataPending is set until partition.metadata is on disk. No record is appended before that.
	metadataPending atomic.Bool
	// commitsUnsynced is set while the log may have committed records that are not synced; see durability.go.
	commitsUnsynced atomic.Bool
	recovered       bool // see Recovered; set by Open

	// files is held while files are removed or renamed, as in retention, truncation and compaction. Lock order: files,
	// flush.mu, mu, then the locks of the epoch cache and the segments.
	files sync.Mutex

	// mu is the append lock. It guards every change of the log: append, roll, truncation, retention and the high
	// watermark. It is held across writes. It is held across a sync only for a truncation, for a roll of
	// a durable log with unsynced records, and to write gregor-losses, gregor-transactions or a rebuilt transaction
	// index. Readers never scan a segment while they hold it.
	mu struct {
		sync.Mutex
		closed          bool // never reset; implies that failure is set
		needsIndexFiles bool // the active segment lacks them; see unlockRolled
		recreated       bool // see Recreated
		newSegment      bool // the name of the active segment may not be durable before its first batch is
		// truncations increases whenever syncs and views that started earlier become invalid.
		//
		// Invariant: a sync, a compaction, a repair or a rebuild of the leader epochs takes effect only if truncations
		// is the same as when it began.
		truncations uint32
		producers   *producer.State
		snapshots   producer.Snapshots
		losses      *recovery.LossFile // nil for none
		created     time.Time          // of the active segment, in this process
		jitterMs    int64              // of the active segment

		// unsynced lists the sealed segments that have not been synced yet, in ascending order.
		unsynced []*segment.Segment

		loadedFiles *loadedFiles // nil unless the log was opened from a CleanState
	}

	placeholders placeholderHints // next to offsets, because ListOffsets reads both for thousands of logs
	offsets      offsets          // changed under mu, read without it

	// uploaded is the offset after the tiered end, and is changed under mu. It is not monotonic: SetTieredEnd and a
	// truncation may lower it, and it returns to 0 when tiering is switched off.
	uploaded atomic.Int64

	staleStart atomic.Pointer[int64] // see ConfirmedLogStart; nil unless storing the log start offset has failed

	gaps atomic.Pointer[gaps] // nil for none; changed under mu

	retention atomic.Pointer[retentionState] // nil until needed

	txns      *txnindex.Index
	summaries summaryFile
	epochs    *epoch.Cache
	flush     flusher
	commit    atomic.Pointer[commitState] // see commits
	pins      pins

	retired retiredSegments

	loaded *loadResult // nil if the log was opened from a CleanState
	disk   *Disk

	// failure is set once, by the first failed operation or by Close.
	failure atomic.Pointer[StorageError]
}

// A loadResult is what recovery has found.
type loadResult struct {
	bytesTruncated int64 // see BytesTruncated
	recoveredEnd   int64 // see RecoveredEnd
}

// Dir returns the directory of the log.
func (l *Log) Dir() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.dirLocked()
}

func (l *Log) dirLocked() string { return l.mu.snapshots.Dir }

// Partition returns the partition of the log.
func (l *Log) Partition() topic.Partition { return l.partition }

// TopicID returns the id of the topic, zero if the directory has none and none was given.
func (l *Log) TopicID() uuid.UUID { return *l.topicID.Load() }

// Offsets returns the state of the log, an immutable snapshot.
func (l *Log) Offsets() *Offsets { return l.offsets.Load() }

// DataEnd returns the offset after the last batch. It is below the log end after a truncation into a gap or into a
// batch, which is removed as a whole.
func (l *Log) DataEnd() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.offsets.dataEnd()
}

// Config returns the current configuration.
func (l *Log) Config() Config { return *l.config.Load() }

// Recreated reports whether the directory of the log was missing at startup, so that the log was created empty at its
// former end and has lost all earlier records.
func (l *Log) Recreated() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.mu.recreated
}

// MinInsyncReplicas returns min.insync.replicas. Every append needs it, and this avoids copying the Config.
func (l *Log) MinInsyncReplicas() int { return l.config.Load().MinInsyncReplicas }

// SetConfig changes the configuration. A change of preallocate takes effect with the next segment. Switching
// tiering off raises the log start to the local start.
func (l *Log) SetConfig(c Config) {
	if l.Tiered() && !c.Tiered {
		// The log start rises to the first segment. If the stored epochs still started below it after a crash, recovery
		// would report missing segments.
		defer l.runLater(l.SyncEpochs)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.config.Store(l.disk.shareConfig(c.forPartition(l.partition)))
	if !l.Tiered() {
		l.endTieringLocked()
	}
	l.offsets.Load().active().SetIndexLimits(c.indexInterval(), c.SegmentIndexBytes)
	l.MarkChanged()
}

// Failed returns the *StorageError for which the log rejects writes, or nil.
func (l *Log) Failed() error {
	if e := l.failure.Load(); e != nil {
		return e
	}
	return nil
}

// prepare runs before every change. It checks that the log has not failed and that partition.metadata is on disk.
func (l *Log) prepare() error {
	if e := l.failure.Load(); e != nil {
		return e
	}
	if l.metadataPending.Load() {
		return l.syncMetadata()
	}
	return nil
}

// usableLocked returns an error if the log failed or was closed while the caller waited for the lock.
func (l *Log) usableLocked() error {
	if e := l.failure.Load(); e != nil {
		return e
	}
	return nil
}

// syncMetadata writes partition.metadata if it is still pending.
func (l *Log) syncMetadata() error {
	dir, unlock := l.epochs.LockDir()
	defer unlock()
	if !l.metadataPending.Load() { // another caller has written it during the wait for the lock
		return nil
	}
	path := filepath.Join(dir, checkpoint.PartitionMetadataFile)
	if err := checkpoint.WritePartitionMetadata(l.fs, path, l.TopicID()); err != nil {
		return l.stepError("write partition.metadata", err)
	}
	l.metadataPending.Store(false)
	return nil
}

// loadMetadata compares the topic ID on disk with the given one. A log from an old broker has none and gets the given
// one (KAFKA-16814).
func (l *Log) loadMetadata(o *Options) error {
	id := o.TopicID
	if o.TopicIDRead {
		l.topicID.Store(&id)
		return nil
	}
	m, err := checkpoint.ReadPartitionMetadata(l.fs, filepath.Join(o.Dir, checkpoint.PartitionMetadataFile))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		l.metadataPending.Store(!id.IsZero())
	case errors.Is(err, checkpoint.ErrCorrupt):
		l.logger.Error("partition.metadata is corrupt; using the topic ID from the cluster metadata, if any",
			"partition", l.partition,
			"id", id,
			"err", err)
		l.metadataPending.Store(!id.IsZero())
	case err != nil:
		return err
	case id.IsZero():
		id = m.TopicID
	case id != m.TopicID:
		return fmt.Errorf("%v: %w: found %v in %s, expected %v",
			l.partition, ErrInconsistentTopicID, m.TopicID, o.Dir, id)
	}
	l.topicID.Store(&id)
	return nil
}

// SetHighWatermark moves the high watermark forward or backward to offset, clamped to the log, and returns the new
// value. Followers use it to adopt the leader's high watermark.
func (l *Log) SetHighWatermark(offset int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := l.offsets.Load()
	offset = min(max(offset, o.LocalStart()), o.End) // remote records are committed, and the leader may be ahead
	if offset != o.HighWatermark {
		l.offsets.moveHighWatermark(offset, l.mu.producers)
	}
	return offset
}

// IncrementHighWatermark moves the high watermark forward, to the log end at most, and
// reports whether it moved.
func (l *Log) IncrementHighWatermark(offset int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.incrementHighWatermarkLocked(offset)
}

// TryIncrementHighWatermark is IncrementHighWatermark for a caller that must not wait. ok is false if the log is busy.
func (l *Log) TryIncrementHighWatermark(offset int64) (moved, ok bool) {
	if !l.mu.TryLock() {
		return false, false
	}
	defer l.mu.Unlock()
	return l.incrementHighWatermarkLocked(offset), true
}

func (l *Log) incrementHighWatermarkLocked(offset int64) bool {
	o := l.offsets.Load()
	if offset = min(offset, o.End); offset <= o.HighWatermark {
		return false
	}
	l.offsets.moveHighWatermark(offset, l.mu.producers)
	return true
}

// A SegmentInfo describes a segment.
type SegmentInfo struct {
	BaseOffset int64
	Size       int64
}

// Segments describes the segments, oldest first.
func (l *Log) Segments() []SegmentInfo {
	o := l.offsets.Load()
	list := make([]SegmentInfo, len(o.segments))
	for i, s := range o.segments {
		list[i] = SegmentInfo{s.BaseOffset(), s.Size()}
	}
	return list
}

// NumSegments returns the number of segments, at least one.
func (l *Log) NumSegments() int { return len(l.offsets.Load().segments) }

// Size returns the size of all .log files in bytes.
func (l *Log) Size() int64 {
	var size int64
	for _, s := range l.offsets.Load().segments {
		size += s.Size()
	}
	return size
}

// startSegmentLocked stores the creation time and the jitter of a new active segment, for the roll conditions.
func (l *Log) startSegmentLocked(base int64, c *Config) {
	l.mu.created = l.now()
	l.mu.jitterMs = 0
	if limit := min(c.SegmentJitterMs, c.SegmentMs); limit > 0 {
		l.mu.jitterMs = rollJitter(l.disk.RollSeed, l.partition, base, limit)
	}
}

// rollJitter returns a pseudo-random number in [0, limit) that is fixed for a segment.
func rollJitter(seed uint64, p topic.Partition, base, limit int64) int64 {
	name := fnv.New64a()
	fmt.Fprintf(name, "%v %d", p, base)
	return rand.New(rand.NewPCG(seed, name.Sum64())).Int64N(limit)
}

// RenameDir renames the log's directory within its parent: to the -delete name, or from a -future name to the live one.
// It waits for a running deletion of segments, which uses the old name.
func (l *Log) RenameDir(dir string) error {
	l.files.Lock()
	defer l.files.Unlock()
	if err := l.leaveJournal(); err != nil {
		return err
	}
	defer l.rejoinJournal()
	return l.syncOnce(func() error { return l.renameDir(dir) })
}

// renameDir must run in place of a sync, so that no sync uses the old name.
func (l *Log) renameDir(dir string) error {
	if err := l.syncEpochsSoon(); err != nil { // a full disk must not prevent a deletion
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	// Retired segments must learn the new name too, or their removal would not find the files.
	segments := append(l.retired.list(), l.offsets.Load().segments...)
	rename := func() error { return segment.RenameDir(l.fs, l.dirLocked(), dir, segments) }
	if err := l.epochs.MoveDir(dir, rename); err != nil {
		return l.stepError("rename", err)
	}
	l.mu.snapshots.Dir = dir
	l.txns.DirRenamed()
	l.setDirName(dir)
	return nil
}
