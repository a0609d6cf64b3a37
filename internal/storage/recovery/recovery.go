package recovery

import (
	"log/slog"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/epoch"
	"github.com/gregor-kafka/gregor/internal/storage/producer"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/storage/txnindex"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/vfs"
)

// Options describe the log to load.
type Options struct {
	FS        vfs.FS
	Dir       string // created if it is missing
	Partition topic.Partition
	TopicID   uuid.UUID // from partition.metadata, or zero
	Segment   segment.Config
	Compact   bool // cleanup.policy includes compact
	Durable   bool // it was written with flush.messages=1, so no record after an unsynced byte was committed
	Tiered    bool // the offsets between the log start and the first segment are in remote storage, and not lost

	// Replicated is true if another broker has a replica, from which a quarantined batch can be repaired.
	Replicated bool

	// NextEpoch is the first leader epoch that the cluster metadata has not given to the partition, or 0 if unknown.
	NextEpoch int32

	// RecoveryPoint, HighWatermark and LogStart come from the checkpoints of the log directory. 0 means no entry.
	RecoveryPoint, HighWatermark, LogStart int64
	LogStartKnown                          bool // LogStart has an entry, even if it is 0

	// Clean is true if the last shutdown was clean.
	Clean bool

	// EpochsShowStart is true if leader-epoch-checkpoint was written after the last deletion of old segments.
	EpochsShowStart bool

	// SizesAtShutdown has the size of each .log file at that clean shutdown, by base offset. It is nil if unknown.
	SizesAtShutdown map[int64]int64

	Now          time.Time
	Cutoff       int64            // for producer.Verifier
	Producers    *producer.Budget // limits the producer state; may be nil
	Meter        *Meter           // may be nil
	Logger       *slog.Logger
	OnCorruption func(path string, d segment.Damage) // see segment.Segment.OnCorruption
	OnAction     func(Action)                        // may be nil; it is called before each action is performed
}

// A Result is a loaded log.
type Result struct {
	Segments []*segment.Segment // sorted by base offset and never empty; the last one is active
	Unsynced []*segment.Segment // sealed segments that must be synced before the recovery point passes them
	Retired  []*segment.Segment // renamed to .deleted; the caller removes them

	LogStart, End, RecoveryPoint int64

	Epochs    *epoch.Cache
	Producers *producer.State
	Snapshots producer.Snapshots
	Txns      *txnindex.Index
	Losses    *LossFile
	Sealed    []txnindex.SealedSummary // from gregor-txn-summaries; the segments may have changed since

	BytesTruncated int64 // size of the torn tail
	Created        bool  // the directory was missing; its name is not durable yet
}

// Run scans the directory, plans the recovery and applies the plan, until no further scan is needed.
func Run(o *Options) (*Result, error) {
	var previous *Findings
	var retired []*segment.Segment
	created := false
	for {
		f, err := Scan(o, previous)
		if err != nil {
			return nil, err
		}
		p := NewPlan(f)
		r, err := Apply(f, p)
		if err != nil {
			return nil, err
		}
		retired = append(retired, r.Retired...)
		created = created || f.dir == nil
		if !p.Rescan {
			r.Retired = retired
			r.Created = created
			return r, nil
		}
		previous = f
	}
}
