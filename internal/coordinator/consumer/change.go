package consumer

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A Moment is what a Change depends on beside the group.
type Moment struct {
	NowMs     int64
	Image     *metadata.Image
	Assignors []string      // group.consumer.assignors
	Interval  time.Duration // consumer.assignment.interval.ms
}

// A Change changes a group at once, and collects the records for one batch.
type Change struct {
	Records []coordinator.Record
	Removed []string // members
	Reason  string   // why the group has a new epoch; "" if it has none

	g      *Group
	at     Moment
	before epochs
	undo   []func()
}

// Change begins one.
func (g *Group) Change(at Moment) *Change { return &Change{g: g, at: at, before: g.epochs} }

// Undo leaves the group as it was. Later changes have been undone.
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

// bump begins an epoch if there is a reason, or if the subscribed topics are not what they were.
func (c *Change) bump(reason string) {
	g := c.g
	if reason == "" && g.hashedAt == c.at.Image.Offset {
		return
	}
	hash := g.hashTopics(c.at.Image)
	g.hashedAt = c.at.Image.Offset
	if reason == "" && hash != g.hash {
		reason = "subscribed topics were created, deleted or grown"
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

// assign makes a new target, if one is due.
func (c *Change) assign() {
	g := c.g
	if age := c.at.NowMs - g.targetMs; g.TargetEpoch >= g.Epoch || age >= 0 && age < c.at.Interval.Milliseconds() {
		return
	}
	members := g.Members()
	for i, target := range g.targets(g.Assignor(c.at.Assignors), members, c.at.Image) {
		if !target.Same(members[i].Target) {
			c.setTarget(members[i], target)
		}
	}
	c.setTargetEpoch(c.at.NowMs)
}

// Heartbeat takes over what a member, which may be new, says about itself, and brings it a step nearer to its target.
// Owned is what its client has; nil: it does not say.
func (c *Change) Heartbeat(m *Member, said Metadata, owned Assignment) *Member {
	var reason string
	if c.g.members[m.ID] == nil || !reflect.DeepEqual(m.Metadata, &said) {
		reason = c.update(m, &said)
	}
	c.bump(reason)
	c.assign()
	resubscribed := !slices.Equal(m.Topics, said.Topics) || m.Pattern != said.Pattern
	m = c.g.members[m.ID]
	if next := c.g.reconcile(m, owned, resubscribed, c.at.Image); !next.equal(&m.Current) {
		return c.setCurrent(m, next)
	}
	return m
}

// update returns why the group needs a new target, or "". A pattern is no reason before it is resolved.
func (c *Change) update(m *Member, said *Metadata) (reason string) {
	g := c.g
	known, assignor := g.members[m.ID] != nil, g.Assignor(c.at.Assignors)
	c.setMetadata(m, said)
	c.dropIfUnused(m.Pattern)
	other := !slices.Equal(m.Topics, said.Topics) || m.Pattern != said.Pattern && (said.Pattern == "" || g.resolved[said.Pattern] != nil)
	switch {
	case other && !known, g.Epoch == 0:
		return "member " + m.ID + " joined"
	case other:
		return "member " + m.ID + " changed its subscription"
	case assignor != g.Assignor(c.at.Assignors):
		return "member " + m.ID + " voted for another assignor"
	}
	return ""
}

// Replace gives all that a static member has to its next life, which has an id.
func (c *Change) Replace(old *Member, id string) *Member {
	if namesake := c.g.members[id]; namesake != nil && id != old.ID {
		c.Fence("member "+id+" became another instance", namesake)
	}
	c.remove(old)
	return c.add(&Member{id, old.Metadata, old.Target, Current{State: old.State, Assigned: old.Assigned.Since(0), Revoking: old.Revoking}})
}

// Pause keeps the partitions of a static member that has left.
func (c *Change) Pause(m *Member) {
	c.setCurrent(m, Current{Epoch: EpochPause, PreviousEpoch: m.PreviousEpoch, State: m.State, Assigned: m.Assigned.Since(0)})
}

// Fence takes members out.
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

// Resolve takes over what patterns match.
func (c *Change) Resolve(found map[string]*Resolved) {
	var reason string
	for _, p := range slices.Sorted(maps.Keys(found)) {
		if c.g.patterns.of(p) == 0 {
			continue
		}
		if old := c.g.resolved[p]; old == nil || !slices.Equal(old.Topics, found[p].Topics) {
			reason = "a pattern matches other topics"
		}
		c.resolve(p, found[p])
	}
	c.bump(reason)
}

// Adopt fills a new group with the members of a classic one, each of which has its Target.
func (c *Change) Adopt(generation int32, members []*Member) {
	for _, m := range members {
		c.add(&Member{m.ID, m.Metadata, m.Target, Current{Epoch: generation, PreviousEpoch: generation, Assigned: m.Target.Since(generation)}})
	}
	c.setEpoch(generation, c.g.hashTopics(c.at.Image))
	c.setTargetEpoch(0)
}
