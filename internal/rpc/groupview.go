package rpc

import (
	"encoding/json"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/extension"
)

// The types of this file define the JSON of extension.GroupViewTag, which brokers of different releases exchange. They are
// separate from the coordinator's types, so that an edit there cannot change it. Fields may be added, but never renamed.

type wireView struct {
	Coordinator bool        `json:"coordinator"`
	Group       *wireGroup  `json:"group,omitempty"`
	Shares      *wireShares `json:"shares,omitempty"`
}

type wireGroup struct {
	Group      string          `json:"group"`
	Type       string          `json:"type"`
	State      string          `json:"state"`
	Members    int             `json:"members"`
	Now        time.Time       `json:"now"`
	Waits      string          `json:"waits,omitempty"`
	Holdups    []wireMember    `json:"holdups"`
	Rebalances []wireRebalance `json:"rebalances"`
}

type wireMember struct {
	Member     string    `json:"member"`
	ClientID   string    `json:"clientId"`
	ClientHost string    `json:"clientHost"`
	Why        string    `json:"why"`
	Until      time.Time `json:"until,omitzero"`
}

type wireRebalance struct {
	Began  time.Time `json:"began"`
	Ended  time.Time `json:"ended,omitzero"`
	Epoch  int32     `json:"epoch"`
	Reason string    `json:"reason"`
}

type wireShares struct {
	Group              string               `json:"group"`
	Now                time.Time            `json:"now"`
	DeliveryCountLimit int                  `json:"deliveryCountLimit"`
	MaxRecordLocks     int                  `json:"maxRecordLocks"`
	Partitions         []wireSharePartition `json:"partitions"`

	Repairs []extension.ShareRepair `json:"repairs,omitempty"`
}

type wireSharePartition struct {
	Topic         string      `json:"topic"`
	Partition     int32       `json:"partition"`
	StartOffset   int64       `json:"startOffset"`
	EndOffset     int64       `json:"endOffset"`
	HighWatermark int64       `json:"highWatermark"`
	Full          bool        `json:"full"`
	Waiting       int         `json:"waiting"`
	InFlight      []wireRange `json:"inFlight"`
	Omitted       int         `json:"omitted,omitempty"`
	Redelivered   []wireRange `json:"redelivered,omitempty"`
}

type wireRange struct {
	First         int64     `json:"first"`
	Last          int64     `json:"last"`
	State         string    `json:"state"`
	DeliveryCount int       `json:"deliveryCount"`
	Member        string    `json:"member,omitempty"`
	ClientID      string    `json:"clientId,omitempty"`
	ClientHost    string    `json:"clientHost,omitempty"`
	LockExpires   time.Time `json:"lockExpires,omitzero"`
}

// Encode returns the value of extension.GroupViewTag in a response.
func (v GroupView) Encode() []byte {
	w := wireView{Coordinator: v.Coordinator}
	if g := v.Group; g != nil {
		w.Group = &wireGroup{
			Group: g.Group, Type: g.Type, State: g.State, Members: g.Members, Now: g.Now, Waits: g.Waits,
			Holdups:    convertAll(g.Holdups, func(m group.BlockingMember) wireMember { return wireMember(m) }),
			Rebalances: convertAll(g.Rebalances, func(r group.Rebalance) wireRebalance { return wireRebalance(r) }),
		}
	}
	if s := v.Shares; s != nil {
		w.Shares = &wireShares{
			Group: s.Group, Now: s.Now, DeliveryCountLimit: s.DeliveryCountLimit, MaxRecordLocks: s.MaxRecordLocks,
			Partitions: convertAll(s.Partitions, sharePartitionToWire), Repairs: s.Repairs,
		}
	}
	text, _ := json.Marshal(w) // its types cannot fail
	return text
}

// DecodeGroupView is the inverse of GroupView.Encode.
func DecodeGroupView(text []byte) (GroupView, error) {
	var w wireView
	if err := json.Unmarshal(text, &w); err != nil {
		return GroupView{}, err
	}
	v := GroupView{Coordinator: w.Coordinator}
	if g := w.Group; g != nil {
		v.Group = &group.Explanation{
			Group: g.Group, Type: g.Type, State: g.State, Members: g.Members, Now: g.Now, Waits: g.Waits,
			Holdups:    convertAll(g.Holdups, func(m wireMember) group.BlockingMember { return group.BlockingMember(m) }),
			Rebalances: convertAll(g.Rebalances, func(r wireRebalance) group.Rebalance { return group.Rebalance(r) }),
		}
	}
	if s := w.Shares; s != nil {
		v.Shares = &share.Explanation{
			Group: s.Group, Now: s.Now, DeliveryCountLimit: s.DeliveryCountLimit, MaxRecordLocks: s.MaxRecordLocks,
			Partitions: convertAll(s.Partitions, sharePartitionFromWire), Repairs: s.Repairs,
		}
	}
	return v, nil
}

func sharePartitionToWire(p share.PartitionExplanation) wireSharePartition {
	convert := func(r share.RecordRange) wireRange { return wireRange(r) }
	return wireSharePartition{
		Topic: p.Topic, Partition: p.Partition, StartOffset: p.StartOffset, EndOffset: p.EndOffset, HighWatermark: p.HighWatermark,
		Full: p.Full, Waiting: p.Waiting, Omitted: p.Omitted,
		InFlight: convertAll(p.InFlight, convert), Redelivered: convertAll(p.Redelivered, convert),
	}
}

func sharePartitionFromWire(p wireSharePartition) share.PartitionExplanation {
	convert := func(r wireRange) share.RecordRange { return share.RecordRange(r) }
	return share.PartitionExplanation{
		Topic: p.Topic, Partition: p.Partition, StartOffset: p.StartOffset, EndOffset: p.EndOffset, HighWatermark: p.HighWatermark,
		Full: p.Full, Waiting: p.Waiting, Omitted: p.Omitted,
		InFlight: convertAll(p.InFlight, convert), Redelivered: convertAll(p.Redelivered, convert),
	}
}

// convertAll converts a list. It preserves the difference between nil and an empty list, as JSON does.
func convertAll[From, To any](list []From, convert func(From) To) []To {
	if list == nil {
		return nil
	}
	converted := make([]To, len(list))
	for i, item := range list {
		converted[i] = convert(item)
	}
	return converted
}
