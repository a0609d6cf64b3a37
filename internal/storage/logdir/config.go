package logdir

import (
	"io"
	"log/slog"
	"math"
	"time"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/storage/diskspace"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/random"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// A Config holds the broker-level settings. DefaultConfig returns Kafka's defaults. An interval of zero disables its
// task.
type Config struct {
	FS          vfs.FS         // nil means the host's file system
	Caches      segment.Caches // shared by all segments; the zero value means new caches
	Dirs        []string       // log.dirs, or log.dir; ties in placement go to the first
	Cordoned    []string       // cordoned.log.dirs, a subset of Dirs
	MetadataDir string         // metadata.log.dir; "" means the first of Dirs
	NodeID      int32          // node.id; if negative, the one in meta.properties, or 1
	ClusterID   string         // if "", the one in meta.properties, or a new one

	RecoveryThreads int // num.recovery.threads.per.data.dir

	RetentionInterval      time.Duration // log.retention.check.interval.ms
	FlushInterval          time.Duration // log.flush.scheduler.interval.ms
	RecoveryPointInterval  time.Duration // log.flush.offset.checkpoint.interval.ms
	LogStartInterval       time.Duration // log.flush.start.offset.checkpoint.interval.ms
	HighWatermarkInterval  time.Duration // replica.high.watermark.checkpoint.interval.ms
	ProducerExpiryInterval time.Duration // producer.id.expiration.check.interval.ms
	InitialTaskDelay       time.Duration // log.initial.task.delay.ms
	FileDeleteDelay        time.Duration // log.segment.delete.delay.ms, for whole partitions
	ProducerIDExpiration   time.Duration // producer.id.expiration.ms

	// CheckpointAfterFlush makes the flusher store the recovery points, in addition to RecoveryPointInterval.
	CheckpointAfterFlush bool

	// NoMargins keeps logs from reserving offsets after a crash. It is for directories whose writes are not kept, or
	// are repeated.
	NoMargins bool

	// JournalMemory limits the buffers of all journals together. 0 means that each log syncs its own files.
	JournalMemory int64

	DiskReserve         int64         // gregor.disk.reserve.bytes; 0 disables the reserve
	ScrubInterval       time.Duration // gregor.scrub.interval.ms
	ScrubBytesPerSecond int64         // gregor.scrub.bytes.per.second

	// Space is the ledger through which FS writes, with all directories. Nil means that only the periodic check finds a
	// full disk.
	Space *diskspace.Ledger
	// OnSpace, if not nil, receives the results of the periodic check.
	OnSpace func(dir string, total, free int64)

	MoverThreads int   // num.replica.alter.log.dirs.threads; 0 means one per directory
	MoveRate     int64 // replica.alter.log.dirs.io.max.bytes.per.second; 0 means no limit

	Logger *slog.Logger     // nil discards log messages
	Now    func() time.Time // nil means time.Now
	Random io.Reader        // source of IDs, names and jitter, must not fail; nil means the host's

	// NewClusterID returns the cluster ID to use if neither the directories nor the configuration have one. If it is
	// nil, the ID is generated from Random.
	NewClusterID func() (string, error)

	// Check, if not nil, is called by Open after all directories are locked and read, and before anything is written.
	// If it returns an error, Open fails with it.
	Check func(Inspection) error

	// Registered, if not nil, returns a copy of the directory IDs that the cluster metadata lists for a broker. Open
	// calls it after Check, to restore a directory.id that is missing from meta.properties (see lostDirectoryID).
	Registered func(nodeID int32) []uuid.UUID

	// OnDirFailure is called when a directory goes offline after Open, once its logs are closed and its lock is
	// released. It runs on one of the manager's goroutines and may call any method of the manager except Close.
	OnDirFailure func(dir string, id uuid.UUID, err error)

	// ReplaceLog must block appends to the partition, call open, and switch the partition to the log that open returns,
	// if that is not nil. It may hold locks that are also held during calls to the manager. If ReplaceLog is nil, the
	// manager just calls open.
	ReplaceLog func(p topic.Partition, open func() (*commitlog.Log, error)) error
	// Cleaner compacts the logs. If it is nil, compacted logs are neither compacted nor subject to retention.
	Cleaner Cleaner

	// State counts and limits the memory of the logs. It may be nil.
	State *statebudget.Ledger
	// Producers limits the memory of the producer states. It may be nil.
	Producers *producer.Pool

	// Holds decides whether retention may delete segments. It may be nil.
	Holds hold.Gate

	// OnMoved, if not nil, is called after a partition has moved to another directory.
	OnMoved func(p topic.Partition, topicID, dirID uuid.UUID)
}

// DefaultConfig returns Kafka's defaults, with no directory.
func DefaultConfig() Config {
	return Config{
		NodeID:                 -1,
		RecoveryThreads:        2,
		RetentionInterval:      5 * time.Minute,
		FlushInterval:          defaultFlushInterval,
		CheckpointAfterFlush:   true,
		RecoveryPointInterval:  time.Minute,
		LogStartInterval:       time.Minute,
		HighWatermarkInterval:  5 * time.Second,
		ProducerExpiryInterval: 10 * time.Minute,
		InitialTaskDelay:       30 * time.Second,
		FileDeleteDelay:        time.Minute,
		ProducerIDExpiration:   24 * time.Hour,
		MoveRate:               math.MaxInt64,
		JournalMemory:          math.MaxInt64,
		DiskReserve:            64 << 20,
		ScrubInterval:          7 * 24 * time.Hour,
		ScrubBytesPerSecond:    10 << 20,
	}
}

func (c *Config) complete() {
	if c.FS == nil {
		c.FS = vfs.OS
	}
	if c.Caches == (segment.Caches{}) {
		c.Caches = segment.NewCaches()
	}
	if c.MetadataDir == "" && len(c.Dirs) > 0 {
		c.MetadataDir = c.Dirs[0]
	}
	c.RecoveryThreads = max(c.RecoveryThreads, 1)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Random == nil {
		c.Random = random.Host("log directories")
	}
	if c.NewClusterID == nil {
		c.NewClusterID = func() (string, error) { return uuid.From(c.Random).String(), nil }
	}
	if c.Now == nil {
		c.Now = time.Now
	}
	if c.ReplaceLog == nil {
		c.ReplaceLog = func(_ topic.Partition, open func() (*commitlog.Log, error)) error {
			_, err := open()
			return err
		}
	}
	if c.Cleaner == nil {
		c.Cleaner = noCleaner{}
	}
	if c.OnDirFailure == nil {
		c.OnDirFailure = func(string, uuid.UUID, error) {}
	}
}

// LoadOptions give Load access to the cluster metadata.
type LoadOptions struct {
	// LogConfig returns the settings of a topic. If it is nil, all topics get the defaults.
	LogConfig func(topicName string) commitlog.Config
	// Decide chooses what to do with a partition directory. FoundPartition.TopicID is zero if the directory has none,
	// as before Kafka 2.8. Decide is called concurrently. If it is nil, all partitions are kept.
	Decide func(FoundPartition) Decision
	// Belongs reports whether a partition that has checkpoint entries but no directory is assigned to this broker. If
	// it is nil, all such partitions are.
	Belongs func(topic.Partition) bool
	// InSyncElsewhere, if not nil, reports whether another broker has an in-sync or eligible leader replica of a
	// partition.
	InSyncElsewhere func(topic.Partition) bool
	// Replicated, if not nil, reports whether a partition has more than one replica.
	Replicated func(topic.Partition) bool
	// LeaderEpoch, if not nil, returns the latest leader epoch of a partition, or -1.
	LeaderEpoch func(topic.Partition) int32
	// TopicID, if not nil, returns the topic ID for a kept partition whose directory has none. Load writes the ID to
	// the directory.
	TopicID func(topicName string) uuid.UUID
	// KeepsDeleted, if not nil, reports whether the logs that KeepDeleted has closed for a topic must stay.
	KeepsDeleted func(topicID uuid.UUID) bool
	// MissedDeletion, if not nil, returns a result for each partition that Load must pass to KeepDeleted instead of
	// Decide, and otherwise nil. It is called concurrently.
	MissedDeletion func(FoundPartition) *MissedDeletion
}
