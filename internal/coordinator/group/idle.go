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
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// An idle offset is past Kafka's retention period, and is kept because its group would otherwise skip records
// (expiry.go). Idle offsets must cost nothing that Kafka would grant. So they are evicted, oldest first, when the groups
// are short of memory, and when a new group would exceed gregor.groups.max. Groups without members and offsets go before
// them, because nothing is lost with those. No other offset is ever evicted.

// idleBytesMax limits the idle state of a broker that has no memory limit.
const idleBytesMax = 256 << 20

// reclaimDelay is the time from the request to free memory until the evictions. All shards report their idle state in
// between, so that the oldest goes first. It is also the least time between two requests.
const reclaimDelay = time.Second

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
		idle.bytes = g.footprint.recounted + offsetTableBytes
	}
	for i, p := range list {
		o := g.offsets.get(p.topic, p.index)
		idle.sinceMs = max(idle.sinceMs, retentionAge(since, o).sinceMs)
		idle.bytes += o.bytes()
		if i == 0 || list[i-1].topic != p.topic {
			idle.bytes += topicEntryBytes(p.topic)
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
	byShard map[*Shard][]idleSum // as of the shard's last report; oldest first

	keepFromMs int64     // the last result of keepFrom
	decidedAt  time.Time // when it was computed
}

// An idleSum is the memory of one idle group, and of all in its shard that became idle later.
type idleSum struct{ sinceMs, bytes int64 }

// update replaces the idle groups of a shard, which must be sorted, and reports the idle state of all shards to the account.
func (m *idleMemory) update(s *Shard, idle []idleGroup, account *statebudget.Account) {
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
	if len(sums) == 0 {
		delete(m.byShard, s)
	}
	account.SetIdle(m.bytesFromLocked(0))
}

// keepFrom returns the earliest sinceMs of the idle groups that may stay if excess bytes must go. All shards of one round
// get the same result, because the excess still includes what other shards are deleting.
func (m *idleMemory) keepFrom(now time.Time, excess int64) int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Sub(m.decidedAt).Abs() < reclaimDelay/2 {
		return m.keepFromMs
	}
	limit := max(m.bytesFromLocked(0)-excess, 0)
	low, high := int64(0), int64(math.MaxInt64)
	for low < high {
		if middle := low + (high-low)/2; m.bytesFromLocked(middle) <= limit {
			high = middle
		} else {
			low = middle + 1
		}
	}
	m.keepFromMs, m.decidedAt = low, now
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

func (m *idleMemory) bytes() int64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.bytesFromLocked(0)
}

// excess returns how many bytes of idle state must go.
func (s *Shard) excess() int64 {
	if s.o.Memory.Limit() == statebudget.NoLimit {
		return max(s.o.idleMemory.bytes()-idleBytesMax, 0)
	}
	return s.o.Memory.Excess()
}

// isShort reports whether idle state must go, or health would warn unless some of the state is reported as idle.
func (s *Shard) isShort() bool { return s.o.Memory.Short() || s.excess() > 0 }

// reclaimIfShort makes all shards report their idle state and evict some of it, unless they have just done so.
func (s *Shard) reclaimIfShort() {
	if !s.isShort() {
		return
	}
	nowMs, lastMs := s.o.Now().UnixMilli(), s.o.reclaimedAtMs.Load()
	isRecent := nowMs >= lastMs && nowMs-lastMs < reclaimDelay.Milliseconds()
	if !isRecent && s.o.reclaimedAtMs.CompareAndSwap(lastMs, nowMs) {
		s.reclaimSoon()
		s.o.reclaimAll()
	}
}

func (c *Coordinator) reclaimAll() {
	for _, p := range c.runtime.Partitions() {
		// Submit fails if the shard is loading or has stopped. It then checks the memory when it has been loaded.
		_ = c.runtime.Submit(p, coordinator.Event[*Shard]{
			Run:  func(s *Shard, _ *coordinator.Step) { s.reclaimSoon() },
			Fail: func(error) {},
		})
	}
}

// reclaimSoon reports the shard's idle state, and schedules reclaim if it has any.
func (s *Shard) reclaimSoon() {
	key, now := timerKey{kind: timerReclaim}, s.o.Now()
	if isScheduled := !s.timers.First(key).IsZero(); isScheduled {
		return
	}
	s.findIdle(now.UnixMilli())
	if s.reportIdle() {
		s.timers.Set(key, now.Add(reclaimDelay))
	}
}

// reportIdle passes the shard's idle state to idleMemory, and reports whether it has any.
func (s *Shard) reportIdle() bool {
	unused := idleGroup{sinceMs: 0} // before all others
	for g := range s.unused {
		if g.isUnused() {
			unused.bytes += g.footprint.bytes
		} else if len(g.offsets) > 0 {
			delete(s.unused, g)
		}
	}
	s.o.idleMemory.update(s, append([]idleGroup{unused}, s.idle...), s.o.Memory)
	return unused.bytes > 0 || len(s.idle) > 0
}

// isUnused reports whether deleting the group loses nothing.
func (g *group) isUnused() bool { return len(g.offsets) == 0 && g.isAbandoned() }

// mayEvictOffsets reports whether there can be idle offsets, and the clock can tell which they are.
func (s *Shard) mayEvictOffsets() bool {
	return s.keepsUnread() && !s.o.Holds.Stops(hold.TrustClock, topic.ConsumerOffsets)
}

// findIdle lists the idle groups, unless an expiry or an earlier call has done so.
func (s *Shard) findIdle(nowMs int64) {
	if s.idle != nil || !s.mayEvictOffsets() {
		return
	}
	mirrored := mirroredTopics(s.o.Metadata())
	var idle []idleGroup
	for _, g := range s.groups {
		if list := s.pastRetention(g, nowMs, mirrored); len(list) > 0 {
			idle = append(idle, describeIdle(g, list))
		}
	}
	s.setIdle(idle)
}

func (s *Shard) setIdle(idle []idleGroup) {
	slices.SortFunc(idle, oldestFirst)
	s.idle, s.evictable = append([]idleGroup{}, idle...), []idleGroup{}
	for _, g := range idle {
		if g.isWhole {
			s.evictable = append(s.evictable, g)
		}
	}
}

// reclaim deletes the shard's part of the idle state that must go. It must run exclusively.
func (s *Shard) reclaim(step *coordinator.Step) {
	keepFromMs := s.o.idleMemory.keepFrom(step.Now, s.excess())
	if keepFromMs == 0 {
		return
	}
	byID := func(a, b *group) int { return cmp.Compare(a.id, b.id) }
	for _, g := range slices.SortedFunc(maps.Keys(s.unused), byID) {
		if g.isUnused() {
			delete(s.unused, g)
			s.deleteGroup(step, g, s.warnOnError(g, "failed to delete an unused group"))
		}
	}
	mirrored := mirroredTopics(s.o.Metadata())
	for len(s.idle) > 0 && s.idle[0].sinceMs < keepFromMs && s.mayEvictOffsets() {
		g := s.idle[0].group
		s.idle[0], s.idle = idleGroup{}, s.idle[1:]
		list := s.pastRetention(g, step.NowMs(), mirrored) // the group may have been used or deleted
		if len(list) > 0 && s.groups[g.id] == g {
			s.logEviction(describeIdle(g, list), "memory")
			s.deleteExpired(step, g, list)
		}
	}
	s.reportIdle()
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
	if !s.mayEvictOffsets() {
		return nil
	}
	s.findIdle(nowMs)
	mirrored := mirroredTopics(s.o.Metadata())
	describe := func(g *group) (idleGroup, bool) {
		list := s.pastRetention(g, nowMs, mirrored)
		if len(list) == 0 {
			return idleGroup{}, false
		}
		idle := describeIdle(g, list)
		return idle, idle.isWhole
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
