package producer

import (
	"math"
	"math/bits"
	"runtime"
	"slices"
	"time"
)

// IdleTime is how long a producer must not have written to a partition before it gives way to new ones. It is three
// times the delivery timeout of librdkafka, which is longer than that of the Java client.
const IdleTime = 15 * time.Minute

const idleMs = int64(IdleTime / time.Millisecond)

// An ageClass groups producers that have been idle for nearly the same time. Older ones have a higher class.
type ageClass int

const (
	// youngestClass has the producers that give way last.
	youngestClass = ageClass(0)
	// firstIdleClass follows one class for each second in which a producer is not idle.
	firstIdleClass = ageClass(idleMs / 1000)
	// classBits is the precision of the idle classes: each doubling of the age has 1<<classBits of them.
	classBits  = 6
	ageClasses = firstIdleClass + (32-classBits+1)<<classBits
)

func classOf(sinceMs, nowMs int64) ageClass {
	seconds := (nowMs - min(max(sinceMs, 0), nowMs)) / 1000
	if seconds < int64(firstIdleClass) {
		return ageClass(seconds)
	}
	idle := uint32(min(seconds-int64(firstIdleClass), math.MaxUint32))
	shift := max(bits.Len32(idle)-classBits-1, 0)
	return firstIdleClass + ageClass(shift<<classBits) + ageClass(idle>>shift)
}

// classifier returns the function that gives a producer of s its class.
func (s *State) classifier(nowMs int64) func(*entry) ageClass {
	s.rankCopies()
	if s.budget == nil {
		return func(p *entry) ageClass { return classOf(p.idleSince(), nowMs) }
	}
	// A state that is being built has no arrivals yet, so the timestamps of its latest producers are not trusted.
	ranks := s.rank()
	return func(p *entry) ageClass {
		if p.lastOffset() >= ranks.latestFrom {
			return youngestClass
		}
		return classOf(s.budget.best(p).idleSince(), nowMs)
	}
}

// A survey has the memory that the producers and guards of several logs could give up, by age.
type survey struct {
	nowMs   int64
	holders []Holder // those that were not busy
	bytes   [ageClasses]int64
	spare   [ageClasses]int64 // what trim can free
	total   int64             // of the holders, with what they cannot give up
}

// lockAttempts is how often a busy log is tried. An append ends soon, but a hanging disk must not stop the other logs.
const lockAttempts = 64

// visit calls use for the state of each holder, and returns those that were not busy.
func visit(holders []Holder, use func(*State)) (visited []Holder) {
	busy := slices.Clone(holders)
	for attempt := 0; attempt < lockAttempts && len(busy) > 0; attempt++ {
		busy = slices.DeleteFunc(busy, func(h Holder) bool {
			ok := h.TryProducers(use)
			if ok {
				visited = append(visited, h)
			}
			return ok
		})
		runtime.Gosched()
	}
	return visited
}

func surveyOf(holders []Holder, nowMs int64) *survey {
	v := &survey{nowMs: nowMs}
	v.holders = visit(holders, func(s *State) {
		if s.evicted.isOver(nowMs) {
			s.evicted = nil
		}
		class := s.classifier(nowMs)
		s.eachDroppable(func(p *entry) { v.bytes[class(p)] += p.bytes() })
		for _, p := range s.producers {
			if spare := p.spareBytes(); spare > 0 {
				v.spare[class(p)] += spare
			}
		}
		for _, guards := range s.guards {
			for _, g := range guards {
				// A recent guard may belong to a running request.
				if c := classOf(g.sinceMs, nowMs); c >= firstIdleClass {
					v.bytes[c] += guardBytes
				}
			}
		}
		v.total += s.Bytes()
	})
	return v
}

func (v *survey) idleBytes() (bytes int64) {
	for _, b := range v.bytes[firstIdleClass:] {
		bytes += b
	}
	return bytes
}

// evict frees about the given bytes, from the oldest class down to youngest. It takes them out of the survey, and
// returns how many of the evicted producers were not idle.
func (v *survey) evict(bytes int64, youngest ageClass) (recent int) {
	last := ageClasses
	part := 1.0
	for c := ageClasses - 1; c >= youngest && bytes > 0; c-- {
		if taken := min(bytes, v.bytes[c]); taken > 0 {
			last = c
			part = float64(taken) / float64(v.bytes[c])
			bytes -= taken
			v.bytes[c] -= taken
			v.total -= taken
		}
	}
	if last < ageClasses {
		visit(v.holders, func(s *State) { recent += s.evict(last, part, v.nowMs) })
	}
	return recent
}

// evict drops the producers that are older than the class last, and of that class the part with the lowest offsets. It
// returns how many of them were not idle.
func (s *State) evict(last ageClass, part float64, nowMs int64) (recent int) {
	class := s.classifier(nowMs)
	var offsets []int64
	s.eachDroppable(func(p *entry) {
		if class(p) == last {
			offsets = append(offsets, p.lastOffset())
		}
	})
	upTo := int64(math.MinInt64)
	if n := int(math.Round(part * float64(len(offsets)))); n > 0 {
		slices.Sort(offsets)
		upTo = offsets[n-1]
	}
	s.drop(func(p *entry) bool {
		c := class(p)
		isInKeptPart := c == last && p.lastOffset() > upTo
		if c < last || isInKeptPart {
			return false
		}
		if c < firstIdleClass {
			recent++
		}
		// The class does not decide this, because it may come from an old timestamp of a batch that has just arrived.
		seen := min(s.budget.best(p).lastSeen(), nowMs)
		mayRetry := p.count > 0 && seen > nowMs-idleMs
		if mayRetry {
			s.evicted = s.evicted.add(p, seen+idleMs)
		}
		return true
	})
	s.dropAllGuards(func(g *VerificationGuard) bool { return classOf(g.sinceMs, nowMs) >= max(last, firstIdleClass) })
	return recent
}
