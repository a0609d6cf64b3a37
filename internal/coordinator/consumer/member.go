package consumer

import (
	"slices"
	"time"
)

// Epochs that a heartbeat names instead of the member's.
const (
	EpochJoin  = 0
	EpochLeave = -1
	EpochPause = -2 // a static member leaves, and its instance comes back for the partitions
)

// A Member is what the three records of a member say.
type Member struct {
	ID string
	*Metadata
	Target Assignment
	Current
}

// NewMember returns one that has said nothing about itself.
func NewMember(id string) *Member {
	return &Member{ID: id, Metadata: &Metadata{RebalanceTimeout: -time.Millisecond}}
}

// Metadata is what a member has said about itself.
type Metadata struct {
	InstanceID       *string // of a static member
	Rack             *string
	ClientID         string
	ClientHost       string
	Topics           []string // in order, each once
	Pattern          string   // RE2, of further topics; "" for none
	RebalanceTimeout time.Duration
	Assignor         *string  // its vote
	Classic          *Classic // nil: it speaks the consumer protocol
}

// Classic is what a member has that speaks the classic protocol.
type Classic struct {
	SessionTimeout time.Duration
	Protocols      []Protocol // at least one
}

// A Protocol is one way to assign partitions that a classic member supports, with what the member
// tells the leader for it. The bytes are opaque, except for type "consumer".
type Protocol struct {
	Name     string
	Metadata []byte
}

// A MemberState says what a member waits for. The numbers are those of the log.
type MemberState int8

// The states, as the package comment draws them.
const (
	Stable MemberState = iota
	Unrevoked
	Unreleased
)

// Current is how far a member has come.
type Current struct {
	Epoch         int32
	PreviousEpoch int32
	State         MemberState
	Assigned      Assignment
	Revoking      Assignment // it was told to give them up
}

func (c *Current) equal(o *Current) bool {
	return c.Epoch == o.Epoch && c.PreviousEpoch == o.PreviousEpoch && c.State == o.State &&
		slices.Equal(c.Assigned, o.Assigned) && slices.Equal(c.Revoking, o.Revoking)
}

// Held returns all that the member may be reading.
func (c *Current) Held() Assignment { return c.Assigned.union(c.Revoking) }

// HeldSince reports whether the member has had a partition from an epoch until now.
func (c *Current) HeldSince(p Partition, epoch int32) bool {
	for _, a := range []Assignment{c.Assigned, c.Revoking} {
		if i, found := a.find(p); found {
			return a[i].Epoch <= epoch
		}
	}
	return false
}

// Accepts reports whether a heartbeat with an epoch other than EpochJoin can be the member's. That of before will do, since an answer may have been lost,
// unless the client owns what is not its own any more. Nil for owned: it does not say.
func (c *Current) Accepts(epoch int32, owned Assignment) bool {
	if c.State < Stable || c.State > Unreleased { // of a later release: the member begins again
		return false
	}
	if epoch == c.Epoch {
		return true
	}
	_, foreign := owned.split(c.Assigned.has)
	return epoch < c.Epoch && epoch == c.PreviousEpoch && owned != nil && len(foreign) == 0
}

// TopicSet sorts names, and leaves each once. It is nil for none.
func TopicSet(names []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(names)))
}
