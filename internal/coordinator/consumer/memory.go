package consumer

import "github.com/gregor-kafka/gregor/internal/coordinator"

// The estimated memory of the parts of a group, without their strings. TestEstimateMatchesHeap in package group checks it.
const (
	groupBytes    = 560
	tableBytes    = 256 // of a map that has an entry
	memberBytes   = 320 + coordinator.TimerBytes
	resolvedBytes = 128
	protocolBytes = 48
	countBytes    = 52 // of a key in counts

	// PartitionBytes is the memory of one element of an Assignment.
	PartitionBytes = 28
)

// Bytes returns the estimated memory of the group, in constant time.
func (g *Group) Bytes() int64 {
	bytes := groupBytes + g.bytes
	for _, entries := range [...]int{len(g.members), len(g.resolved), len(g.static)} {
		bytes += tableBytes * int64(min(entries, 1))
	}
	counted := len(g.holders.more) + len(g.topics.more) + len(g.patterns.more) + len(g.protocols.more)
	return bytes + countBytes*int64(counted)
}

// Shrink frees the memory that the group's maps keep for removed entries.
func (g *Group) Shrink() {
	g.members = coordinator.Shrunk(g.members)
	g.resolved = coordinator.Shrunk(g.resolved)
	g.static = coordinator.Shrunk(g.static)
	g.topics.shrink()
	g.patterns.shrink()
	g.holders.shrink()
	g.reconciled.shrink()
	g.protocols.shrink()
}

func (c *counts[K]) shrink() { c.more = coordinator.Shrunk(c.more) }

// bytes returns the memory of the member without its Metadata.
func (m *Member) bytes() int64 {
	partitions := len(m.Target) + len(m.Assigned) + len(m.Revoking)
	return memberBytes + coordinator.Allocated(len(m.ID)) + PartitionBytes*int64(partitions)
}

func (m *Metadata) bytes() int64 {
	bytes := coordinator.OptionalBytes(m.InstanceID, m.Rack, m.Assignor)
	bytes += coordinator.Allocated(len(m.ClientID) + len(m.ClientHost) + len(m.Pattern))
	bytes += coordinator.StringsBytes(m.Topics...)
	if m.Classic != nil {
		bytes += ProtocolsBytes(m.Classic.Protocols)
	}
	return bytes
}

// ProtocolsBytes returns the memory of a classic member's protocols.
func ProtocolsBytes(protocols []Protocol) (bytes int64) {
	for _, p := range protocols {
		bytes += protocolBytes + coordinator.Allocated(len(p.Name)) + coordinator.Allocated(len(p.Metadata))
	}
	return bytes
}

// bytes returns the memory of a pattern's matches, or 0 if r is nil.
func (r *Resolved) bytes(pattern string) int64 {
	if r == nil {
		return 0
	}
	return resolvedBytes + coordinator.Allocated(len(pattern)) + coordinator.StringsBytes(r.Topics...)
}
