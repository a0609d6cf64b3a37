package controller

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension/selfrepair"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// A repairState is the part of self-repair that survives a failover. It is stored as JSON in the cluster-wide config
// selfrepair.StateKey, in the same batch as the reassignments and throttles that it describes.
type repairState struct {
	Known     []int32            `json:"known"` // the brokers that are not new, in ascending order
	Cancelled []selfrepair.Cause `json:"cancelled,omitempty"`
	Plan      *repairPlan        `json:"plan,omitempty"`
	Moves     []repairMove       `json:"moves,omitempty"` // the running ones
	Rates     map[int32]int64    `json:"rates,omitempty"` // by broker: the throttle rates that self-repair has set
}

// A repairPlan is the cause and the progress of the current work. The moves that have not started are not stored,
// because a new controller computes them again.
type repairPlan struct {
	selfrepair.Cause
	StartedMs int64 `json:"started"`
	Done      int   `json:"done"`
	DoneBytes int64 `json:"bytes"`
}

// A repairMove replaces one replica of a partition through an ordinary reassignment.
type repairMove struct {
	Reason    selfrepair.Reason `json:"reason"`
	Topic     topicID           `json:"topic"`
	Partition int32             `json:"partition"`
	Before    []int32           `json:"before"` // the replicas
	From      int32             `json:"from"`
	To        int32             `json:"to"`
	Size      int64             `json:"size"`
	Tight     bool              `json:"tight,omitempty"`  // only balance.Disk.Available had room for it
	Listed    bool              `json:"listed,omitempty"` // self-repair has added To to the topic's throttled replicas

	after []int32 // the target replicas, until the move starts
}

// A topicID is a UUID that JSON has in Kafka's notation.
type topicID uuid.UUID

func (id topicID) MarshalText() ([]byte, error) { return []byte(uuid.UUID(id).String()), nil }

func (id *topicID) UnmarshalText(text []byte) error {
	parsed, err := uuid.Parse(string(text))
	*id = topicID(parsed)
	return err
}

// A partitionID names a partition of one incarnation of a topic.
type partitionID struct {
	topic     uuid.UUID
	partition int32
}

func (m *repairMove) id() partitionID { return partitionID{uuid.UUID(m.Topic), m.Partition} }

// find returns the topic and the partition of a move, or nils if the topic was deleted.
func (m *repairMove) find(img *metadata.Image) (*metadata.Topic, *metadata.Partition) {
	t := img.TopicByID(uuid.UUID(m.Topic))
	if t == nil || m.Partition < 0 || int(m.Partition) >= len(t.Partitions) {
		return nil, nil
	}
	return t, t.Partitions[m.Partition]
}

// runsOn reports whether the reassignment of the move's partition is still the one that the move has started.
func (m *repairMove) runsOn(p *metadata.Partition) bool {
	if p == nil {
		return false
	}
	return slices.Equal(p.AddingReplicas, []int32{m.To}) && slices.Equal(p.RemovingReplicas, []int32{m.From})
}

// storedRepairState returns the value of selfrepair.StateKey, which is empty while self-repair is off.
func storedRepairState(img *metadata.Image) string {
	return img.Configs(clusterDefaults)[selfrepair.StateKey]
}

// loadRepairState returns a copy of the stored state. If there is none, or none that can be read, Known is nil.
func loadRepairState(img *metadata.Image) (s repairState) {
	if text := storedRepairState(img); text == "" || json.Unmarshal([]byte(text), &s) != nil {
		return repairState{}
	}
	return s
}

// encode returns the value of selfrepair.StateKey.
func (s *repairState) encode() (string, error) {
	text, err := json.Marshal(s)
	if len(text) > textMax { // Kafka could not read the record
		return "", fmt.Errorf("the state of self-repair takes %d bytes, but a config holds at most %d: lower %smax.moves",
			len(text), textMax, selfrepair.KeyPrefix)
	}
	return string(text), err
}

// isCancelled reports whether an operator has cancelled the work for a reason and a broker.
func (s *repairState) isCancelled(reason selfrepair.Reason, broker int32) bool {
	return slices.ContainsFunc(s.Cancelled, func(c selfrepair.Cause) bool {
		return c.Reason == reason && slices.Contains(c.Brokers, broker)
	})
}

// working returns the brokers of the plan if it has the given reason.
func (s *repairState) working(reason selfrepair.Reason) []int32 {
	if s.Plan == nil || s.Plan.Reason != reason {
		return nil
	}
	return s.Plan.Brokers
}

// planRuns reports whether a move of the plan is running.
func (s *repairState) planRuns() bool {
	return s.Plan != nil && slices.ContainsFunc(s.Moves, func(m repairMove) bool { return m.Reason == s.Plan.Reason })
}

// otherReassignments counts the reassignments that are not moves of self-repair.
func (s *repairState) otherReassignments(img *metadata.Image) (n int) {
	for t := range img.Topics() {
		for _, p := range t.Partitions {
			if p.Reassigning() {
				n++
			}
		}
	}
	for _, m := range s.Moves {
		if _, p := m.find(img); m.runsOn(p) {
			n--
		}
	}
	return n
}

// isRepairMove reports whether self-repair has started the reassignment that the partition has after the change.
func (c *partitionChange) isRepairMove() bool {
	after := &metadata.Partition{AddingReplicas: c.adding, RemovingReplicas: c.removing}
	return slices.ContainsFunc(loadRepairState(c.set.img).Moves, func(m repairMove) bool {
		_, p := m.find(c.set.img)
		return p == c.before && m.runsOn(after)
	})
}

// keepRepairState protects the state from a client's change to broker configs. AlterConfigs keeps it, although that
// request resets the keys that it does not name. Only an explicit delete removes it, for clusters whose controllers
// cannot.
func keepRepairState(r AlterConfig, before, after map[string]string) error {
	if r.Resource.Type != metadata.ResourceBroker {
		return nil
	}
	stored, isStored := before[selfrepair.StateKey]
	if isStored && r.Replace {
		after[selfrepair.StateKey] = stored
	}
	// A tool may send the value back unchanged, together with the keys that it changes.
	if value, set := after[selfrepair.StateKey]; set && (!isStored || value != stored) {
		return reject(InvalidConfig,
			"%s cannot be set, because the controller keeps its state there: use `gregor cluster repair status`",
			selfrepair.StateKey)
	}
	return nil
}

// union returns the members of both lists in ascending order. The result is never nil.
func union(a, b []int32) []int32 {
	all := append(append([]int32{}, a...), b...)
	slices.Sort(all)
	return slices.Compact(all)
}
