// Package undeletion has the messages of extension.UndeleteTag: what `gregor topics` and the console request from a broker
// about deleted topics, and what that broker requests from the others.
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
)

// A Request concerns all deleted topics for List, and otherwise the one that has both the name and the ID.
type Request struct {
	Action Action    `json:"action"`
	Topic  string    `json:"topic,omitempty"`
	ID     uuid.UUID `json:"id,omitzero"`

	As           string `json:"as,omitempty"`           // for Undelete: the name that the topic gets
	ValidateOnly bool   `json:"validateOnly,omitempty"` // for Undelete
	Deletion     int64  `json:"deletion,omitempty"`     // for Survey: the metadata offset of the deletion
}

// A Response has an Error, or the fields of its Action.
type Response struct {
	Error string `json:"error,omitempty"`

	Listing   *Listing   `json:"listing,omitempty"`
	Undeleted *Undeleted `json:"undeleted,omitempty"`
	Logs      []Log      `json:"logs,omitempty"`
}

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
