package sharegroup

import (
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A Group is the state of one share group. It is not safe for concurrent use.
type Group struct {
	id string
	header
	members    map[string]*Member
	subscribed map[string]int // the number of members that subscribe to each topic; put keeps it up to date

	memberBytes int64 // the memory of members; put keeps it up to date
}

// header holds the state that belongs to the group as a whole and not to a member.
type header struct {
	Epoch       int32
	TargetEpoch int32
	targetMs    int64   // when the target was computed; 0 allows the next computation immediately
	hash        int64   // hash of the subscribed topics in Epoch
	topics      []Topic // sorted by ID; never modified in place

	// These fields are not stored in the log.
	checkedAt  int64 // metadata offset with which the group was last compared, or unchecked
	incomplete bool  // at checkedAt, a subscribed partition was not initialized
}

// unchecked is not a metadata offset, not even that of an empty image.
const unchecked = -2

// A Member combines the three records of a member. It is immutable.
type Member struct {
	ID string
	Metadata
	Target consumer.Assignment

	Epoch, PreviousEpoch int32
	Assigned             consumer.Assignment
}

// Metadata is the information that a member sends about itself in heartbeats.
type Metadata struct {
	Rack       *string
	ClientID   string
	ClientHost string
	Topics     []string // sorted, without duplicates
}

func (m *Metadata) equal(o *Metadata) bool {
	sameRack := m.Rack == o.Rack || m.Rack != nil && o.Rack != nil && *m.Rack == *o.Rack
	return sameRack && m.ClientID == o.ClientID && m.ClientHost == o.ClientHost && slices.Equal(m.Topics, o.Topics)
}

// Accepts reports whether a heartbeat may have the given epoch. Any member may rejoin, and the previous epoch is
// accepted because a response may have been lost.
func (m *Member) Accepts(epoch int32) bool {
	return epoch == consumer.EpochJoin || epoch == m.Epoch || epoch < m.Epoch && epoch == m.PreviousEpoch
}

// due returns the part of the member's target whose topics exist and are still in its subscription.
func (m *Member) due(img *metadata.Image) consumer.Assignment {
	unsubscribed := func(p consumer.AssignedPartition) bool {
		t := img.TopicByID(p.Topic)
		if t == nil {
			return true
		}
		_, found := slices.BinarySearch(m.Topics, t.Name)
		return !found
	}
	for _, part := range m.Target.Topics() {
		if unsubscribed(part[0]) {
			return slices.DeleteFunc(slices.Clone(m.Target), unsubscribed)
		}
	}
	return m.Target
}

// NewGroup returns an empty group that has no records in the log yet.
func NewGroup(id string) *Group {
	return &Group{
		id: id, Epoch: coordinator.FirstGroupEpoch, TargetEpoch: coordinator.FirstGroupEpoch, checkedAt: unchecked,
		members: map[string]*Member{}, subscribed: map[string]int{},
	}
}

// Size returns the number of members.
func (g *Group) Size() int { return len(g.members) }

// Member returns the member with the given ID, or nil.
func (g *Group) Member(id string) *Member { return g.members[id] }

// Members returns all members, sorted by ID.
func (g *Group) Members() []*Member {
	return slices.SortedFunc(maps.Values(g.members), func(a, b *Member) int { return strings.Compare(a.ID, b.ID) })
}

// Subscribes reports whether any member subscribes to a topic.
func (g *Group) Subscribes(topic string) bool { return g.subscribed[topic] > 0 }

// Incomplete reports whether the last heartbeat found a subscribed partition that is not initialized.
func (g *Group) Incomplete() bool { return g.incomplete }

// put stores m as the member with the given ID. A nil m removes the member.
func (g *Group) put(id string, m *Member) {
	g.memberBytes += m.bytes() - g.members[id].bytes()
	var before, after []string
	if old := g.members[id]; old != nil {
		before = old.Topics
	}
	if m == nil {
		delete(g.members, id)
	} else {
		g.members[id], after = m, m.Topics
	}
	if slices.Equal(before, after) {
		return
	}
	for _, name := range after {
		g.subscribed[name]++
	}
	for _, name := range before {
		g.subscribed[name]--
		if g.subscribed[name] == 0 {
			delete(g.subscribed, name)
		}
	}
}
