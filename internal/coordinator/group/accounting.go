package group

import (
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// This file counts the memory of the groups in Options.Memory. A change of offsets is counted where it is stored. Each
// change of anything else is followed by a recount of the group.

// The estimated memory of the parts of a group, without their strings. TestEstimateMatchesHeap checks it.
const (
	groupBytes     = 440
	rebalanceBytes = 96

	offsetTableBytes = 352 // of a map of offsets that has an entry
	topicBytes       = 72
	offsetBytes      = 90
	rareFieldsBytes  = 24
	transactionBytes = 340 // of a group's entry in a transaction

	memberTablesBytes  = 600 // of the maps of a classic group that has had a member
	classicMemberBytes = 250 + coordinator.TimerBytes
	pendingIDBytes     = 32 + coordinator.TimerBytes
)

// A footprint is the estimated memory of a group.
type footprint struct {
	bytes      int64 // all of it
	recounted  int64 // the part that is not offsets
	membership int64 // the part of that which membership.bytes has reported
	peak       int64 // the most since the group's maps were last shrunk

	// overdraft is the part that the group has gained while the account was above its limit.
	// Invariant: 0 <= overdraft <= bytes.
	overdraft int64
	dropped   bool // the shard no longer has the group, so callbacks that still change it count nothing
}

func (o *offset) bytes() int64 {
	bytes := offsetBytes + coordinator.Allocated(len(o.metadata))
	if o.rare != nil {
		bytes += rareFieldsBytes + coordinator.Allocated(len(o.rare.members))
	}
	return bytes
}

func topicEntryBytes(name string) int64 { return topicBytes + coordinator.Allocated(len(name)) }

func (o offsets) bytes() (bytes int64) {
	for name, list := range o {
		bytes += topicEntryBytes(name)
		for _, v := range list {
			bytes += v.bytes()
		}
	}
	return bytes + offsetTableBytes*int64(min(len(o), 1))
}

func (m *member) bytes() int64 {
	bytes := classicMemberBytes + coordinator.Allocated(len(m.id)+len(m.clientID)+len(m.clientHost))
	bytes += coordinator.OptionalBytes(m.instanceID)
	return bytes + consumer.ProtocolsBytes(m.protocols) + coordinator.Allocated(len(m.assignment))
}

func pendingBytes(memberID string) int64 {
	return pendingIDBytes + coordinator.Allocated(len(memberID))
}

func (c *classic) bytes() int64 {
	bytes := coordinator.Allocated(len(c.protocolType)) + c.pendingJoinBytes
	if c.byID != nil {
		bytes += memberTablesBytes
	}
	for _, m := range c.members {
		bytes += m.bytes()
	}
	return bytes
}

// recountedBytes returns the memory of a group without its offsets.
func (g *group) recountedBytes() int64 {
	bytes := groupBytes + coordinator.Allocated(len(g.id)) + g.classic.bytes() + g.membership.bytes()
	for _, r := range g.rebalances {
		bytes += rebalanceBytes + coordinator.Allocated(len(r.Reason))
	}
	return bytes
}

// count adds bytes that belong to the shard to the account. They may be negative.
func (s *Shard) count(bytes int64) {
	s.bytes += bytes
	s.o.Memory.Add(bytes)
}

// resize counts memory that a group has gained, or with a negative number has freed.
func (s *Shard) resize(g *group, bytes int64) {
	f := &g.footprint
	if bytes == 0 || f.dropped {
		return
	}
	s.count(bytes)
	f.bytes += bytes
	f.peak = max(f.peak, f.bytes)
	switch {
	case bytes < 0:
		s.setOverdraft(g, max(f.overdraft+bytes, 0))
	case s.isLoaded && s.isFull():
		s.setOverdraft(g, f.overdraft+bytes)
	default:
		s.setOverdraft(g, 0)
	}
	if invariant.Enabled() && f.overdraft > f.bytes {
		invariant.Assert(fmt.Errorf("group %q has freed %d bytes more than it had", g.id, -f.bytes))
	}
}

func (s *Shard) setOverdraft(g *group, bytes int64) {
	if change := bytes - g.footprint.overdraft; change != 0 {
		g.footprint.overdraft = bytes
		s.overdraft += change
		s.o.overdraft.Add(change)
	}
}

// shrinkMin is the least memory for which the maps of a group or shard are rebuilt.
const shrinkMin = 8 << 10

// recount updates the count of everything but a group's offsets. g may be nil.
func (s *Shard) recount(g *group) {
	if g == nil || g.footprint.dropped {
		return
	}
	f := &g.footprint
	if f.peak > shrinkMin && f.bytes < f.peak/3 {
		g.shrink()
		f.peak = f.bytes
	}
	bytes := g.recountedBytes()
	s.resize(g, bytes-f.recounted)
	f.recounted, f.membership = bytes, g.membership.bytes()
	if len(g.offsets) == 0 && g.size() == 0 {
		s.unused[g] = struct{}{}
	} else {
		delete(s.unused, g)
	}
}

// shrink frees the memory that the group's maps and lists keep for removed entries.
func (g *group) shrink() {
	g.members = slices.Clone(g.members)
	g.byID = coordinator.Shrunk(g.byID)
	g.static = coordinator.Shrunk(g.static)
	g.pendingJoinMembers = coordinator.Shrunk(g.pendingJoinMembers)
	g.pendingSyncMembers = coordinator.Shrunk(g.pendingSyncMembers)
	g.offsets = coordinator.Shrunk(g.offsets)
	for name, list := range g.offsets {
		g.offsets[name] = slices.Clone(list)
	}
	g.membership.shrink()
}

// forget removes a group from the shard's maps, and returns its memory to the account.
func (s *Shard) forget(g *group) {
	s.resize(g, -g.footprint.bytes)
	g.footprint.dropped = true
	s.peakGroups = max(s.peakGroups, len(s.groups))
	delete(s.groups, g.id)
	delete(s.unused, g)
	if s.peakGroups*groupBytes < shrinkMin || len(s.groups) >= s.peakGroups/3 {
		return
	}
	s.peakGroups = len(s.groups)
	s.groups = coordinator.Shrunk(s.groups)
	s.unused = coordinator.Shrunk(s.unused)
	s.byTopic = coordinator.Shrunk(s.byTopic)
	for name, groups := range s.byTopic {
		s.byTopic[name] = coordinator.Shrunk(groups)
	}
}

// release returns the memory of a shard that has stopped.
func (s *Shard) release() {
	s.count(-s.bytes)
	s.o.overdraft.Add(-s.overdraft)
	s.overdraft, s.isLoaded = 0, false
	s.o.idleMemory.update(s, nil, s.o.Memory)
}

// The classic state is counted for groups of all types, so a classicGroup adds nothing.
func (classicGroup) bytes() int64 { return 0 }

func (classicGroup) shrink() {}

func (c *consumerGroup) bytes() int64 { return c.Bytes() }

func (c *consumerGroup) shrink() { c.Shrink() }

func (sg *shareGroup) bytes() int64 { return sg.Bytes() }

func (sg *shareGroup) shrink() { sg.Shrink() }

func (sg *streamsGroup) bytes() int64 {
	return sg.Bytes() + coordinator.Allocated(len(sg.description.encoded))
}

func (sg *streamsGroup) shrink() { sg.Shrink() }
