package extension

import "time"

// TierRebuildTag carries the messages of `gregor tier rebuild`.
const TierRebuildTag = 10_500

var _ = declare(
	Entry{
		Kind: TaggedField, In: "DescribeCluster", Number: TierRebuildTag, Permission: alterCluster,
		Codec:   "request: JSON (`extension.RebuildOrder`); response: JSON (`extension.RebuildReport`)",
		Purpose: "starts or polls a step of `gregor tier rebuild`",
	},
)

// A RebuildStep is a part of a rebuild. All brokers finish one step before the next starts.
type RebuildStep string

// The steps, in order.
const (
	RebuildInspect RebuildStep = "inspect" // find the corrupt and incomplete partitions of __remote_log_metadata
	RebuildSalvage RebuildStep = "salvage" // make the corrupt ones readable
	RebuildAttach  RebuildStep = "attach"  // record the segments that only the bucket knows
	RebuildSeal    RebuildStep = "seal"    // declare the partitions complete
)

// A RebuildOrder starts a step for the partitions that a broker leads. Repeating it polls the step.
type RebuildOrder struct {
	Run      string      `json:"run"` // identifies one run of the command
	Step     RebuildStep `json:"step"`
	DryRun   bool        `json:"dryRun"`
	Affected []int32     `json:"affected"` // partitions of __remote_log_metadata
	Exclude  []string    `json:"exclude"`  // segment IDs
}

// A RebuildReport is the state of a step on one broker.
type RebuildReport struct {
	Finished bool   `json:"finished"`
	Error    string `json:"error,omitempty"`
	Listed   int    `json:"listed"` // segments found so far
	Read     int    `json:"read"`   // those of them that have been examined

	// Total is the number of partitions that all brokers together must report for inspect and attach.
	Total int `json:"total"`

	// These are partitions of __remote_log_metadata.
	Handled    []int32 `json:"handled"`
	Corrupt    []int32 `json:"corrupt"`
	Incomplete []int32 `json:"incomplete"`

	Partitions []RebuiltPartition `json:"partitions"`
}

// A RebuiltPartition is the result for one tiered partition. The numbers count segments.
type RebuiltPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Known     int    `json:"known"`
	Added     int    `json:"added"`
	Expired   int    `json:"expired"` // added, and older than the topic's retention.ms

	Skipped   map[string]int    `json:"skipped,omitempty"`   // by reason
	Conflicts []SegmentConflict `json:"conflicts,omitempty"` // the first ones
	Missing   []OffsetRange     `json:"missing,omitempty"`   // neither on the leader's disk nor in a usable segment
	Error     string            `json:"error,omitempty"`
}

// An OffsetRange includes both of its offsets.
type OffsetRange struct {
	First int64 `json:"firstOffset"`
	Last  int64 `json:"lastOffset"`
}

// A SegmentConflict is two segments that have different records, although both fit the log.
type SegmentConflict [2]ConflictingSegment

// A ConflictingSegment is one side of a SegmentConflict.
type ConflictingSegment struct {
	ID string `json:"id"`
	OffsetRange
	Uploaded time.Time `json:"uploaded"`
}
