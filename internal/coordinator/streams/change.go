package streams

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// Settings are the settings that each streams group can override.
type Settings struct {
	SessionTimeout        time.Duration // streams.session.timeout.ms
	HeartbeatInterval     time.Duration // streams.heartbeat.interval.ms
	AssignmentInterval    time.Duration // streams.assignment.interval.ms
	InitialDelay          time.Duration // streams.initial.rebalance.delay.ms
	TaskOffsetInterval    time.Duration // streams.task.offset.interval.ms
	AcceptableRecoveryLag int64         // streams.acceptable.recovery.lag
	Standbys              int           // streams.num.standby.replicas
	RackTags              []string      // streams.rack.aware.assignment.tags
}

// assignmentConfigs returns the settings whose change starts a rebalance, as Kafka stores them.
func (s *Settings) assignmentConfigs() []KeyValue {
	configs := []KeyValue{{"num.standby.replicas", strconv.Itoa(s.Standbys)}}
	if len(s.RackTags) > 0 {
		configs = append(configs, KeyValue{"rack.aware.assignment.tags", strings.Join(s.RackTags, ",")})
	}
	return configs
}

// Inputs holds everything other than the group that a Change depends on.
type Inputs struct {
	NowMs int64
	Image *metadata.Image
	Settings
}

// A Change modifies a group immediately, and collects the corresponding records, which must be written in one batch.
type Change struct {
	Records []coordinator.Record
	Removed []string // IDs of the removed members
	Reason  string   // why the group epoch was bumped; "" if it was not

	g      *Group
	in     Inputs
	before summary
	undo   []func()
}

// Change begins a change of the group.
func (g *Group) Change(in Inputs) *Change { return &Change{g: g, in: in, before: g.summary} }

// Undo restores the state of the group from before the change. The caller must undo all later changes first.
func (c *Change) Undo() {
	for _, undo := range slices.Backward(c.undo) {
		undo()
	}
	c.g.summary = c.before
}

func (c *Change) write(key, value []byte) {
	c.Records = append(c.Records, coordinator.Record{Key: key, Value: value})
}

func (c *Change) put(id string, m *Member) {
	old := c.g.members[id]
	c.undo = append(c.undo, func() { c.g.put(id, old) })
	c.g.put(id, m)
}

// set stores a member and writes those of its records that have the given key types.
func (c *Change) set(m Member, changed ...keyType) *Member {
	c.put(m.ID, &m)
	for _, k := range changed {
		c.write(k.of(c.g.id, m.ID), m.value(k))
	}
	return &m
}

func (c *Change) remove(m *Member) {
	c.put(m.ID, nil)
	c.Removed = append(c.Removed, m.ID)
	for _, k := range []keyType{keyCurrent, keyTarget, keyMember} {
		c.write(k.of(c.g.id, m.ID), nil)
	}
}

func (c *Change) bump(reason string) {
	c.Reason = reason
	c.g.Epoch++
	c.write(keyEpoch.of(c.g.id), c.g.epochRecord.value())
}

func (c *Change) setTargetEpoch(timeMs int64) {
	c.g.TargetEpoch, c.g.targetMs = c.g.Epoch, timeMs
	c.write(keyTargetEpoch.of(c.g.id), targetEpochValue(c.g.Epoch, timeMs))
}

// Assign computes a new target assignment if the current one is stale. It returns a status if the initial rebalance
// delay or the assignment interval prevents that.
func (c *Change) Assign() *Status {
	g := c.g
	if left := g.DelayedToMs - c.in.NowMs; left <= 0 || left > c.in.InitialDelay.Milliseconds() { // the clock may have been set back
		g.DelayedToMs = 0
	}
	switch age := c.in.NowMs - g.targetMs; {
	case g.DelayedToMs != 0:
		return &Status{AssignmentDelayed, "Assignment delayed due to the configured initial rebalance delay."}
	case g.TargetEpoch >= g.Epoch || len(g.members) == 0 || g.configured == nil:
		return nil
	case g.targetMs != 0 && age >= 0 && age < c.in.AssignmentInterval.Milliseconds():
		return &Status{AssignmentDelayed, "Assignment delayed due to the configured assignment interval."}
	}
	var tasks map[string]int32
	if g.configured.problem == nil {
		tasks = g.configured.tasks
	}
	members := g.Members()
	for i, target := range assign(g.Topology, tasks, members, c.in.Standbys) {
		if m := *members[i]; m.Target == nil || !slices.Equal(m.Target, target) {
			m.Target = target
			c.set(m, keyTarget)
		}
	}
	c.setTargetEpoch(c.in.NowMs)
	return nil
}

// Replace transfers the metadata and assignments of a static member to a new member ID, with which its instance has
// rejoined.
func (c *Change) Replace(old *Member, id string) *Member {
	if existing := c.g.members[id]; existing != nil && id != old.ID {
		c.remove(existing)
		c.bump("member " + id + " rejoined with a different instance ID")
	}
	c.remove(old)
	m := *old
	m.ID, m.Epoch, m.PreviousEpoch, m.Target = id, 0, 0, append(Tasks{}, m.Target...)
	return c.set(m, keyMember, keyTarget, keyCurrent)
}

// LeaveStatic records that a static member has left temporarily, and keeps its tasks reserved.
func (c *Change) LeaveStatic(old *Member) {
	m := *old
	m.Epoch, m.Assigned, m.Revoking = EpochStaticLeave, slices.Clone(m.Assigned), nil
	for i := range m.Assigned {
		m.Assigned[i].Epoch = 0
	}
	c.set(m, keyCurrent)
}

// Fence removes a member and bumps the group epoch.
func (c *Change) Fence(reason string, m *Member) {
	c.remove(m)
	c.bump(reason)
	if len(c.g.members) == 0 {
		c.g.shutdownBy = ""
		c.setTargetEpoch(0)
	}
}

// RequestShutdown makes all heartbeat responses tell the application to shut down, until the group is empty.
func (c *Change) RequestShutdown(memberID string) {
	if c.g.shutdownBy == "" {
		c.g.shutdownBy = memberID
	}
}
