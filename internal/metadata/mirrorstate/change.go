package mirrorstate

import (
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/mirroring"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Change asks the controller to change one mirror. It sets one of the fields from Create to Partitions. Repeating a Change is harmless.
type Change struct {
	Mirror string `json:"mirror"`
	// Created is that of the mirror. It keeps a late Change from applying to a new mirror with the same name.
	Created int64 `json:"created"`

	Create *Mirror               `json:"create,omitempty"`
	Alter  *mirroring.Definition `json:"alter,omitempty"`
	Pause  *bool                 `json:"pause,omitempty"`
	Delete *Deletion             `json:"delete,omitempty"`

	Sync       []SourceTopic     `json:"sync,omitempty"`
	Absences   []Absence         `json:"absences,omitempty"`
	Promote    *Promotion        `json:"promote,omitempty"`
	Drill      *DrillChange      `json:"drill,omitempty"`
	Access     *Access           `json:"access,omitempty"`
	Partitions []PartitionChange `json:"partitions,omitempty"`

	// Adopt lets Sync take over local topics with the same topic IDs. Only a command sets it, because that stops their producers.
	Adopt        bool `json:"adopt,omitempty"`
	ValidateOnly bool `json:"validateOnly,omitempty"`
}

// A Deletion removes a mirror.
type Deletion struct {
	Topics bool `json:"topics,omitempty"` // also delete its topics that are not promoted
}

// A SourceTopic is a topic of the source. The controller creates its copy or brings it up to date.
type SourceTopic struct {
	Name     string            `json:"name"`
	ID       uuid.UUID         `json:"id"`      // zero if the source has no topic IDs
	Epochs   []int32           `json:"epochs"`  // the leader epoch of each partition, or -1
	Configs  map[string]string `json:"configs"` // the effective values of the configs that are copied
	Handover Handover          `json:"handover,omitzero"`
	// Stale means that the source has not confirmed Configs, so pending ones must wait.
	Stale bool `json:"stale,omitempty"`

	ReplicasMin int16 `json:"replicasMin,omitempty"` // raises the cluster's default replication factor
}

// An Absence reports that the source has deleted a topic, or has it again.
type Absence struct {
	TopicID  uuid.UUID `json:"topicId"`
	Returned bool      `json:"returned,omitempty"`
}

// A Promotion ends the copying of topics.
type Promotion struct {
	Topics  []uuid.UUID `json:"topics"`
	Planned bool        `json:"planned,omitempty"`
	Close   bool        `json:"close,omitempty"` // see Mirror.Closed

	Defaults Defaults `json:"defaults,omitzero"` // for PromotedConfigs
}

// A PartitionChange changes a Partition. Except for Recover, it applies only in LeaderEpoch. Followers ask only for Repair.
type PartitionChange struct {
	TopicID     uuid.UUID `json:"topicId"`
	Partition   int32     `json:"partition"`
	LeaderEpoch int32     `json:"leaderEpoch"`

	Fail      string `json:"fail,omitempty"`
	CopyAgain bool   `json:"copyAgain,omitempty"` // with Fail
	Recover   bool   `json:"recover,omitempty"`
	Recovered bool   `json:"recovered,omitempty"`
	Kept      *int64 `json:"kept,omitempty"` // with Recovered; see Replacement

	CaughtUp   CaughtUp                `json:"caughtUp,omitzero"`
	Missed     *mirroring.Missed       `json:"missed,omitempty"` // one range
	Starts     *Starts                 `json:"starts,omitempty"`
	Repair     *RepairChange           `json:"repair,omitempty"`
	Aborted    []mirroring.Transaction `json:"aborted,omitempty"`
	PromotedAt *int64                  `json:"promotedAt,omitempty"`
	Markers    int64                   `json:"markers,omitempty"` // with PromotedAt
	Discarded  bool                    `json:"discarded,omitempty"`
}

// A Result is the controller's response to a Change.
type Result struct {
	Error string `json:"error,omitempty"` // the whole Change was rejected

	// Rejected has the reason for each element of Sync, Access.Quotas or Partitions that was not applied, by its index.
	Rejected map[int]string `json:"rejected,omitempty"`

	// Offset is an offset of the metadata log that includes the Change.
	Offset int64 `json:"offset"`
}

// EpochFor returns the leader epoch that a mirrored partition needs when it has epoch own, and its source has epoch source.
// It is raised well before the leader has to wait for that.
func EpochFor(own, source int32) int32 {
	if int64(own)-int64(source) >= (metadata.EpochMargin+metadata.EpochMarginMin)/2 {
		return own
	}
	return max(source, 0) + metadata.EpochMargin
}

// DeadLettersKey is copied only once the source has set it on a topic, because it has the same default in every cluster.
const DeadLettersKey = "errors.deadletterqueue.group.enable"

// ConfigKeys returns the topic configs that a copy has from the start. See Handover for the others.
func ConfigKeys() []string {
	keys := append(config.RetentionKeys(),
		"compression.type", DeadLettersKey, "max.message.bytes", "message.timestamp.after.max.ms", "message.timestamp.before.max.ms",
		"message.timestamp.type", "min.cleanable.dirty.ratio", "segment.bytes", "segment.ms")
	slices.Sort(keys)
	return keys
}
