package tier

import "time"

// Status is the state of tiered storage on one broker. Its JSON form is the response of GET /tier.
type Status struct {
	NodeID     int32             `json:"nodeId"`
	Store      string            `json:"store"`              // URL of the store
	Problems   []string          `json:"problems,omitempty"` // as in /health
	Partitions []PartitionStatus `json:"partitions"`         // sorted by topic and partition

	// Deletions lists the partitions of deleted topics that still have remote segments.
	Deletions []Deletion `json:"deletions,omitempty"`
}

// A PartitionStatus is the state of one replica in both tiers.
type PartitionStatus struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Leader    bool   `json:"leader"` // only the leader reports the lags, the explanations and the errors

	LogStart   int64 `json:"logStart"`   // first offset in either tier
	LocalStart int64 `json:"localStart"` // first offset on this broker's disk
	TieredEnd  int64 `json:"tieredEnd"`  // last offset in the store, or -1
	LastStable int64 `json:"lastStable"`
	End        int64 `json:"end"`

	LocalBytes     int64 `json:"localBytes"`
	RemoteBytes    int64 `json:"remoteBytes"` // before compression
	RemoteSegments int   `json:"remoteSegments"`

	MetadataEntries int `json:"metadataEntries"` // also counts the segments that are being copied or deleted

	// LagBytes and LagSegments count the sealed segments that are not uploaded. LagMs is the age of the oldest record
	// that is not uploaded, which may be in the active segment.
	LagBytes    int64 `json:"lagBytes"`
	LagSegments int   `json:"lagSegments"`
	LagMs       int64 `json:"lagMs"`

	// DeleteLagBytes and DeleteLagSegments count the segments that are due for deletion.
	DeleteLagBytes    int64 `json:"deleteLagBytes"`
	DeleteLagSegments int   `json:"deleteLagSegments"`

	// RetentionPercent and LocalRetentionPercent are the sizes relative to retention.bytes and local.retention.bytes, or 0.
	RetentionPercent      int64 `json:"retentionPercent"`
	LocalRetentionPercent int64 `json:"localRetentionPercent"`

	RetentionCheck time.Duration `json:"-"` // how long the last one took

	Upload    string `json:"upload,omitempty"`    // what the next upload is doing or waiting for
	Retention string `json:"retention,omitempty"` // why the oldest remote segment is not deleted yet

	// LastError is the error of the last upload or deletion, until one of the same kind succeeds.
	LastError   string     `json:"lastError,omitempty"`
	LastErrorAt *time.Time `json:"lastErrorAt,omitempty"`
}

// A Deletion is a partition that no longer exists but still has remote segments.
type Deletion struct {
	Topic     string `json:"topic"`
	TopicID   string `json:"topicId"`
	Partition int32  `json:"partition"`
	Segments  int    `json:"segments"`
	Bytes     int64  `json:"bytes"`
	State     string `json:"state"` // what the deletion is doing or waiting for
}
