package consumer

import (
	"encoding/binary"
	"hash/fnv"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A Group is for one goroutine at a time.
type Group struct {
	id string
	epochs
	members  map[string]*Member
	resolved map[string]*Resolved // by pattern

	// What follows from those two, kept by put and resolve.
	static    map[string]string // member ids by instance id
	topics    counts[string]    // members that name a topic, and patterns that match it
	patterns  counts[string]
	assignors counts[string]
	holders   counts[Partition] // more than one only half way through a compacted log, or by the will of a classic leader
	settled   counts[int32]     // Stable members, by epoch
	classic   int
	protocols counts[string] // of classic members
}

// epochs is what the records of the group itself say.
type epochs struct {
	Epoch       int32
	TargetEpoch int32
	targetMs    int64 // when the target was made; 0: the next may follow at once
	hash        int64 // of the subscribed topics in Epoch
	hashedAt    int64 // offset of the metadata that hash was last held against; not in the log
	legacy      bool  // the log has the record of topics that Kafka wrote up to 4.0
}

// Resolved is what a pattern matches.
type Resolved struct {
	Topics []string // in order
	Offset int64    // of the metadata
	TimeMs int64
}

// counts has no key with 0. Most groups have one key or none of each kind, and a map for it would be most of their memory.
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

// NewGroup returns a group without members, of which the log has nothing.
func NewGroup(id string) *Group {
	return &Group{
		id: id, epochs: epochs{Epoch: 1, TargetEpoch: 1, hashedAt: -1}, members: map[string]*Member{}, resolved: map[string]*Resolved{},
		static: map[string]string{},
	}
}

// Size counts the members.
func (g *Group) Size() int { return len(g.members) }

// ClassicSize counts those that speak the classic protocol.
func (g *Group) ClassicSize() int { return g.classic }

// Shares reports whether all of those support one of some protocols.
func (g *Group) Shares(protocols []Protocol) bool {
	return slices.ContainsFunc(protocols, func(p Protocol) bool { return g.protocols.of(p.Name) == g.classic })
}

// Member returns a member, or nil.
func (g *Group) Member(id string) *Member { return g.members[id] }

// Static returns the member that has an instance id, or nil.
func (g *Group) Static(instanceID string) *Member {
	if id, ok := g.static[instanceID]; ok {
		return g.members[id]
	}
	return nil
}

// Members returns all, in order of their ids.
func (g *Group) Members() []*Member {
	return slices.SortedFunc(maps.Values(g.members), func(a, b *Member) int { return strings.Compare(a.ID, b.ID) })
}

// Subscribes reports whether any member does to a topic.
func (g *Group) Subscribes(topic string) bool { return g.topics.of(topic) > 0 }

// Patterns yields those of the members, each with what it matches, or nil while that is not known.
func (g *Group) Patterns() iter.Seq2[string, *Resolved] {
	return func(yield func(string, *Resolved) bool) {
		for p := range g.patterns.keys {
			if !yield(p, g.resolved[p]) {
				return
			}
		}
	}
}

// Settled reports whether every member has its target.
func (g *Group) Settled() bool { return g.settled.of(g.TargetEpoch) == len(g.members) }

// Assignor returns the one of those offered that has the most votes; among equals, the first.
func (g *Group) Assignor(offered []string) string {
	return slices.MaxFunc(offered, func(a, b string) int { return g.assignors.of(a) - g.assignors.of(b) })
}

// put makes m the member of an id; nil: none.
func (g *Group) put(id string, m *Member) {
	old := g.members[id]
	said := old == nil || m == nil || old.Metadata != m.Metadata
	if old != nil {
		g.count(old, -1, said)
		delete(g.members, id)
	}
	if m != nil {
		g.count(m, 1, said)
		g.members[id] = m
	}
}

func (g *Group) count(m *Member, n int, withMetadata bool) {
	for _, s := range slices.Concat(m.Assigned, m.Revoking) {
		g.holders.add(s.Partition, n)
	}
	if m.State == Stable {
		g.settled.add(m.Epoch, n)
	}
	if !withMetadata {
		return
	}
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

// resolve makes r what a pattern matches; nil: not known.
func (g *Group) resolve(pattern string, r *Resolved) {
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

// subscribed returns what says whether a member subscribes to the topic of a partition.
func (g *Group) subscribed(m *Member, img *metadata.Image) func(Share) bool {
	return func(s Share) bool {
		t := img.TopicByID(s.Topic)
		if t == nil {
			return false
		}
		_, named := slices.BinarySearch(m.Topics, t.Name)
		_, matched := slices.BinarySearch(g.matches(m.Pattern), t.Name)
		return named || matched
	}
}

// hashTopics covers what assignors look at. It is not Kafka's function: a group that changes sides gets one epoch more.
func (g *Group) hashTopics(img *metadata.Image) (sum int64) {
	for name := range g.topics.keys {
		if t := img.Topic(name); t != nil {
			h := fnv.New64a()
			h.Write(append(binary.BigEndian.AppendUint32(make([]byte, 0, 20), uint32(len(t.Partitions))), t.ID[:]...))
			sum += int64(h.Sum64())
		}
	}
	return sum
}
