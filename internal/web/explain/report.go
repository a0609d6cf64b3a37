// Package explain presents the state of log compaction and tiering. Its types define the JSON that a broker returns to
// `gregor explain` and `gregor topics clean`, and that --json prints. They also render themselves as text.
package explain

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
	"github.com/gregor-kafka/gregor/internal/tier"
)

// A Report explains the compaction of a topic: why records are retained and when they will be removed.
type Report struct {
	Topic      string      `json:"topic"`
	Partitions []Partition `json:"partitions"`
	Cleaner    Overview    `json:"cleaner"`

	// TierProblems lists the broker's problems with tiered storage, if the topic is tiered.
	TierProblems []string `json:"tierProblems,omitempty"`
}

// An Overview is the state of the log cleaner, which all topics share.
type Overview struct {
	Enabled bool `json:"enabled"`
	Threads int  `json:"threads"`
	// Running lists the compactions in progress, including forced ones.
	Running []Running `json:"running,omitempty"`
	// Next is the log that an idle thread would compact now, or nil if no log is due.
	Next      *Next                `json:"next,omitempty"`
	BackoffMs int64                `json:"backoffMs"`
	Skipped   map[cleaner.Skip]int `json:"skipped,omitempty"` // number of compacted logs that are not due, by reason
}

// A Running is a compaction in progress.
type Running struct {
	Partition string   `json:"partition"`
	Progress  Progress `json:"progress"`
}

// A Next is the log that will be compacted next.
type Next struct {
	Partition  string  `json:"partition"`
	DirtyRatio float64 `json:"dirtyRatio"`
	Overdue    bool    `json:"overdue"` // max.compaction.lag.ms is exceeded
}

// A Partition is the compaction state of one partition. Sizes count only .log files.
type Partition struct {
	Partition int32  `json:"partition"`
	Directory string `json:"directory"`
	Compacted bool   `json:"compacted"`
	Deleted   bool   `json:"retention"` // cleanup.policy includes delete
	State     string `json:"state"`     // idle, cleaning, deleting, aborted or paused

	Segments       int   `json:"segments"`
	Bytes          int64 `json:"bytes"`
	CleanBytes     int64 `json:"cleanBytes"`     // below the first dirty offset
	CleanableBytes int64 `json:"cleanableBytes"` // dirty and eligible for compaction
	HeldBytes      int64 `json:"heldBytes"`      // dirty but not yet eligible

	DirtyRatio    float64      `json:"dirtyRatio"`
	MinDirtyRatio float64      `json:"minDirtyRatio"`
	MissingBytes  int64        `json:"missingBytes"` // additional cleanable bytes needed to reach MinDirtyRatio
	Due           bool         `json:"due"`
	Skip          cleaner.Skip `json:"skip,omitempty"` // why it is not due
	Uncleanable   string       `json:"uncleanable,omitempty"`

	// OverdueAt is when max.compaction.lag.ms makes the log due, regardless of its dirty ratio.
	OverdueAt *time.Time `json:"overdueAt,omitempty"`

	LogStart         int64 `json:"logStart"`
	FirstDirty       int64 `json:"firstDirty"`
	FirstUncleanable int64 `json:"firstUncleanable"`
	LastStable       int64 `json:"lastStable"`
	HighWatermark    int64 `json:"highWatermark"`
	End              int64 `json:"end"`

	// Limit is the reason why compaction cannot go past FirstUncleanable.
	Limit       cleaner.Limit    `json:"limit,omitempty"`
	Transaction *OpenTransaction `json:"transaction,omitempty"`
	// YoungUntil is when the segment at FirstUncleanable becomes older than min.compaction.lag.ms.
	YoungUntil *time.Time `json:"youngUntil,omitempty"`

	// OutOfSync lists the out-of-sync replicas because of which tombstones and transaction markers are retained past
	// delete.retention.ms.
	OutOfSync []int32 `json:"outOfSync,omitempty"`

	// Undecided lists the transactions whose marker was lost to corruption.
	Undecided []UndecidedTxn `json:"undecided,omitempty"`

	Tier *tier.PartitionStatus `json:"tier,omitempty"` // nil unless the partition is tiered

	Progress *Progress `json:"progress,omitempty"`
	Last     *Outcome  `json:"last,omitempty"` // most recent compaction since startup
}

// An UndecidedTxn is a transaction whose marker is lost, so it is unknown whether it was committed or aborted.
type UndecidedTxn struct {
	ProducerID  int64 `json:"producerId"`
	FirstOffset int64 `json:"firstOffset"`
	EndOffset   int64 `json:"endOffset"` // the offset after its last record
}

// An OpenTransaction holds back the last stable offset.
type OpenTransaction struct {
	ProducerID    int64     `json:"producerId"`
	ProducerEpoch int16     `json:"producerEpoch"`
	FirstOffset   int64     `json:"firstOffset"`
	Since         time.Time `json:"since"`     // timestamp of its first batch, set by the producer
	LastWrite     time.Time `json:"lastWrite"` // timestamp of its last batch
}

// A Progress is the progress of a running compaction, with an estimate of the remaining time.
type Progress struct {
	Phase          string  `json:"phase"` // map or rewrite
	MapBytes       int64   `json:"mapBytes"`
	MapTotal       int64   `json:"mapTotalBytes"`
	ReadBytes      int64   `json:"readBytes"`
	ReadTotal      int64   `json:"readTotalBytes"`
	WrittenBytes   int64   `json:"writtenBytes"`
	Records        int64   `json:"records"`
	ElapsedMs      int64   `json:"elapsedMs"`
	BytesPerSecond float64 `json:"bytesPerSecond"` // read rate over both phases
	RemainingMs    int64   `json:"remainingMs"`    // -1 if there is no estimate yet
	Forced         bool    `json:"forced,omitempty"`
}

// An Outcome is the result of one compaction, or of the consecutive rounds of a forced compaction of one log. It is
// immutable.
type Outcome struct {
	Partition string    `json:"partition"`
	Started   time.Time `json:"started"`
	TookMs    int64     `json:"tookMs"`
	Rounds    int       `json:"rounds"`
	Forced    bool      `json:"forced,omitempty"`
	Error     string    `json:"error,omitempty"`

	FirstDirty  int64   `json:"firstDirty"` // offsets [FirstDirty, EndOffset) are clean now
	EndOffset   int64   `json:"endOffset"`
	BytesBefore int64   `json:"bytesBefore"` // size of the whole log
	BytesAfter  int64   `json:"bytesAfter"`
	Rate        float64 `json:"bytesPerSecond"` // counts reads and writes

	BytesRead      int64   `json:"bytesRead"` // in both phases
	BytesWritten   int64   `json:"bytesWritten"`
	RecordsRead    int64   `json:"recordsRead"`
	RecordsKept    int64   `json:"recordsKept"`
	MapKeys        int64   `json:"mapKeys"`
	MapUtilization float64 `json:"mapUtilization"`
	Damaged        int     `json:"damagedSegments,omitempty"`

	Removed Removed `json:"removed"`
}

// Removed counts the records that compaction removed, by reason.
type Removed struct {
	Superseded int64 `json:"superseded"` // a later record has the same key
	Tombstones int64 `json:"tombstones"` // older than delete.retention.ms
	Aborted    int64 `json:"aborted"`    // records of aborted transactions
	Keyless    int64 `json:"keyless"`
	Markers    int64 `json:"markers"` // markers of transactions that have no records left
}
