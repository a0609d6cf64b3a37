package streams

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A Group is the state of one streams group. It is not safe for concurrent use.
type Group struct {
	id string
	summary
	members map[string]*Member

	// The remaining fields are derived from members. put keeps them up to date.
	static      map[string]string // member IDs by instance ID
	active      counts[Task]      // exceeds 1 only while replaying a compacted log
	local       counts[localTask]
	reconciled  counts[int32] // Stable members, by epoch
	offsets     int           // task offsets that the members have reported
	memberBytes int64         // the memory of members
	endpoints   uint32        // the sum of the members' endpointHash
}

// summary holds the state that belongs to the group as a whole and not to a member.
type summary struct {
	Topology *Topology // nil only before the first heartbeat, and while the group is replayed
	epochRecord
	TargetEpoch int32
	targetMs    int64 // when the target was computed; 0 allows the next computation immediately

	// The remaining fields are not stored in the log.
	configured   *configuration // nil until the first heartbeat after loading
	configuredAt int64          // metadata offset at which configured was last checked
	DelayedToMs  int64          // end of the initial rebalance delay; 0 once it has passed
	shutdownBy   string         // the member that has requested a shutdown of the application
}

// epochRecord is a StreamsGroupMetadataValue.
type epochRecord struct {
	Epoch     int32
	hash      int64      // of the topology's topics
	validated int32      // the topology's epoch if all its topics are ready, otherwise -1
	configs   []KeyValue // the settings that affect assignments, sorted by key

	// Kafka records here what its topology description plugin has stored or rejected. gregor only preserves the values.
	storedDescription, failedDescription int32
}

// A localTask is a task, in any role, on one process.
type localTask struct {
	process string
	Task
}

// counts is a map from keys to nonzero counts.
type counts[K comparable] map[K]int

func (c counts[K]) add(key K, n int) {
	if c[key] += n; c[key] == 0 {
		delete(c, key)
	}
}

// NewGroup returns an empty group that has no records in the log yet.
func NewGroup(id string) *Group {
	return &Group{
		id:    id,
		Epoch: coordinator.FirstGroupEpoch, validated: -1, storedDescription: -1, failedDescription: -1,
		TargetEpoch: coordinator.FirstGroupEpoch,
		members:     map[string]*Member{}, static: map[string]string{}, active: counts[Task]{}, local: counts[localTask]{}, reconciled: counts[int32]{},
	}
}

// Size returns the number of members.
func (g *Group) Size() int { return len(g.members) }

// Member returns the member with the given ID, or nil.
func (g *Group) Member(id string) *Member { return g.members[id] }

// Static returns the member with the given instance ID. It returns nil if there is none, or if instanceID is nil.
func (g *Group) Static(instanceID *string) *Member {
	if instanceID != nil {
		if id, ok := g.static[*instanceID]; ok {
			return g.members[id]
		}
	}
	return nil
}

// Members returns all members, sorted by ID.
func (g *Group) Members() []*Member {
	return slices.SortedFunc(maps.Values(g.members), func(a, b *Member) int { return strings.Compare(a.ID, b.ID) })
}

// Ready reports whether all topics of the topology existed, with the right partition counts, in the group's epoch.
func (g *Group) Ready() bool { return g.Topology != nil && g.Topology.Epoch == g.validated }

// Reconciled reports whether every member has reached its target assignment.
func (g *Group) Reconciled() bool { return g.reconciled[g.TargetEpoch] == len(g.members) }

// Subscribes reports whether the group has members and reads a topic.
func (g *Group) Subscribes(topic string) bool {
	return len(g.members) > 0 && g.Topology != nil && g.Topology.reader[topic] != nil
}

// TargetPartitions returns one more than the highest partition of an input topic that the target assignment has, or 0.
func (g *Group) TargetPartitions(topic string) (count int32) {
	if !g.Subscribes(topic) {
		return 0
	}
	for _, m := range g.members {
		for _, task := range m.Target {
			if task.Subtopology == g.Topology.reader[topic].ID {
				count = max(count, task.Partition+1)
			}
		}
	}
	return count
}

// HeldSince reports whether a member has held the active task that reads a partition continuously since epoch.
func (g *Group) HeldSince(m *Member, topic string, partition, epoch int32) bool {
	if !g.Subscribes(topic) {
		return false
	}
	for _, tasks := range []Tasks{m.Assigned, m.Revoking} {
		if i, found := tasks.find(Active, Task{g.Topology.reader[topic].ID, partition}); found {
			return tasks[i].Epoch <= epoch
		}
	}
	return false
}

// endpointEpoch identifies the partitions of all endpoints. Clients only echo it, and get those partitions when it differs.
// It is a hash and not a counter, so that no change is missed, and a new coordinator does not reuse it for other partitions.
func (g *Group) endpointEpoch() int32 {
	if g.endpoints == 0 {
		return 0
	}
	return int32((g.endpoints + uint32(g.hash)) & math.MaxInt32) // a new partition of one input topic may change no task
}

// put stores m as the member with the given ID and updates the derived fields. A nil m removes the member.
func (g *Group) put(id string, m *Member) {
	old := g.members[id]
	moved := old == nil || m == nil || old.ProcessID != m.ProcessID || !equalOptional(old.Endpoint, m.Endpoint)
	tasksChanged := moved || !old.Current.equal(&m.Current)
	if old != nil {
		g.count(old, -1, tasksChanged)
		delete(g.members, id)
	}
	if m != nil {
		g.count(m, 1, tasksChanged)
		g.members[id] = m
	}
}

func (g *Group) count(m *Member, n int, withTasks bool) {
	g.memberBytes += int64(n) * m.bytes()
	g.offsets += n * (len(m.Offsets) + len(m.EndOffsets))
	switch {
	case m.InstanceID == nil:
	case n > 0:
		g.static[*m.InstanceID] = m.ID
	case g.static[*m.InstanceID] == m.ID:
		delete(g.static, *m.InstanceID)
	}
	if !withTasks {
		return
	}
	g.endpoints += uint32(n) * m.endpointHash()
	if m.State == Stable {
		g.reconciled.add(m.Epoch, n)
	}
	for _, t := range slices.Concat(m.Assigned, m.Revoking) {
		g.local.add(localTask{m.ProcessID, t.Task}, n)
		if t.Role == Active {
			g.active.add(t.Task, n)
		}
	}
}

// Describe returns the subtopologies as StreamsGroupDescribe shows them: with all lists sorted and, if the group is
// ready, with the partition counts of the internal topics. It may be called on any goroutine.
func (t *Topology) Describe(img *metadata.Image, ready bool) []Subtopology {
	c, err := t.configure(countsOf(img))
	if !ready || err != nil || c.problem != nil {
		c = &configuration{}
	}
	internal := func(topics []InternalTopic) (list []InternalTopic) {
		for _, t := range topics {
			list = append(list, c.sized(t))
		}
		slices.SortStableFunc(list, func(a, b InternalTopic) int { return cmp.Compare(a.Name, b.Name) })
		return list
	}
	var list []Subtopology
	for _, id := range sortedSet(maps.Keys(t.byID)) {
		s := t.byID[id]
		list = append(list, Subtopology{
			ID: id, Sources: sortedSet(slices.Values(s.Sources)), RepartitionSinks: sortedSet(slices.Values(s.RepartitionSinks)),
			Changelogs: internal(s.Changelogs), RepartitionSources: internal(s.RepartitionSources),
		})
	}
	return list
}

// Inputs returns the topic partitions that tasks read, by topic. It may be called on any goroutine.
func (t *Topology) Inputs(tasks Tasks, img *metadata.Image) map[string][]int32 {
	inputs, existing := map[string][]int32{}, countsOf(img)
	for role := range roles {
		for id, part := range tasks.In(role).Subtopologies() {
			s := t.byID[id]
			if s == nil {
				continue
			}
			for name := range s.inputs {
				for i, n := 0, existing(name); i < len(part) && part[i].Partition < n; i++ {
					inputs[name] = append(inputs[name], part[i].Partition)
				}
			}
		}
	}
	for name, partitions := range inputs {
		slices.Sort(partitions)
		inputs[name] = slices.Compact(partitions)
	}
	return inputs
}
