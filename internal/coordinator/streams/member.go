package streams

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"time"
)

// Special member epochs with which a heartbeat joins or leaves the group.
const (
	EpochJoin        = 0
	EpochLeave       = -1
	EpochStaticLeave = -2 // a static member leaves temporarily; its tasks are kept for its instance ID
)

// A Member combines the three records of a member with the offsets that it has reported.
type Member struct {
	ID string
	*Metadata
	Target Tasks // nil if the log has no target for the member
	Current

	// Offsets and EndOffsets are sorted by task. They are not stored in the log.
	Offsets, EndOffsets []TaskOffset
}

// NewMember returns a member that has no metadata yet.
func NewMember(id string) *Member {
	return &Member{ID: id, Metadata: &Metadata{RebalanceTimeout: -time.Millisecond, TopologyEpoch: -1}, State: Stable}
}

// offset returns the offset that the member has reported for a task, or 0.
func (m *Member) offset(t Task) int64 {
	if i, found := slices.BinarySearchFunc(m.Offsets, t, TaskOffset.compare); found {
		return m.Offsets[i].Offset
	}
	return 0
}

// Metadata is the information that a member sends about itself in heartbeats.
type Metadata struct {
	InstanceID       *string // set for a static member
	Rack             *string
	ClientID         string
	ClientHost       string
	RebalanceTimeout time.Duration
	TopologyEpoch    int32
	ProcessID        string
	Endpoint         *Endpoint
	Tags             []KeyValue // sorted by key
}

// An Endpoint is the address at which a member serves interactive queries (application.server).
type Endpoint struct {
	Host string
	Port uint16
}

// endpointHash returns a hash of the member's endpoint and assigned tasks, or 0 if it has no endpoint.
func (m *Member) endpointHash() uint32 {
	if m.Endpoint == nil {
		return 0
	}
	sum := sha256.Sum256(appendTasks(fmt.Append(nil, *m.Endpoint), m.Assigned, false))
	return binary.BigEndian.Uint32(sum[:])
}

func equalOptional[T comparable](a, b *T) bool { return a == b || a != nil && b != nil && *a == *b }

// sameForAssignor reports whether the fields that an assignor may use are equal.
func (m *Metadata) sameForAssignor(o *Metadata) bool {
	return m.TopologyEpoch == o.TopologyEpoch && m.ProcessID == o.ProcessID && equalOptional(m.Rack, o.Rack) && slices.Equal(m.Tags, o.Tags)
}

func (m *Metadata) equal(o *Metadata) bool {
	return m.sameForAssignor(o) && m.ClientID == o.ClientID && m.ClientHost == o.ClientHost && m.RebalanceTimeout == o.RebalanceTimeout &&
		equalOptional(m.InstanceID, o.InstanceID) && equalOptional(m.Endpoint, o.Endpoint)
}

// A MemberState is the reconciliation state of a member. The numbers are stored in the log.
type MemberState int8

// The member states.
const (
	Stable     MemberState = 1 + iota
	Unrevoked              // it must revoke tasks that are outside its target
	Unreleased             // it waits for tasks that other members still hold
)

// Current is the current assignment of a member, and its progress toward the target.
type Current struct {
	Epoch         int32
	PreviousEpoch int32
	State         MemberState
	Assigned      Tasks
	Revoking      Tasks // tasks that the member has been told to revoke
}

func (c *Current) equal(o *Current) bool {
	return c.Epoch == o.Epoch && c.PreviousEpoch == o.PreviousEpoch && c.State == o.State &&
		slices.Equal(c.Assigned, o.Assigned) && slices.Equal(c.Revoking, o.Revoking)
}

// Held returns the tasks that the member may be running: those assigned to it, and those that it has not revoked yet.
func (c *Current) Held() Tasks { return slices.Concat(c.Assigned, c.Revoking).Sorted() }

// Accepts reports whether a heartbeat with the given epoch, other than EpochJoin, is valid for the member. The previous
// epoch is accepted because a response may have been lost, but only if the client reports its tasks (owned is not nil)
// and all of them are still assigned to it.
func (c *Current) Accepts(epoch int32, owned Tasks) bool {
	if c.State < Stable || c.State > Unreleased { // written by a later release; the member must rejoin
		return false
	}
	return epoch == c.Epoch || epoch < c.Epoch && epoch == c.PreviousEpoch && owned != nil &&
		!slices.ContainsFunc(owned, func(t AssignedTask) bool { return !c.Assigned.contains(t) })
}
