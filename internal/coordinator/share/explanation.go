package share

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
)

// An Explanation describes the records that a share group has in flight on the partitions that one broker leads.
type Explanation struct {
	Group              string                 `json:"group"`
	Now                time.Time              `json:"now"`
	DeliveryCountLimit int                    `json:"deliveryCountLimit"` // share.delivery.count.limit
	MaxRecordLocks     int                    `json:"maxRecordLocks"`     // share.partition.max.record.locks
	Partitions         []PartitionExplanation `json:"partitions"`         // sorted; only those that members are fetching

	Repairs []extension.ShareRepair `json:"repairs,omitempty"` // those that this broker has made recently
}

// A PartitionExplanation describes one share partition.
type PartitionExplanation struct {
	Topic         string `json:"topic"`
	Partition     int32  `json:"partition"`
	StartOffset   int64  `json:"startOffset"`   // every record before it is acknowledged or archived
	EndOffset     int64  `json:"endOffset"`     // the offset after the last one that was delivered
	HighWatermark int64  `json:"highWatermark"` // the last stable offset under read_committed
	Full          bool   `json:"full"`          // MaxRecordLocks is reached, so no new record is delivered until StartOffset advances
	Waiting       int    `json:"waiting"`       // the number of ShareFetch requests that wait for records

	InFlight    []RecordRange `json:"inFlight"`              // neither acknowledged nor archived, in offset order
	Omitted     int           `json:"omitted,omitempty"`     // the number of further ranges that InFlight leaves out
	Redelivered []RecordRange `json:"redelivered,omitempty"` // the ranges in flight with the highest delivery counts, highest first
}

// A RecordRange is a range of records that have the same state.
type RecordRange struct {
	First         int64  `json:"first"`
	Last          int64  `json:"last"`
	State         string `json:"state"` // available, acquired or archiving
	DeliveryCount int    `json:"deliveryCount"`

	// The holder of acquired records, or the last holder of available ones if it is known.
	Member      string    `json:"member,omitempty"`
	ClientID    string    `json:"clientId,omitempty"`
	ClientHost  string    `json:"clientHost,omitempty"`
	LockExpires time.Time `json:"lockExpires,omitzero"`
}
