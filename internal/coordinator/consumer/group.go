package consumer

import (
	"encoding/binary"
	"hash/fnv"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A Group is the state of one consumer group. It is not safe for concurrent use.
type Group struct {
	id string
	epochs
	// members includes the changes that are not committed yet. A Change replaces a Member instead of modifying it,
	// because Undo and the derived fields need the old value.
	members  map[string]*Member
	resolved map[string]*Resolved // by pattern

	// The remaining fields are derived from members and resolved. put and resolve keep them up to date.
	static     map[string]string // member IDs by instance ID
	topics     counts[string]    // members that subscribe to a topic by name, plus patterns that match it
	patterns   counts[string]
	assignors  counts[string]
	holders    counts[Partition] // exceeds 1 only while a log is replayed
	reconciled counts[int32]     // Stable members, by epoch
	classic    int
	protocols  counts[string] // classic members that support each protocol
	bytes      int64          // the memory of members and resolved
}

// epochs holds the state that belongs to the group as a whole and not to a member.
type epochs struct {
	// The target assignment is stale while TargetEpoch < Epoch. A Change raises Epoch by one at a time, and sets
	// TargetEpoch only to Epoch. Undo and AddClassicMembers can lower both. Replay takes each from its own record, so
	// they can be in any order while a compacted log is loaded.
	Epoch       int32
	TargetEpoch int32
	targetMs    int64 // when the target was computed; 0 allows the next computation immediately
	hash        int64 // hash of the subscribed topics in Epoch
	hashedAt    int64 // metadata offset at which hash was last checked; not stored in the log
	legacy      bool  // the log has a ConsumerGroupPartitionMetadata record, which Kafka wrote up to 4.0
}

// Resolved is the result of matching a regular expression against all topic names.
type Resolved struct {
	Topics []string // sorted
	Offset int64    // offset of the metadata that was matched
	TimeMs int64
}

// counts is a map from keys to nonzero counts. It stores one key inline, because most groups have at most one key of
// each kind, and maps would make up most of their memory.
type counts[K comparable] struct {
	key  K
	n    int
	more map[K]int
}

func (c *counts[K]) of(key K) int {
	if c.n != 0 && c.key == key {
		return c.n
	}
	return c.more[key]
}

func (c *counts[K]) add(key K, n int) {
	switch have := c.more[key]; {
	case have == 0 && (c.n == 0 || c.key == key):
		c.key, c.n = key, c.n+n
	case have+n == 0:
		delete(c.more, key)
	case c.more == nil:
		c.more = map[K]int{key: n}
	default:
		c.more[key] += n
	}
}

func (c *counts[K]) keys(yield func(K) bool) {
	if c.n == 0 || yield(c.key) {
		maps.Keys(c.more)(yield)
	}
}

// NewGroup returns an empty group that has no records in the log yet.
func NewGroup(id string) *Group {
	return &Group{
		id: id, Epoch: coordinator.FirstGroupEpoch, TargetEpoch: coordinator.FirstGroupEpoch, hashedAt: -1,
		members: map[string]*Member{}, resolved: map[string]*Resolved{}, static: map[string]string{},
	}
}

// Size returns the number of members.
func (g *Group) Size() int { return len(g.members) }

// ClassicSize returns the number of members that use the classic protocol.
func (g *Group) ClassicSize() int { return g.classic }

// SupportsAny reports whether at least one of protocols is supported by all classic members.
func (g *Group) SupportsAny(protocols []Protocol) bool {
	return slices.ContainsFunc(protocols, func(p Protocol) bool { return g.protocols.of(p.Name) == g.classic })
}

// Member returns the member with the given ID, or nil.
func (g *Group) Member(id string) *Member { return g.members[id] }

// Static returns the member with the given instance ID, or nil.
func (g *Group) Static(instanceID string) *Member {
	if id, ok := g.static[instanceID]; ok {
		return g.members[id]
	}
	return nil
}

// Members returns all members, sorted by ID.
func (g *Group) Members() []*Member {
	return slices.SortedFunc(maps.Values(g.members), func(a, b *Member) int { return strings.Compare(a.ID, b.ID) })
}

// Subscribes reports whether any member subscribes to a topic, by name or by a resolved pattern.
func (g *Group) Subscribes(topic string) bool { return g.topics.of(topic) > 0 }

// Patterns yields each regular expression that a member subscribes to, with its matches. These are nil if it is not
// resolved yet.
func (g *Group) Patterns() iter.Seq2[string, *Resolved] {
	return func(yield func(string, *Resolved) bool) {
		for p := range g.patterns.keys {
			if !yield(p, g.resolved[p]) {
				return
			}
		}
	}
}

// Reconciled reports whether every member has reached its target assignment.
func (g *Group) Reconciled() bool { return g.reconciled.of(g.TargetEpoch) == len(g.members) }

// Assignor returns the offered assignor that the most members prefer. On a tie, it returns the one listed first.
func (g *Group) Assignor(offered []string) string {
	return slices.MaxFunc(offered, func(a, b string) int { return g.assignors.of(a) - g.assignors.of(b) })
}

// put stores m as the member with the given ID and updates the derived fields. A nil m removes the member.
func (g *Group) put(id string, m *Member) {
	old := g.members[id]
	metadataChanged := old == nil || m == nil || old.Metadata != m.Metadata
	if old != nil {
		g.count(old, -1, metadataChanged)
		delete(g.members, id)
	}
	if m != nil {
		g.count(m, 1, metadataChanged)
		g.members[id] = m
	}
}

func (g *Group) count(m *Member, n int, withMetadata bool) {
	g.bytes += int64(n) * m.bytes()
	for _, s := range slices.Concat(m.Assigned, m.Revoking) {
		g.holders.add(s.Partition, n)
	}
	if m.State == Stable {
		g.reconciled.add(m.Epoch, n)
	}
	if !withMetadata {
		return
	}
	g.bytes += int64(n) * m.Metadata.bytes()
	g.countTopics(m.Topics, n)
	if m.Pattern != "" {
		g.patterns.add(m.Pattern, n)
	}
	if m.Assignor != nil {
		g.assignors.add(*m.Assignor, n)
	}
	if m.Classic != nil {
		g.countClassic(m.Classic, n)
	}
	switch {
	case m.InstanceID == nil:
	case n > 0:
		g.static[*m.InstanceID] = m.ID
	case g.static[*m.InstanceID] == m.ID:
		delete(g.static, *m.InstanceID)
	}
}

func (g *Group) countClassic(c *Classic, n int) {
	g.classic += n
	seen := map[string]bool{}
	for _, p := range c.Protocols {
		if !seen[p.Name] {
			g.protocols.add(p.Name, n)
		}
		seen[p.Name] = true
	}
}

func (g *Group) countTopics(names []string, n int) {
	for _, name := range names {
		g.topics.add(name, n)
	}
}

// resolve stores r as the matches of a pattern. A nil r marks the pattern as unresolved.
func (g *Group) resolve(pattern string, r *Resolved) {
	g.bytes += r.bytes(pattern) - g.resolved[pattern].bytes(pattern)
	g.countTopics(g.matches(pattern), -1)
	delete(g.resolved, pattern)
	if r != nil {
		g.resolved[pattern] = r
		g.countTopics(r.Topics, 1)
	}
}

func (g *Group) matches(pattern string) []string {
	if r := g.resolved[pattern]; r != nil {
		return r.Topics
	}
	return nil
}

// subscribed returns a predicate that reports whether m subscribes to the topic of a partition.
func (g *Group) subscribed(m *Member, img *metadata.Image) func(AssignedPartition) bool {
	return func(s AssignedPartition) bool {
		t := img.TopicByID(s.Topic)
		if t == nil {
			return false
		}
		_, named := slices.BinarySearch(m.Topics, t.Name)
		_, matched := slices.BinarySearch(g.matches(m.Pattern), t.Name)
		return named || matched
	}
}

func (g *Group) hashTopics(img *metadata.Image) int64 { return HashTopics(img, g.topics.keys) }

// HashTopics hashes the assignors' inputs from the metadata: the ID and partition count of each named topic. Kafka
// uses a different hash function, so a group that moves between Kafka and gregor gets one extra epoch bump.
func HashTopics(img *metadata.Image, names iter.Seq[string]) (sum int64) {
	for name := range names {
		if t := img.Topic(name); t != nil {
			h := fnv.New64a()
			h.Write(append(binary.BigEndian.AppendUint32(make([]byte, 0, 20), uint32(len(t.Partitions))), t.ID[:]...))
			// FNV is almost linear in its input, so without this mixing step, changes to two topics could cancel out in the sum.
			x := h.Sum64()
			x = (x ^ x>>32) * 0x9e3779b97f4a7c15
			sum += int64(x ^ x>>29)
		}
	}
	return sum
}
