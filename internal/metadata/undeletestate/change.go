package undeletestate

import (
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/extension/undeletion"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A Change asks the controller to change the list of deleted topics and records. Repeating a Change is harmless.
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

	Topics  []TopicStarts     `json:"topics,omitempty"`  // for Hide and Forget
	Configs map[string]string `json:"configs,omitempty"` // for UndeleteRecords: the topic configs that keep them
}

// Idempotent reports whether the sender may repeat a change whose outcome it does not know. The repetition of an
// operator's command would report that nothing is left to undelete or purge, or apply to records that were hidden since.
func (c *Change) Idempotent() bool {
	switch c.Kind {
	case Sync, Expire, EndTransaction, Hide, Forget:
		return true
	}
	return c.ValidateOnly
}

// TopicStarts is what a broker reports about the partitions of a topic that it leads.
type TopicStarts struct {
	ID     uuid.UUID `json:"id"`
	Starts []Start   `json:"starts"`

	// For Hide.
	Former config.Retention `json:"former,omitempty"` // see Hidden
	Own    config.Retention `json:"own,omitempty"`    // the topic's own configs by which the broker has decided
}

// A Start is a log start offset that the leader of a partition reports.
type Start struct {
	Partition   int32 `json:"partition"`
	LeaderEpoch int32 `json:"leaderEpoch"`
	// Offset is the one that clients shall see for Hide, and the one below which the records are gone for Forget.
	Offset int64 `json:"offset"`

	// For Hide.
	Stored int64 `json:"stored,omitempty"` // the log's own start offset with the former settings
	Later  bool  `json:"later,omitempty"`  // the records were written after the change, so they need no period of their own
}

// A Kind says what a Change does.
type Kind string

const (
	Sync           Kind = "sync"   // nothing; the Result has the current offset
	Expire         Kind = "expire" // ends the grace periods that are over by the controller's clock
	Purge          Kind = "purge"  // ends the grace period of one topic
	Undelete       Kind = "undelete"
	EndTransaction Kind = "end-transaction" // adds to a topic's Outcomes

	// These change Hidden entries.
	Hide            Kind = "hide"
	Forget          Kind = "forget" // the replicas have deleted the records
	UndeleteRecords Kind = "undelete-records"
	PurgeRecords    Kind = "purge-records"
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
