package group

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// An idle offset is past Kafka's retention period, and is kept because its group would otherwise skip records
// (expiry.go). Idle offsets must cost nothing that Kafka would grant. So they are evicted, oldest first, when they
// exceed their share of the memory, and when a new group would exceed gregor.groups.max.

// The estimated memory of a group without members, of each of its topics and of each offset, without their strings.
const (
	idleGroupBytes  = 640
	idleTopicBytes  = 256
	idleOffsetBytes = 112
)

// An idleGroup is a group that has idle offsets.
type idleGroup struct {
	*group
	sinceMs int64 // the latest start of their retention periods
	bytes   int64 // their estimated memory
	isWhole bool  // Kafka would have deleted the group itself
}

// describeIdle describes a group whose offsets in list are past their retention period. list must be sorted by topic.
func describeIdle(g *group, list []partition) idleGroup {
	since, _ := g.expiryBase()
	idle := idleGroup{group: g, isWhole: len(list) == g.offsets.count() && g.isAbandoned()}
	if idle.isWhole {
		idle.bytes = int64(idleGroupBytes + len(g.id))
	}
	for i, p := range list {
		o := g.offsets.get(p.topic, p.index)
		idle.sinceMs = max(idle.sinceMs, retentionAge(since, o).sinceMs)
		idle.bytes += int64(idleOffsetBytes + len(o.metadata))
		if i == 0 || list[i-1].topic != p.topic {
			idle.bytes += int64(idleTopicBytes + len(p.topic))
		}
	}
	return idle
}

func oldestFirst(a, b idleGroup) int {
	return cmp.Or(cmp.Compare(a.sinceMs, b.sinceMs), cmp.Compare(a.id, b.id))
}

// idleMemory applies one limit to the idle offsets of all shards of a broker, because a single group can be larger than
// the average shard. Its methods may be called concurrently.
type idleMemory struct {
	mu      sync.Mutex
	byShard map[*Shard][]idleSum // as of the shard's last expiry; oldest first
}

// An idleSum is the memory of one idle group, and of all in its shard that became idle later.
type idleSum struct{ sinceMs, bytes int64 }

// update replaces the idle groups of a shard, which must be sorted. It returns the earliest sinceMs that fits the limit.
func (m *idleMemory) update(s *Shard, idle []idleGroup, limit int64) (keepFromMs int64) {
	sums, total := make([]idleSum, len(idle)), int64(0)
	for i, g := range slices.Backward(idle) {
		total += g.bytes
		sums[i] = idleSum{g.sinceMs, total}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.byShard == nil {
		m.byShard = map[*Shard][]idleSum{}
	}
	m.byShard[s] = sums
	low, high := int64(0), int64(math.MaxInt64)
	for low < high {
		if middle := low + (high-low)/2; m.bytesFromLocked(middle) <= limit {
			high = middle
		} else {
			low = middle + 1
		}
	}
	m.byShard[s] = sumsFrom(sums, low)
	return low
}

func sumsFrom(sums []idleSum, sinceMs int64) []idleSum {
	return sums[sort.Search(len(sums), func(i int) bool { return sums[i].sinceMs >= sinceMs }):]
}

// bytesFromLocked returns the memory of the groups that became idle at or after a time.
func (m *idleMemory) bytesFromLocked(sinceMs int64) (total int64) {
	for _, sums := range m.byShard {
		if younger := sumsFrom(sums, sinceMs); len(younger) > 0 {
			total += younger[0].bytes
		}
	}
	return total
}

// remove forgets a shard that has stopped.
func (m *idleMemory) remove(s *Shard) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.byShard, s)
}

// IdleOffsetBytes returns the estimated memory of the offsets that are kept past Kafka's retention period, and its limit.
func (c *Coordinator) IdleOffsetBytes() (used, limit int64) {
	m := &c.o.idleMemory
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.bytesFromLocked(0), c.o.idleOffsetBytesMax()
}

func (o *Options) idleOffsetBytesMax() int64 {
	if o.IdleOffsetBytesMax == nil {
		return 0
	}
	return o.IdleOffsetBytesMax()
}

// groupsMax returns the shard's share of gregor.groups.max.
func (s *Shard) groupsMax() int { return (s.cfg.MaxGroups-1)/max(int(s.o.Partitions()), 1) + 1 }

// makeRoom reports whether the shard may create n more groups. If they need the places of idle groups, it evicts those
// before its next event.
func (s *Shard) makeRoom(n int) bool {
	excess := len(s.groups) + n - s.groupsMax()
	if excess <= 0 {
		return true
	}
	if len(s.oldestEvictable(excess, s.o.Now().UnixMilli())) < excess {
		return false
	}
	s.timers.Set(timerKey{kind: timerEvict}, time.Unix(1, 0))
	return true
}

// oldestEvictable returns at most n groups that Kafka would have deleted. The caller must not modify the list.
func (s *Shard) oldestEvictable(n int, nowMs int64) []idleGroup {
	if !s.keepsUnread() || s.o.Holds.Stops(hold.TrustClock, topic.ConsumerOffsets) {
		return nil
	}
	mirrored := mirroredTopics(s.o.Metadata())
	describe := func(g *group) (idleGroup, bool) {
		list := s.pastRetention(g, nowMs, mirrored)
		if len(list) == 0 {
			return idleGroup{}, false
		}
		idle := describeIdle(g, list)
		return idle, idle.isWhole
	}
	if s.evictable == nil { // no expiry has run since the shard was loaded
		s.evictable = []idleGroup{}
		for g := range maps.Values(s.groups) {
			if idle, evictable := describe(g); evictable {
				s.evictable = append(s.evictable, idle)
			}
		}
		slices.SortFunc(s.evictable, oldestFirst)
	}
	for i := 0; i < min(n, len(s.evictable)); {
		g := s.evictable[i].group
		if _, evictable := describe(g); evictable && s.groups[g.id] == g {
			i++
			continue
		}
		copy(s.evictable[1:], s.evictable[:i]) // the group was used or deleted; this moves fewer entries than slices.Delete
		s.evictable[0], s.evictable = idleGroup{}, s.evictable[1:]
	}
	return s.evictable[:min(n, len(s.evictable))]
}

// evictExcess deletes idle groups until the shard is within its share of gregor.groups.max. It must run exclusively.
func (s *Shard) evictExcess(step *coordinator.Step) {
	for _, idle := range s.oldestEvictable(max(len(s.groups)-s.groupsMax(), 0), step.NowMs()) {
		s.logEviction(idle, "gregor.groups.max")
		s.deleteGroup(step, idle.group, s.warnOnError(idle.group, "failed to delete an idle group"))
	}
}

func (s *Shard) logEviction(idle idleGroup, limit string) {
	s.log.Warn("deleting the offsets of an idle group to stay within a limit; its consumers will start at auto.offset.reset",
		"group", idle.id, "idleSince", time.UnixMilli(idle.sinceMs).UTC(), "limit", limit)
}
