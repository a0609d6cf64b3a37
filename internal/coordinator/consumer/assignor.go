package consumer

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
)

// The names of the server-side assignors.
const (
	Uniform = "uniform" // balances partition counts as far as subscriptions allow, and moves few partitions
	Range   = "range"   // assigns one contiguous range per topic, so that topics of equal size are co-partitioned
)

// A pool is a set of topics that have the same subscribers. Most groups have a single pool.
type pool struct {
	topics     []*metadata.Topic // sorted by name
	partitions int
	members    []poolMember // sorted by member index
}

// A poolMember is one subscriber of a pool. Its quota is the number of the pool's partitions that it will receive.
type poolMember struct {
	member   int
	previous Assignment // its partitions of the pool in the previous target
	quota    int
}

// targets runs an assignor and returns the target assignment of each member.
func (g *Group) targets(assignor string, members []*Member, img *metadata.Image) []Assignment {
	pools, targets := g.pools(members, img), make([]Assignment, len(members))
	if assignor == Range {
		assignRanges(pools, members, targets)
	} else {
		assignUniformly(pools, members, img, targets)
	}
	for i := range targets {
		targets[i] = targets[i].Sorted()
	}
	return targets
}

// pools groups the subscribed topics into pools. Pools with the fewest subscribers come first, because they leave the
// least choice.
func (g *Group) pools(members []*Member, img *metadata.Image) (pools []*pool) {
	subscribers := map[string][]int{}
	for i, m := range members {
		for _, name := range slices.Concat(m.Topics, g.matches(m.Pattern)) {
			subscribers[name] = append(subscribers[name], i)
		}
	}
	bySubscribers := map[string]*pool{}
	for _, name := range slices.Sorted(maps.Keys(subscribers)) {
		t, list := img.Topic(name), slices.Compact(subscribers[name])
		if t == nil {
			continue
		}
		var key []byte
		for _, i := range list {
			key = binary.AppendUvarint(key, uint64(i))
		}
		p := bySubscribers[string(key)]
		if p == nil {
			p = newPool(list)
			bySubscribers[string(key)], pools = p, append(pools, p)
		}
		p.topics, p.partitions = append(p.topics, t), p.partitions+len(t.Partitions)
	}
	slices.SortStableFunc(pools, func(a, b *pool) int { return len(a.members) - len(b.members) })
	return pools
}

func newPool(subscribers []int) *pool {
	p := &pool{members: make([]poolMember, len(subscribers))}
	for i, member := range subscribers {
		p.members[i].member = member
	}
	return p
}

// assignRanges implements the range assignor. Static members come first, sorted by instance ID, so that they keep their
// ranges when their member IDs change.
func assignRanges(pools []*pool, members []*Member, targets []Assignment) {
	rank := func(s poolMember) string {
		if id := members[s.member].InstanceID; id != nil {
			return "0" + *id
		}
		return "1"
	}
	for _, p := range pools {
		slices.SortStableFunc(p.members, func(a, b poolMember) int { return strings.Compare(rank(a), rank(b)) })
		for _, t := range p.topics {
			rest := partitionsOf(t)
			for i := 0; len(rest) > 0; i++ {
				left, m := len(p.members)-i, p.members[i].member
				n := (len(rest) + left - 1) / left
				targets[m], rest = append(targets[m], rest[:n]...), rest[n:]
			}
		}
	}
}

func partitionsOf(topics ...*metadata.Topic) (all Assignment) {
	for _, t := range topics {
		for i := range t.Partitions {
			all = append(all, AssignedPartition{Partition: Partition{t.ID, int32(i)}})
		}
	}
	return all
}

// roundsMax limits the number of passes that balance the pools against each other.
const roundsMax = 16

// assignUniformly implements the uniform assignor. It first computes how many partitions of each pool each member
// receives, and then chooses the partitions.
func assignUniformly(pools []*pool, members []*Member, img *metadata.Image, targets []Assignment) {
	load := keepPrevious(pools, members, img)
	for round, moved := 0, true; moved && round < roundsMax; round++ {
		moved = false
		for _, p := range pools {
			moved = p.balance(load) || moved
		}
	}
	for _, p := range pools {
		p.fillQuotas(targets)
	}
}

// keepPrevious starts each subscriber with the partitions of its previous target that are still valid. It returns the
// resulting partition count of each member.
func keepPrevious(pools []*pool, members []*Member, img *metadata.Image) (load []int) {
	poolOf, taken := map[uuid.UUID]*pool{}, map[Partition]bool{}
	for _, p := range pools {
		for _, t := range p.topics {
			poolOf[t.ID] = p
		}
	}
	load = make([]int, len(members))
	for i, m := range members {
		for _, s := range m.Target {
			p := poolOf[s.Topic]
			if p == nil || taken[s.Partition] || s.Index < 0 || int(s.Index) >= len(img.TopicByID(s.Topic).Partitions) {
				continue
			}
			if at, found := slices.BinarySearchFunc(p.members, i, func(s poolMember, i int) int { return cmp.Compare(s.member, i) }); found {
				p.members[at].previous, taken[s.Partition] = append(p.members[at].previous, s), true
				p.members[at].quota++
				load[i]++
			}
		}
	}
	return load
}

// balance recomputes the quotas of the pool, taking into account each subscriber's load from other pools. It fills up
// the least loaded subscribers first, so that all subscribers with a quota end at the same total load or one above it.
// It updates load and reports whether any quota changed.
func (p *pool) balance(load []int) (moved bool) {
	upTo := func(s *poolMember, level int) int { return max(0, level-(load[s.member]-s.quota)) }
	left := func(level int) int {
		n := p.partitions
		for i := range p.members {
			n -= upTo(&p.members[i], level)
		}
		return n
	}
	level := sort.Search(load[p.members[0].member]+p.partitions+1, func(level int) bool { return left(level+1) < 0 })
	extras, quotas := left(level), make([]int, len(p.members))
	for _, hasMore := range []bool{true, false} { // extras go first to subscribers that can keep a partition with them
		for i := range p.members {
			if s := &p.members[i]; s.quota > upTo(s, level) == hasMore {
				quotas[i] = upTo(s, level+min(extras, 1))
				extras -= quotas[i] - upTo(s, level)
			}
		}
	}
	for i, quota := range quotas {
		s := &p.members[i]
		load[s.member] += quota - s.quota
		moved, s.quota = moved || quota != s.quota, quota
	}
	return moved
}

// fillQuotas adds the pool's partitions to targets. Each subscriber keeps its previous partitions up to its quota, and
// receives unassigned ones for the remainder.
func (p *pool) fillQuotas(targets []Assignment) {
	var kept Assignment
	for _, s := range p.members {
		keep := s.previous[:min(len(s.previous), s.quota)]
		kept, targets[s.member] = append(kept, keep...), append(targets[s.member], keep...)
	}
	_, rest := partitionsOf(p.topics...).split(kept.Sorted().has)
	for _, s := range p.members {
		n := max(0, s.quota-len(s.previous))
		targets[s.member], rest = append(targets[s.member], rest[:n]...), rest[n:]
	}
}
