package restore

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
)

// A Report says what a restore has restored and what is missing. It is the output of gregor tier restore and
// gregor backup restore.
type Report struct {
	DryRun    bool   `json:"dryRun"`
	Source    string `json:"source"`
	Tier      string `json:"tier"` // of the new cluster; empty for gregor backup restore
	ClusterID string `json:"clusterId"`

	// Backup is the ID or generation of the backup, and BackupTime the last change of its metadata. Both are empty without one.
	Backup     string    `json:"backup,omitempty"`
	BackupTime time.Time `json:"backupTime,omitzero"`

	Partial bool `json:"partial,omitempty"` // see archive.Snapshot.Partial

	ResumedBytes int64 `json:"resumedBytes,omitempty"` // of records that an interrupted run had written

	Nodes        []Node        `json:"nodes"`
	Topics       int           `json:"topics"` // without internal topics
	ACLs         int           `json:"acls"`
	Quotas       int           `json:"quotas,omitempty"`
	Groups       int           `json:"groups"`
	Partitions   []Partition   `json:"partitions"` // of the topics whose records are restored
	Missing      []Missing     `json:"missing"`
	MovedOffsets []MovedOffset `json:"movedOffsets"`
	Warnings     []string      `json:"warnings"`

	// Defaults are the lost brokers' settings that delete data. The new brokers' own apply only where they delete less.
	Defaults map[string]string `json:"defaults,omitempty"`
	Expiring []Expiring        `json:"expiring"`
}

// Expiring is a range of restored offsets that retention deletes as soon as the new cluster runs.
type Expiring = archive.Expiring

// A Node is a node of the new cluster.
type Node struct {
	ID  int32  `json:"id"`
	Dir string `json:"dir"`
}

// A Partition is a restored partition.
type Partition struct {
	Topic     string `json:"topic"`
	TopicID   string `json:"topicId"`
	Partition int32  `json:"partition"`
	LogStart  int64  `json:"logStartOffset"`
	End       int64  `json:"endOffset"` // after the last record from the bucket; the new markers follow
	Segments  int    `json:"segments"`
	Bytes     int64  `json:"bytes"`

	// AbortedTransactions counts the transactions that the restore has aborted because they are incomplete in the bucket.
	AbortedTransactions int `json:"abortedTransactions"`
}

// Missing is a range of offsets that the lost cluster had and the new one lacks. The lost cluster may have had further
// records after its last backup.
type Missing struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	FirstOffset int64  `json:"firstOffset"`
	LastOffset  int64  `json:"lastOffset"`
	Reason      string `json:"reason"`
}

// The values of Missing.Reason.
const (
	notTiered   = "the topic was not tiered"
	notUploaded = "not uploaded"
	leftOut     = "not uploaded before the time of --uploaded-before"
	expired     = "expired after the last backup, or lost from the bucket"
	lost        = "missing or corrupt in the bucket; transactions that overlap this range may be incomplete"
)

// A MovedOffset is a group's offset that was outside the restored log.
type MovedOffset = archive.MovedOffset
