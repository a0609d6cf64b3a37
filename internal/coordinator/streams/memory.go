package streams

import "github.com/gregor-kafka/gregor/internal/coordinator"

// The estimated memory of the parts of a group, without their strings. TestEstimateMatchesHeap in package group checks it.
const (
	groupBytes       = 2400 // includes the maps of its topology and configuration
	memberBytes      = 360 + coordinator.TimerBytes
	taskBytes        = 36 // of an AssignedTask or a TaskOffset
	activeBytes      = 52 // of a key in Group.active
	localBytes       = 80 // of a key in Group.local
	subtopologyBytes = 260
	inputBytes       = 44  // of a key in Topology.reader
	internalBytes    = 140 // of an InternalTopic, with its entries in the configuration
	copartitionBytes = 96
)

// Bytes returns the estimated memory of the group, in constant time.
func (g *Group) Bytes() int64 {
	bytes := groupBytes + g.memberBytes + activeBytes*int64(len(g.active)) + localBytes*int64(len(g.local))
	if g.Topology != nil {
		bytes += g.Topology.bytes
	}
	return bytes
}

// Shrink frees the memory that the group's maps keep for removed entries.
func (g *Group) Shrink() {
	g.members = coordinator.Shrunk(g.members)
	g.static = coordinator.Shrunk(g.static)
	g.active = coordinator.Shrunk(g.active)
	g.local = coordinator.Shrunk(g.local)
	g.reconciled = coordinator.Shrunk(g.reconciled)
}

func (m *Member) bytes() int64 {
	bytes := memberBytes + coordinator.Allocated(len(m.ID)+len(m.ClientID)+len(m.ClientHost)+len(m.ProcessID))
	bytes += coordinator.OptionalBytes(m.InstanceID, m.Rack) + pairsBytes(m.Tags)
	if m.Endpoint != nil {
		bytes += coordinator.StringsBytes(m.Endpoint.Host)
	}
	bytes += taskBytes * int64(len(m.Target)+len(m.Assigned)+len(m.Revoking)) // tasks share the IDs of their subtopologies
	for _, offsets := range [...][]TaskOffset{m.Offsets, m.EndOffsets} {
		for _, o := range offsets {
			bytes += taskBytes + int64(len(o.Subtopology))
		}
	}
	return bytes
}

func (s *Subtopology) bytes() int64 {
	bytes := subtopologyBytes + coordinator.Allocated(len(s.ID))
	bytes += inputBytes * int64(len(s.Sources)+len(s.RepartitionSources))
	for _, names := range [...][]string{s.Sources, s.SourcePatterns, s.RepartitionSinks} {
		bytes += coordinator.StringsBytes(names...)
	}
	for _, topics := range [...][]InternalTopic{s.Changelogs, s.RepartitionSources} {
		for _, t := range topics {
			bytes += internalBytes + coordinator.Allocated(len(t.Name)) + pairsBytes(t.Configs)
		}
	}
	for _, c := range s.Copartitioned {
		bytes += copartitionBytes + 2*int64(len(c.Sources)+len(c.SourcePatterns)+len(c.RepartitionSources))
	}
	return bytes
}

func pairsBytes(pairs []KeyValue) (bytes int64) {
	for _, p := range pairs {
		bytes += coordinator.StringsBytes(p.Key, p.Value)
	}
	return bytes
}
