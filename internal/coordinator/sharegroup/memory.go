package sharegroup

import (
	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
)

// The estimated memory of the parts of a group, without their strings. TestEstimateMatchesHeap in package group checks it.
const (
	groupBytes        = 800
	memberBytes       = 200 + coordinator.TimerBytes
	subscriptionBytes = 44
	topicBytes        = 112
	indexBytes        = 5
)

// Bytes returns the estimated memory of the group.
func (g *Group) Bytes() int64 {
	bytes := groupBytes + g.memberBytes + subscriptionBytes*int64(len(g.subscribed))
	for i := range g.topics {
		t := &g.topics[i]
		bytes += topicBytes + coordinator.Allocated(len(t.Name)) + indexBytes*int64(len(t.Initializing)+len(t.Initialized))
	}
	return bytes
}

// Shrink frees the memory that the group's maps keep for removed entries.
func (g *Group) Shrink() {
	g.members = coordinator.Shrunk(g.members)
	g.subscribed = coordinator.Shrunk(g.subscribed)
}

// bytes returns the memory of a member, or 0 if m is nil.
func (m *Member) bytes() int64 {
	if m == nil {
		return 0
	}
	bytes := memberBytes + coordinator.Allocated(len(m.ID)+len(m.ClientID)+len(m.ClientHost))
	bytes += coordinator.OptionalBytes(m.Rack) + coordinator.StringsBytes(m.Topics...)
	return bytes + consumer.PartitionBytes*int64(len(m.Target)+len(m.Assigned))
}
