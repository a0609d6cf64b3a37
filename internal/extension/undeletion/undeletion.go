// Package undeletion has the messages of extension.UndeleteTag: what `gregor topics` and the console request from a broker
// about deleted topics and records, and what that broker requests from the others.
package undeletion

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// ProtectionKey is the topic config that makes the controller reject the deletion of a topic.
const ProtectionKey = "gregor.deletion.protection"

// An Action says what a Request does.
type Action string

const (
	List     Action = "list"
	Undelete Action = "undelete"
	Purge    Action = "purge"
	Survey   Action = "survey" // between brokers: describe the kept logs of a topic

	// These concern the records that only a changed setting has deleted from a topic that still exists.
	ListRecords     Action = "list-records"
	UndeleteRecords Action = "undelete-records"
	PurgeRecords    Action = "purge-records"
	SurveyRecords   Action = "survey-records"  // between brokers: describe the changes that the broker has noticed
	ConfirmChange   Action = "confirm-change"  // between brokers: apply the current settings of a topic
	SurveySettings  Action = "survey-settings" // between brokers: describe the retention that the broker applies
)

// A Request concerns all topics for List, ListRecords and SurveyRecords, and otherwise the one that has both the name
// and the ID.
type Request struct {
	Action Action    `json:"action"`
	Topic  string    `json:"topic,omitempty"`
	ID     uuid.UUID `json:"id,omitzero"`

	As           string `json:"as,omitempty"`           // for Undelete: the name that the topic gets
	ValidateOnly bool   `json:"validateOnly,omitempty"` // for Undelete and UndeleteRecords
	Deletion     int64  `json:"deletion,omitempty"`     // between brokers: the metadata offset to apply first

	// AllowWiderAccess lets Undelete give the records more readers than they had.
	AllowWiderAccess bool `json:"allowWiderAccess,omitempty"`
}

// A Response has an Error, or the fields of its Action.
type Response struct {
	Error string `json:"error,omitempty"`

	Listing   *Listing   `json:"listing,omitempty"`
	Undeleted *Undeleted `json:"undeleted,omitempty"`
	Logs      []Log      `json:"logs,omitempty"`
	Records   []Records  `json:"records,omitempty"` // ordered by topic
	Silent    []int32    `json:"silent,omitempty"`  // the brokers whose part of Records is unknown
	Settings  *Settings  `json:"settings,omitempty"`
	Disabled  string     `json:"disabled,omitempty"` // for ListRecords: why records that are deleted now have no grace period
}

// Settings describes the retention that a broker applies.
type Settings struct {
	Defaults map[string]string `json:"defaults"` // what topics inherit
	Given    map[string]string `json:"given"`    // the keys of its configuration file that decide this
	Changes  []Change          `json:"changes,omitempty"`
}

// A Change is a change of a topic's settings that deletes more records; see ownership.Shortening.
type Change struct {
	TopicID        uuid.UUID         `json:"topicId"`
	Former         map[string]string `json:"former"`
	Recent         int64             `json:"recent"`
	Ends           map[int32]int64   `json:"ends"`
	CompactionFrom int64             `json:"compactionFrom,omitempty"`
}

// Records describes what a changed setting deletes from a topic, and what the brokers still keep of that.
type Records struct {
	Topic string    `json:"topic"`
	ID    uuid.UUID `json:"id"`

	// Offsets is the number of offsets that are deleted for clients, and still kept. The first of them go at Expires.
	Offsets int64     `json:"offsets"`
	Expires time.Time `json:"expires,omitzero"`
	// Compaction is when compaction begins to apply the changed settings. It is zero unless it is waiting.
	Compaction time.Time `json:"compaction,omitzero"`
	// Configs are the topic configs that undo the change. There are none if it is undone already, or if they would
	// switch on deletion.
	Configs map[string]string `json:"configs,omitempty"`
}

// CanUndo reports whether UndeleteRecords would change anything.
func (r Records) CanUndo() bool { return r.Offsets > 0 || len(r.Configs) > 0 }

// A Listing has the deleted topics whose data the cluster keeps.
type Listing struct {
	Topics []Topic `json:"topics"` // ordered by name, and then by the time of the deletion

	Disabled string `json:"disabled,omitempty"` // why a topic that is deleted now would not be kept
	Stale    string `json:"stale,omitempty"`    // why the broker could not confirm that the list is current
}

// A Topic is a deleted topic.
type Topic struct {
	Name       string    `json:"name"`
	ID         uuid.UUID `json:"id"`
	Partitions int       `json:"partitions"`
	Deleted    time.Time `json:"deleted"`
	Expires    time.Time `json:"expires"` // the end of the grace period
}

// Undeleted is the result of an undelete.
type Undeleted struct {
	Name       string    `json:"name"`
	FormerName string    `json:"formerName"`
	ID         uuid.UUID `json:"id"`
	Partitions int       `json:"partitions"`
	Offsets    int64     `json:"offsets"` // the sum over all partitions of the log end offset minus the log start offset
	Warnings   []string  `json:"warnings,omitempty"`
}

// A Log is a broker's complete copy of its replica of a deleted partition.
type Log struct {
	Partition int32     `json:"partition"`
	Directory uuid.UUID `json:"directory"`

	// ClosedIn is the leader epoch in which the replica was running when the broker applied the deletion. It is -1 if the
	// replica was not running, so that a crash or an old disk may have cost it records.
	ClosedIn int32 `json:"closedIn"`

	LastEpoch     int32 `json:"lastEpoch"` // of the last record, or -1
	Start         int64 `json:"start"`
	HighWatermark int64 `json:"highWatermark"`
	End           int64 `json:"end"`

	OpenProducers []int64 `json:"openProducers,omitempty"` // the producer IDs that have a transaction without a marker
}
