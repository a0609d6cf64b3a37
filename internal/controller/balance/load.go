package balance

import (
	"math"
)

const (
	// The bytes of a cluster are uneven if two brokers differ by more than a tenth of the average. They are then evened out
	// to half of that, so that ordinary growth does not make them uneven again at once.
	toleranceDivisor = 10
	// negligible is a number of bytes that never justifies a move.
	negligible = 64 << 10
)

// A kind is something that brokers hold of partitions: replicas, or preferred leaderships.
type kind struct {
	holders func(p int) []int          // the brokers that hold the partition
	allows  func(p, from, to int) bool // whether the partition may move from a holder to a broker
	apply   func(p, from, to int)      // changes the layout
	closed  func(broker int) bool      // whether allows rejects every move to the broker

	// bit and reach are a quick filter before allows: a partition can move to a broker only if reach includes its bit.
	bit   func(broker int) uint64
	reach func(p, from int) uint64
}

// A load is what the brokers hold of one kind, by number and by bytes.
type load struct {
	*layout
	kind

	count, bytes           []int64 // by broker
	totalCount, totalBytes int64
	ofTopic                map[[2]int32]int32 // the count by topic and broker, during the first pass of even
	candidates             []candidateList    // by broker
}

func newLoad(l *layout, k kind) *load {
	n := len(l.brokers)
	d := &load{layout: l, kind: k, count: make([]int64, n), bytes: make([]int64, n), candidates: make([]candidateList, n)}
	for p := range l.now {
		for _, b := range k.holders(p) {
			d.count[b], d.bytes[b] = d.count[b]+1, d.bytes[b]+l.size(p)
			d.totalCount, d.totalBytes = d.totalCount+1, d.totalBytes+l.size(p)
			d.candidates[b].changed = append(d.candidates[b].changed, p)
		}
	}
	return d
}

func (d *load) move(p, from, to int) {
	d.apply(p, from, to)
	d.count[from], d.bytes[from] = d.count[from]-1, d.bytes[from]-d.size(p)
	d.count[to], d.bytes[to] = d.count[to]+1, d.bytes[to]+d.size(p)
	d.candidates[from].changed = append(d.candidates[from].changed, p)
	for _, b := range d.holders(p) {
		d.candidates[b].changed = append(d.candidates[b].changed, p)
	}
	if d.ofTopic != nil {
		d.ofTopic[d.topicOn(p, from)]--
		d.ofTopic[d.topicOn(p, to)]++
	}
}

func (d *load) topicOn(p, broker int) [2]int32 { return [2]int32{d.topics[p], int32(broker)} }

// share rates a broker as the holder of a partition of some size; lower is better. Bytes weigh more for a larger partition.
func (d *load) share(broker int, size int64) float64 {
	bytes, count := float64(max(d.totalBytes, negligible)), float64(max(d.totalCount, 1))
	return float64(d.count[broker])/count/count + float64(d.bytes[broker])/bytes*float64(size)/bytes
}

func (d *load) meanBytes() int64 { return d.totalBytes / int64(max(len(d.brokers), 1)) }

func (d *load) tolerance() int64 { return max(d.meanBytes()/toleranceDivisor, negligible) }

// uneven reports whether a broker has too many bytes more than one that is not closed.
func (d *load) uneven() bool {
	most, least := int64(0), int64(math.MaxInt64)
	for b, n := range d.bytes {
		most = max(most, n)
		if !d.closed(b) {
			least = min(least, n)
		}
	}
	return most-least > d.tolerance()
}

// even levels the counts and then the bytes, until neither can be improved. The first pass makes only moves that also
// spread a topic, so that a new broker gets a part of every topic instead of all of a few.
func (d *load) even() {
	d.ofTopic = map[[2]int32]int32{}
	for p := range d.now {
		for _, b := range d.holders(p) {
			d.ofTopic[d.topicOn(p, b)]++
		}
	}
	d.level(d.count, 1, d.moveOne)
	d.ofTopic = nil
	for changed := true; changed; {
		changed = d.level(d.count, 1, d.moveOne) || d.uneven() && d.level(d.bytes, d.tolerance()/2, d.exchange)
	}
}

// A search is the progress of one pass through the partitions that one broker might give to another. Its positions only
// move outward, so a pass looks at each partition at most once for each pair of brokers.
type search struct {
	begun, failed bool
	down, up      int // in the candidates of the giving broker
	back          int // in those of the other one
}

// level makes one pass. It repeatedly calls step for the brokers with the highest and the lowest measure for which it has
// not failed yet, as long as they differ by more than slack. It reports whether a step has succeeded.
func (d *load) level(measure []int64, slack int64, step func(from, to int, s *search) bool) (changed bool) {
	n := len(d.brokers)
	order, searches, finished := make([]int, n), make([][]search, n), make([]bool, n)
	for b := range order {
		order[b] = b
	}
	for refreshed := false; ; {
		for i := 1; i < n; i++ { // an insertion sort, because a step changes only two brokers
			for j := i; j > 0 && d.lighter(measure, order[j], order[j-1]); j-- {
				order[j], order[j-1] = order[j-1], order[j]
			}
		}
		top := n - 1
		for top >= 0 && finished[order[top]] {
			top--
		}
		if top < 0 || measure[order[top]]-measure[order[0]] <= slack {
			return changed
		}
		if !refreshed {
			refreshed = true
			d.refresh()
		}
		from := order[top]
		finished[from] = true
		if searches[from] == nil {
			searches[from] = make([]search, n)
		}
		for _, to := range order[:top] {
			s := &searches[from][to]
			if s.failed || measure[from]-measure[to] <= slack || d.closed(to) || d.candidates[from].reach&d.bit(to) == 0 {
				continue
			}
			if s.failed = !step(from, to, s); !s.failed {
				changed, finished[from] = true, false
				break
			}
		}
	}
}

func (d *load) lighter(measure []int64, a, b int) bool {
	if measure[a] != measure[b] {
		return measure[a] < measure[b]
	}
	return d.bytes[a] < d.bytes[b] || d.bytes[a] == d.bytes[b] && a < b
}

// nearest returns the one of two partitions whose size is nearer to size. Either may be -1.
func (d *load) nearest(size int64, smaller, larger int) int {
	distance := func(p int) int64 { return max(d.size(p)-size, size-d.size(p)) }
	if smaller < 0 || larger >= 0 && distance(larger) < distance(smaller) {
		return larger
	}
	return smaller
}

// moveOne moves one partition to a broker that has fewer. It picks the size at which the bytes of the two become equal
// together with their counts, or the smallest partition if the bytes are even already.
func (d *load) moveOne(from, to int, s *search) bool {
	gap, most := d.bytes[from]-d.bytes[to], int64(math.MaxInt64)
	if gap <= d.tolerance()/2 {
		gap = 0
	}
	if d.ofTopic != nil { // spreading a topic does not justify copying more bytes
		most = max(gap/2, negligible)
	}
	size := gap / (d.count[from] - d.count[to])
	if !s.begun {
		s.begun, s.up = true, d.above(from, size-1)
		s.down = s.up - 1
	}
	s.down = min(s.down, d.above(from, max(2*size, negligible))-1) // the size may have dropped since the search began
	p := d.nearest(size, d.next(from, to, &s.down, -1, 0, most), d.next(from, to, &s.up, 1, 0, most))
	if p >= 0 {
		d.move(p, from, to)
	}
	return p >= 0
}

// exchange moves bytes to a broker that has fewer, and keeps the counts even: unless that broker also has fewer partitions,
// it returns its smallest one. The step must narrow the gap clearly, and must be worth the copying.
func (d *load) exchange(from, to int, s *search) bool {
	gap, back, returned := d.bytes[from]-d.bytes[to], -1, int64(0)
	if d.count[from] <= d.count[to] {
		if back = d.next(to, from, &s.back, 1, 0, math.MaxInt64); back < 0 {
			return false
		}
		returned = d.size(back)
	}
	mean := d.meanBytes()
	size := returned + min(gap/2, max(min(d.bytes[from]-mean, mean-d.bytes[to]), d.tolerance()/4))
	least, most := returned+max(returned/4, 1), returned+gap-gap/4
	at := d.above(from, max(size, least-1))
	if !s.begun {
		s.begun, s.down, s.up = true, at-1, at
	}
	s.down = min(s.down, at-1)
	p := d.nearest(size, d.next(from, to, &s.down, -1, least, most), d.next(from, to, &s.up, 1, least, most))
	if p < 0 {
		return false
	}
	d.move(p, from, to)
	if back >= 0 {
		d.move(back, to, from)
	}
	return true
}
