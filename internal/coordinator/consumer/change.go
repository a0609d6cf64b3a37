package consumer

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// Inputs holds everything other than the group that a Change depends on.
type Inputs struct {
	NowMs     int64
	Image     *metadata.Image
	Assignors []string      // group.consumer.assignors
	Interval  time.Duration // consumer.assignment.interval.ms
}

// A Change modifies a group immediately, and collects the corresponding records, which must be written in one batch.
type Change struct {
	Records []coordinator.Record
	Removed []string // IDs of the removed members
	Reason  string   // why the group epoch was bumped; "" if it was not

	g      *Group
	in     Inputs
	before epochs
	undo   []func()
	due    string // a reason for the next bump, which the change has not made yet
}

// Change begins a change of the group.
func (g *Group) Change(in Inputs) *Change { return &Change{g: g, in: in, before: g.epochs} }

// Undo restores the state of the group from before the change. The caller must undo all later changes first.
func (c *Change) Undo() {
	for _, undo := range slices.Backward(c.undo) {
		undo()
	}
	c.g.epochs = c.before
}

func (c *Change) write(key, value []byte) {
	c.Records = append(c.Records, coordinator.Record{Key: key, Value: value})
}

func (c *Change) put(id string, m *Member) {
	old := c.g.members[id]
	c.undo = append(c.undo, func() { c.g.put(id, old) })
	c.g.put(id, m)
}

func (c *Change) setMetadata(m *Member, to *Metadata) *Member {
	return c.set(&Member{m.ID, to, m.Target, m.Current}, keyMember, to.value())
}

func (c *Change) setTarget(m *Member, to Assignment) *Member {
	return c.set(&Member{m.ID, m.Metadata, to, m.Current}, keyTarget, targetValue(to))
}

func (c *Change) setCurrent(m *Member, to Current) *Member {
	return c.set(&Member{m.ID, m.Metadata, m.Target, to}, keyCurrent, to.value())
}

func (c *Change) set(m *Member, k keyType, value []byte) *Member {
	c.put(m.ID, m)
	c.write(k.of(c.g.id, m.ID), value)
	return m
}

func (c *Change) add(m *Member) *Member {
	return c.setCurrent(c.setTarget(c.setMetadata(m, m.Metadata), m.Target), m.Current)
}

func (c *Change) remove(m *Member) {
	c.put(m.ID, nil)
	c.Removed = append(c.Removed, m.ID)
	for _, k := range []keyType{keyCurrent, keyTarget, keyMember} {
		c.write(k.of(c.g.id, m.ID), nil)
	}
}

func (c *Change) resolve(pattern string, r *Resolved) {
	old := c.g.resolved[pattern]
	c.undo = append(c.undo, func() { c.g.resolve(pattern, old) })
	c.g.resolve(pattern, r)
	c.write(keyPattern.of(c.g.id, pattern), r.value())
}

func (c *Change) dropIfUnused(pattern string) {
	if pattern != "" && c.g.patterns.of(pattern) == 0 {
		c.resolve(pattern, nil)
	}
}

// bump increments the group epoch if reason is not empty, or if the metadata of the subscribed topics has changed.
func (c *Change) bump(reason string) {
	g := c.g
	reason, c.due = cmp.Or(reason, c.due), ""
	if reason == "" && g.hashedAt == c.in.Image.Offset {
		return
	}
	hash := g.hashTopics(c.in.Image)
	g.hashedAt = c.in.Image.Offset
	if reason == "" && hash != g.hash {
		reason = "a subscribed topic was created or deleted, or its partition count changed"
	}
	if reason != "" {
		c.Reason = reason
		c.setEpoch(g.Epoch+1, hash)
	}
}

func (c *Change) setEpoch(epoch int32, hash int64) {
	c.g.Epoch, c.g.hash = epoch, hash
	c.write(keyEpoch.of(c.g.id), epochValue(epoch, hash))
	if c.g.legacy {
		c.g.legacy = false
		c.write(keyLegacy.of(c.g.id), nil)
	}
}

func (c *Change) setTargetEpoch(timeMs int64) {
	c.g.TargetEpoch, c.g.targetMs = c.g.Epoch, timeMs
	c.write(keyTargetEpoch.of(c.g.id), epochValue(c.g.Epoch, timeMs))
}

// assign computes a new target assignment if the current one is stale and the assignment interval has passed.
func (c *Change) assign() {
	g := c.g
	if age := c.in.NowMs - g.targetMs; g.TargetEpoch >= g.Epoch || age >= 0 && age < c.in.Interval.Milliseconds() {
		return
	}
	members := g.Members()
	for i, target := range g.targets(g.Assignor(c.in.Assignors), members, c.in.Image) {
		if !target.SamePartitions(members[i].Target) {
			c.setTarget(members[i], target)
		}
	}
	c.setTargetEpoch(c.in.NowMs)
}

// Refresh bumps the group epoch if a subscribed topic has changed, and computes the target assignment if that is due.
func (c *Change) Refresh() {
	c.bump("")
	c.assign()
}

// Heartbeat stores the metadata of a member, adding the member if it is new, and reconciles the member with its target.
// owned is the set of partitions that the client reports, or nil if it reports none. Heartbeat returns the updated
// member.
func (c *Change) Heartbeat(m *Member, updated Metadata, owned Assignment) *Member {
	var reason string
	if c.g.members[m.ID] == nil || !reflect.DeepEqual(m.Metadata, &updated) {
		reason = c.update(m, &updated)
	}
	c.bump(reason)
	c.assign()
	resubscribed := !slices.Equal(m.Topics, updated.Topics) || m.Pattern != updated.Pattern
	m = c.g.members[m.ID]
	if next := c.g.reconcile(m, owned, resubscribed, c.in.Image); !next.equal(&m.Current) {
		return c.setCurrent(m, next)
	}
	return m
}

// update stores the metadata of a member. It returns the reason why the group needs a new epoch, or "" if it does not.
// A new pattern bumps the epoch only once it has been resolved.
func (c *Change) update(m *Member, updated *Metadata) (reason string) {
	g := c.g
	known, assignor := g.members[m.ID] != nil, g.Assignor(c.in.Assignors)
	c.setMetadata(m, updated)
	c.dropIfUnused(m.Pattern)
	resubscribed := !slices.Equal(m.Topics, updated.Topics) || m.Pattern != updated.Pattern && (updated.Pattern == "" || g.resolved[updated.Pattern] != nil)
	switch {
	case resubscribed && !known, g.Epoch == 0:
		return "member " + m.ID + " joined"
	case resubscribed:
		return "member " + m.ID + " changed its subscription"
	case assignor != g.Assignor(c.in.Assignors):
		return "member " + m.ID + " changed the preferred assignor"
	}
	return ""
}

// Replace transfers the metadata and assignments of a static member to a new member ID, with which its instance has
// rejoined.
func (c *Change) Replace(old *Member, id string) *Member {
	if existing := c.g.members[id]; existing != nil && id != old.ID {
		c.Fence("member "+id+" rejoined with a different instance ID", existing)
	}
	c.remove(old)
	return c.add(&Member{id, old.Metadata, old.Target, Current{State: old.State, Assigned: old.Assigned.WithEpoch(0), Revoking: old.Revoking}})
}

// LeaveStatic records that a static member has left temporarily, and keeps its partitions reserved.
func (c *Change) LeaveStatic(m *Member) {
	c.setCurrent(m, Current{Epoch: EpochStaticLeave, PreviousEpoch: m.PreviousEpoch, State: m.State, Assigned: m.Assigned.WithEpoch(0)})
}

// Fence removes members and bumps the group epoch.
func (c *Change) Fence(reason string, members ...*Member) {
	for _, m := range members {
		c.remove(m)
		c.dropIfUnused(m.Pattern)
	}
	c.bump(reason)
	if len(c.g.members) == 0 {
		c.setTargetEpoch(0)
	}
}

// Resolve stores the topics that patterns match. It ignores patterns that no member subscribes to any more.
func (c *Change) Resolve(found map[string]*Resolved) {
	var reason string
	for _, p := range slices.Sorted(maps.Keys(found)) {
		if c.g.patterns.of(p) == 0 {
			continue
		}
		if old := c.g.resolved[p]; old == nil || !slices.Equal(old.Topics, found[p].Topics) {
			reason = "the topics that match a regular expression changed"
		}
		c.resolve(p, found[p])
	}
	c.bump(reason)
}
