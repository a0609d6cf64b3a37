package consumer

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/uuid"
)

// The assignors.
const (
	Uniform = "uniform" // all members have as many partitions as their subscriptions allow, and few move
	Range   = "range"   // of each topic a member has one stretch, so that topics of one size are partitioned alike
)

// A pool is the topics that have the same subscribers. Most groups have one.
type pool struct {
	topics     []*metadata.Topic // in order of their names
	partitions int
	seats      []seat // in order of the members
}

// A seat is a subscriber's part of a pool.
type seat struct {
	member int
	had    Assignment // in the target before
	quota  int
}

// targets returns one for each member.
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

// pools returns those with the fewest subscribers first: they leave the least choice.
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
	slices.SortStableFunc(pools, func(a, b *pool) int { return len(a.seats) - len(b.seats) })
	return pools
}

func newPool(subscribers []int) *pool {
	p := &pool{seats: make([]seat, len(subscribers))}
	for i, member := range subscribers {
		p.seats[i].member = member
	}
	return p
}

// assignRanges serves static members first, by instance id, so that they keep their places under new member ids.
func assignRanges(pools []*pool, members []*Member, targets []Assignment) {
	rank := func(s seat) string {
		if id := members[s.member].InstanceID; id != nil {
			return "0" + *id
		}
		return "1"
	}
	for _, p := range pools {
		slices.SortStableFunc(p.seats, func(a, b seat) int { return strings.Compare(rank(a), rank(b)) })
		for _, t := range p.topics {
			rest := partitionsOf(t)
			for i := 0; len(rest) > 0; i++ {
				left, m := len(p.seats)-i, p.seats[i].member
				n := (len(rest) + left - 1) / left
				targets[m], rest = append(targets[m], rest[:n]...), rest[n:]
			}
		}
	}
}

func partitionsOf(topics ...*metadata.Topic) (all Assignment) {
	for _, t := range topics {
		for i := range t.Partitions {
			all = append(all, Share{Partition: Partition{t.ID, int32(i)}})
		}
	}
	return all
}

// roundsMax bounds how often pools are levelled against each other.
const roundsMax = 16

// assignUniformly finds how many partitions each member has of each pool, and only then which.
func assignUniformly(pools []*pool, members []*Member, img *metadata.Image, targets []Assignment) {
	load := inherit(pools, members, img)
	for round, moved := 0, true; moved && round < roundsMax; round++ {
		moved = false
		for _, p := range pools {
			moved = p.level(load) || moved
		}
	}
	for _, p := range pools {
		p.deal(targets)
	}
}

// inherit gives each seat what it had and still may have, and returns how much that is for each member.
func inherit(pools []*pool, members []*Member, img *metadata.Image) (load []int) {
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
			if at, found := slices.BinarySearchFunc(p.seats, i, func(s seat, i int) int { return cmp.Compare(s.member, i) }); found {
				p.seats[at].had, taken[s.Partition] = append(p.seats[at].had, s), true
				p.seats[at].quota++
				load[i]++
			}
		}
	}
	return load
}

// level pours the pool over what its subscribers have of other pools, so that those who get any of it stand at one level or one
// above. It reports whether a quota has changed.
func (p *pool) level(load []int) (moved bool) {
	upTo := func(s *seat, level int) int { return max(0, level-(load[s.member]-s.quota)) }
	left := func(level int) int {
		n := p.partitions
		for i := range p.seats {
			n -= upTo(&p.seats[i], level)
		}
		return n
	}
	level := sort.Search(load[p.seats[0].member]+p.partitions+1, func(level int) bool { return left(level+1) < 0 })
	extras, quotas := left(level), make([]int, len(p.seats))
	for _, hasMore := range []bool{true, false} { // those first for whom an extra is one that stays
		for i := range p.seats {
			if s := &p.seats[i]; s.quota > upTo(s, level) == hasMore {
				quotas[i] = upTo(s, level+min(extras, 1))
				extras -= quotas[i] - upTo(s, level)
			}
		}
	}
	for i, quota := range quotas {
		s := &p.seats[i]
		load[s.member] += quota - s.quota
		moved, s.quota = moved || quota != s.quota, quota
	}
	return moved
}

// deal fills the quotas: with what each had, then with the rest.
func (p *pool) deal(targets []Assignment) {
	var kept Assignment
	for _, s := range p.seats {
		keep := s.had[:min(len(s.had), s.quota)]
		kept, targets[s.member] = append(kept, keep...), append(targets[s.member], keep...)
	}
	_, rest := partitionsOf(p.topics...).split(kept.Sorted().has)
	for _, s := range p.seats {
		n := max(0, s.quota-len(s.had))
		targets[s.member], rest = append(targets[s.member], rest[:n]...), rest[n:]
	}
}
