// Package logview has the description of a partition's log that its leader gives to clients, and puts into words why a
// record is still there. It has only plain structs and pure functions. Package inspect collects the facts.
//
// A description is visible to every user who may read the topic. It therefore has no group IDs, transactional IDs, file
// paths or error messages of the storage. Configs, and the predictions that reveal them, are only for users who may also
// describe the topic's configs. All ranges of offsets exclude their end.
package logview

import "time"

// A Query selects what a leader describes.
type Query struct {
	Offset *int64 `json:"offset,omitempty"` // the record to explain; nil to describe the log
}

// A Response has exactly one of its fields.
type Response struct {
	Log         *Log         `json:"log,omitempty"`
	Explanation *Explanation `json:"explanation,omitempty"`
	Error       string       `json:"error,omitempty"`
}

// ListMax limits the leader epochs and the quarantined ranges in a Log.
const ListMax = 200

// A Log is the leader's log of a partition.
type Log struct {
	Now time.Time `json:"now"` // on the leader

	LogStart      int64 `json:"logStartOffset"`
	HiddenBelow   int64 `json:"hiddenBelowOffset,omitempty"` // the log start offset for clients during a grace period
	LocalStart    int64 `json:"localLogStartOffset"`
	LastStable    int64 `json:"lastStableOffset"`
	HighWatermark int64 `json:"highWatermark"`
	End           int64 `json:"logEndOffset"`

	Bytes         int64     `json:"bytes"` // counts a segment that is in both tiers once
	LocalBytes    int64     `json:"localBytes"`
	SegmentCount  int       `json:"segmentCount"`
	LocalSegments int       `json:"localSegments"`
	Segments      []Segment `json:"segments"` // oldest first; fewer than SegmentCount if some are merged into ranges

	// ConfigsHidden means that the user lacks the permission DescribeConfigs on the topic. The Log then has no Roll,
	// Retention, Compaction or TierPolicy, and no segment has Arrived or Expires.
	ConfigsHidden bool `json:"configsHidden,omitempty"`

	Roll       Roll        `json:"roll,omitzero"`
	Retention  Retention   `json:"retention,omitzero"`
	Tier       *Tier       `json:"tier,omitempty"`
	Compaction *Compaction `json:"compaction,omitempty"`
	Followers  []Follower  `json:"followers,omitempty"`

	Epochs          []Epoch       `json:"epochs,omitempty"` // the newest ListMax, oldest first
	EpochCount      int           `json:"epochCount"`
	Quarantine      []Quarantined `json:"quarantine,omitempty"` // the first ListMax
	QuarantineCount int           `json:"quarantineCount"`
}

// A Segment is one segment, or a range of consecutive segments that are stored in the same tiers.
type Segment struct {
	Base    int64     `json:"baseOffset"`
	End     int64     `json:"endOffset"`
	Count   int       `json:"segments"`
	Bytes   int64     `json:"bytes"`
	Newest  time.Time `json:"newestTimestamp,omitzero"`
	Arrived time.Time `json:"arrived,omitzero"` // when the leader got the last record, or uploaded a remote segment
	Expires time.Time `json:"expires,omitzero"` // by retention.ms; for a range, when its last segment does

	Local   bool `json:"local"`
	Remote  bool `json:"remote"`
	Active  bool `json:"active,omitempty"`
	Corrupt bool `json:"corrupt,omitempty"`
}

// A Roll has the conditions under which an append starts a new segment.
type Roll struct {
	After     time.Time `json:"after,omitzero"` // the timestamp that the appended record must exceed
	BytesLeft int64     `json:"bytesLeft"`
}

// Retention has the limits of a log, each negative if there is none, and what they remove next.
type Retention struct {
	// StayMs is how long a segment is kept after it has arrived, whatever its timestamps.
	StayMs int64 `json:"minimumStayMs,omitempty"`

	Enabled bool  `json:"enabled"` // cleanup.policy includes delete
	Ms      int64 `json:"ms"`
	Bytes   int64 `json:"bytes"`

	// CheckMs is the interval between retention checks of the local segments, or 0 if there are none. CheckKey sets it.
	CheckMs  int64  `json:"checkIntervalMs"`
	CheckKey string `json:"checkIntervalKey"`

	Next *Removal `json:"next,omitempty"` // nil for an empty log
}

// A Window encloses the time of an event, on the assumption that nothing more is written. Without Earliest, time alone
// does not cause the event. Without Latest, the event also depends on something other than time.
type Window struct {
	Earliest time.Time `json:"earliest,omitzero"`
	Latest   time.Time `json:"latest,omitzero"`
}

// The rules of a Removal, apart from the local limits of a tiered log.
const (
	ByTime     = "retention.ms"
	BySize     = "retention.bytes"
	ByLogStart = "log start offset"
)

// What a Removal can wait for.
const (
	ForHighWatermark = "high watermark"
	ForUpload        = "upload"
	ForMetadata      = "remote log metadata"
	ForClock         = "clock" // the leader deletes nothing by time
)

// A Removal predicts the deletion of the segments with the offsets [Base, End).
type Removal struct {
	Base int64 `json:"baseOffset"`
	End  int64 `json:"endOffset"`

	Rule string    `json:"rule,omitempty"`
	Due  time.Time `json:"due,omitzero"` // from when the rule allows the deletion; the next check then carries it out
	Window
	WaitsFor string `json:"waitsFor,omitempty"`

	// MissingBytes is how much more must be written after the first segment until the size limit deletes it, or 0.
	MissingBytes int64 `json:"missingBytes,omitempty"`
}

// A Tier is the state of tiered storage for a log.
type Tier struct {
	Loaded   bool  `json:"loaded"`    // the leader has loaded the remote log metadata
	End      int64 `json:"endOffset"` // of the uploaded records
	Bytes    int64 `json:"bytes"`
	Segments int   `json:"segments"`

	ReadProblem string `json:"readProblem,omitempty"` // why some remote records cannot be read

	*TierPolicy // nil if Log.ConfigsHidden
}

// A TierPolicy is the part of a Tier that reveals configs.
type TierPolicy struct {
	Upload     string `json:"upload,omitempty"` // what the next upload is doing or waiting for
	CheckMs    int64  `json:"checkIntervalMs"`  // of remote retention
	LocalMs    int64  `json:"localRetentionMs"`
	LocalBytes int64  `json:"localRetentionBytes"`

	NextLocal *Removal `json:"nextLocal,omitempty"` // what leaves the leader's disk next
}

// Compaction is the state of a compacted log in the cleaner.
type Compaction struct {
	CheckMs     int64 `json:"checkIntervalMs"` // 0 if the cleaner is disabled
	Uncleanable bool  `json:"uncleanable,omitempty"`

	FirstDirty       int64  `json:"firstDirtyOffset"`
	FirstUncleanable int64  `json:"firstUncleanableOffset"`
	Limit            string `json:"limit"` // what determines FirstUncleanable

	CleanBytes     int64 `json:"cleanBytes"`
	CleanableBytes int64 `json:"cleanableBytes"`
	HeldBytes      int64 `json:"heldBytes"`

	DirtyRatio    float64   `json:"dirtyRatio"`
	MinDirtyRatio float64   `json:"minDirtyRatio"`
	MissingBytes  int64     `json:"missingBytes"` // cleanable bytes that the log needs to exceed MinDirtyRatio
	Due           bool      `json:"due"`
	OverdueAt     time.Time `json:"overdueAt,omitzero"` // by max.compaction.lag.ms

	DeleteRetentionMs int64   `json:"deleteRetentionMs"`
	OutOfSync         []int32 `json:"outOfSync,omitempty"` // replicas for which tombstones and markers are kept

	Running *RunningCleaning `json:"running,omitempty"`
	Last    *LastCleaning    `json:"last,omitempty"` // since the leader's startup
}

// The limits of a cleaning, as package cleaner names them.
const (
	LimitActive        = "active segment"
	LimitTransaction   = "open transaction"
	LimitHighWatermark = "high watermark"
	LimitMinLag        = "min.compaction.lag.ms"
)

// A RunningCleaning is the progress of a cleaning.
type RunningCleaning struct {
	Phase       string  `json:"phase"`
	Done        float64 `json:"done"`        // from 0 to 1
	RemainingMs int64   `json:"remainingMs"` // -1 if not known yet
}

// A LastCleaning is the outcome of a cleaning.
type LastCleaning struct {
	Started     time.Time `json:"started"`
	Failed      bool      `json:"failed,omitempty"`
	BytesBefore int64     `json:"bytesBefore"`
	BytesAfter  int64     `json:"bytesAfter"`
	Removed     int64     `json:"removedRecords"`
}

// A Follower is the position of a replica, as of its last fetch. An offset is -1 if it has not fetched from this leader.
type Follower struct {
	Broker   int32     `json:"broker"`
	LogStart int64     `json:"logStartOffset"`
	End      int64     `json:"logEndOffset"`
	CaughtUp time.Time `json:"caughtUp,omitzero"` // when it last had all records; zero if it has them now, or never had
}

// An Epoch is the range of offsets that one leader wrote.
type Epoch struct {
	Epoch int32 `json:"epoch"`
	Start int64 `json:"startOffset"`
	End   int64 `json:"endOffset"`
}

// A Quarantined is a corrupt range of a segment.
type Quarantined struct {
	Segment int64 `json:"segment"` // base offset
	Start   int64 `json:"startOffset"`
	End     int64 `json:"endOffset"`
	Bytes   int64 `json:"bytes"`
}

// LastMs is the last millisecond of the year 9999, after which JSON cannot represent a time.
const LastMs = 253402300799999

// TimeOf converts a timestamp that a producer may have chosen. It returns the zero time for one that is not positive.
func TimeOf(ms int64) time.Time {
	if ms <= 0 {
		return time.Time{}
	}
	return time.UnixMilli(min(ms, LastMs)).UTC()
}

// after returns the time ms after t, or the zero time if that is too late for JSON.
func after(t time.Time, ms int64) time.Time {
	if t.IsZero() || ms >= LastMs-t.UnixMilli() {
		return time.Time{}
	}
	return TimeOf(t.UnixMilli() + ms)
}
