package undeletestate

import (
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Change asks the controller to change the list of deleted topics. Repeating a Change is harmless.
type Change struct {
	Kind Kind `json:"kind"`

	// These identify one deletion, so that a late Change does not apply to a later one. Sync and Expire do not use them.
	ID       uuid.UUID `json:"id,omitzero"`
	Deletion int64     `json:"deletion,omitempty"`

	// For Undelete.
	Name         string   `json:"name,omitempty"`
	Surveys      []Survey `json:"surveys,omitempty"`
	ValidateOnly bool     `json:"validateOnly,omitempty"`

	// For EndTransaction.
	ProducerID int64 `json:"producerId,omitempty"`
	Committed  bool  `json:"committed,omitempty"`
}

// A Kind says what a Change does.
type Kind string

const (
	Sync           Kind = "sync"   // nothing; the Result has the current offset
	Expire         Kind = "expire" // ends the grace periods that are over by the controller's clock
	Purge          Kind = "purge"  // ends the grace period of one topic
	Undelete       Kind = "undelete"
	EndTransaction Kind = "end-transaction" // adds to a topic's Outcomes
)

// A Survey lists the logs that one run of a broker keeps of a deleted topic.
type Survey struct {
	Broker      int32            `json:"broker"`
	BrokerEpoch int64            `json:"brokerEpoch"`
	Logs        []undeletion.Log `json:"logs,omitempty"`
}

// A Result is the controller's response to a Change.
type Result struct {
	Error string `json:"error,omitempty"` // the Change was rejected

	// Unlisted means that the deletion was no longer in the list.
	Unlisted  bool                  `json:"unlisted,omitempty"`
	Undeleted *undeletion.Undeleted `json:"undeleted,omitempty"`

	// Offset is an offset of the metadata log that includes the Change.
	Offset int64 `json:"offset"`
}
