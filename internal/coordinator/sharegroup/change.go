package sharegroup

import (
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A Change modifies a group immediately, and collects the corresponding records, which must be written in one batch.
type Change struct {
	Records []coordinator.Record
	Removed []string // IDs of the removed members
	Reason  string   // why the group epoch was bumped; "" if it was not

	g        *Group
	img      *metadata.Image
	before   header
	replaced []replacedMember
}

type replacedMember struct {
	id  string
	old *Member // nil if the member is new
}

// Change begins a change of the group.
func (g *Group) Change(img *metadata.Image) *Change { return &Change{g: g, img: img, before: g.header} }

// Undo restores the state of the group from before the change. The caller must undo all later changes first.
func (c *Change) Undo() {
	for _, r := range slices.Backward(c.replaced) {
		c.g.put(r.id, r.old)
	}
	c.g.header = c.before
}

func (c *Change) write(key, value []byte) {
	c.Records = append(c.Records, coordinator.Record{Key: key, Value: value})
}

func (c *Change) put(id string, m *Member) {
	c.replaced = append(c.replaced, replacedMember{id, c.g.members[id]})
	c.g.put(id, m)
}

// set stores a member, and writes its record of type k.
func (c *Change) set(m Member, k keyType) {
	c.put(m.ID, &m)
	c.write(k.of(c.g.id, m.ID), m.value(k))
}

// Subscribe stores the metadata of a member, adding the member if it is new. It bumps the group epoch if the target
// assignment is stale by this, or by a change of the subscribed topics or their share partitions.
func (c *Change) Subscribe(id string, updated Metadata) {
	g, old := c.g, c.g.members[id]
	switch {
	case old == nil:
		c.set(Member{ID: id, Metadata: updated}, keyMember)
		c.bump("member " + id + " joined")
	case !old.equal(&updated):
		next := *old
		next.Metadata = updated
		c.set(next, keyMember)
		if !slices.Equal(old.Topics, updated.Topics) {
			c.bump("member " + id + " changed its subscription")
		}
	}
	if g.checkedAt == c.img.Offset {
		return
	}
	switch {
	case g.hashTopics(c.img) != g.hash:
		c.bump("a subscribed topic was created or deleted, or its partition count changed")
	case g.TargetEpoch >= g.Epoch && !g.targetCovers(g.assignable(c.img)):
		c.bump("the initialized share partitions changed")
	}
	g.checkedAt, g.incomplete = c.img.Offset, len(g.uninitialized(c.img)) > 0
}

func (g *Group) hashTopics(img *metadata.Image) int64 {
	return consumer.HashTopics(img, maps.Keys(g.subscribed))
}

// targetCovers reports whether the members' targets together consist of exactly the given partitions.
func (g *Group) targetCovers(partitions consumer.Assignment) bool {
	var all consumer.Assignment
	for _, m := range g.members {
		all = append(all, m.Target...)
	}
	return all.Sorted().SamePartitions(partitions)
}

// bump increments the group epoch, unless the change has already done so.
func (c *Change) bump(reason string) {
	g := c.g
	if c.Reason == "" {
		c.Reason, g.Epoch, g.hash, g.checkedAt = reason, g.Epoch+1, g.hashTopics(c.img), unchecked
		c.write(keyEpoch.of(g.id), g.epochValue())
	}
}

// Used reports whether the group has ever had a member, or BumpEpoch was called.
func (g *Group) Used() bool { return g.Epoch > NewGroup(g.id).Epoch }

// BumpEpoch increments the group epoch, which is also the state epoch of the next initialization.
func (c *Change) BumpEpoch(reason string) { c.bump(reason) }

func (c *Change) setTargetEpoch(timeMs int64) {
	c.g.TargetEpoch, c.g.targetMs = c.g.Epoch, timeMs
	c.write(keyTargetEpoch.of(c.g.id), c.g.targetEpochValue())
}

// Assign computes a new target assignment if the current one is stale. If the last computation is more recent than
// interval, it returns the rest of the interval instead.
func (c *Change) Assign(nowMs int64, interval time.Duration) (delay time.Duration) {
	g := c.g
	if g.TargetEpoch >= g.Epoch {
		return 0
	}
	if age := nowMs - g.targetMs; g.targetMs != 0 && age >= 0 && age < interval.Milliseconds() {
		return interval - time.Duration(age)*time.Millisecond
	}
	members := g.Members()
	for i, target := range g.targets(members, c.img) {
		if next := *members[i]; !target.SamePartitions(next.Target) {
			next.Target = target
			c.set(next, keyTarget)
		}
	}
	c.setTargetEpoch(nowMs)
	return 0
}

// Reconcile moves a member to the target epoch and its target assignment, and returns the updated member.
func (c *Change) Reconcile(id string) *Member {
	m := c.g.members[id]
	if due := m.due(c.img); m.Epoch != c.g.TargetEpoch || !due.SamePartitions(m.Assigned) {
		next := *m
		next.Assigned = due
		if m.Epoch != c.g.TargetEpoch {
			next.Epoch, next.PreviousEpoch = c.g.TargetEpoch, m.Epoch
		}
		c.set(next, keyCurrent)
	}
	return c.g.members[id]
}

// Fence removes a member and bumps the group epoch.
func (c *Change) Fence(reason, id string) {
	c.put(id, nil)
	c.Removed = append(c.Removed, id)
	for _, k := range []keyType{keyCurrent, keyTarget, keyMember} {
		c.write(k.of(c.g.id, id), nil)
	}
	c.bump(reason)
	if len(c.g.members) == 0 {
		c.g.incomplete = false
		c.setTargetEpoch(0)
	}
}
