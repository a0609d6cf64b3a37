package balance

import (
	"cmp"
	"slices"
)

// A layout is the placement of all replicas while a plan is made. It refers to brokers and partitions by their indexes.
type layout struct {
	*Cluster
	brokers []Broker // sorted by ID
	index   map[int32]int
	racks   []int   // by broker; 0 for none
	gained  []int64 // by broker: the bytes that it has to copy

	topics      []int32 // by partition: a number for its topic
	before, now [][]int // by partition: its brokers
	replicas    *load
}

func newLayout(c *Cluster) *layout {
	l := &layout{Cluster: c, brokers: slices.Clone(c.Brokers), index: map[int32]int{}}
	for _, b := range l.brokers {
		l.index[b.ID] = 0
	}
	total := 0
	for _, p := range c.Partitions {
		total += len(p.Replicas)
		for _, id := range p.Replicas {
			if _, listed := l.index[id]; !listed {
				l.index[id], l.brokers = 0, append(l.brokers, Broker{ID: id, Closed: true})
			}
		}
	}
	slices.SortFunc(l.brokers, func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
	racks, topics := map[string]int{"": 0}, map[string]int32{}
	for i, b := range l.brokers {
		if _, seen := racks[b.Rack]; !seen {
			racks[b.Rack] = len(racks)
		}
		l.index[b.ID], l.racks = i, append(l.racks, racks[b.Rack])
	}
	n, all := len(c.Partitions), make([]int, 0, 2*total)
	l.gained, l.topics, l.before, l.now = make([]int64, len(l.brokers)), make([]int32, n), make([][]int, n), make([][]int, n)
	for i, p := range c.Partitions {
		if _, seen := topics[p.Topic]; !seen {
			topics[p.Topic] = int32(len(topics))
		}
		start := len(all)
		for _, id := range p.Replicas {
			all = append(all, l.index[id])
		}
		l.topics[i], l.before[i] = topics[p.Topic], all[start:]
		all = append(all, l.before[i]...)
		l.now[i] = all[start+len(p.Replicas):]
	}
	l.replicas = newLoad(l, kind{
		holders: func(p int) []int { return l.now[p] }, allows: l.mayMove, apply: l.replace,
		closed: func(b int) bool { return l.brokers[b].Closed }, bit: l.rackBit, reach: l.openRacks,
	})
	return l
}

func (l *layout) size(p int) int64 { return max(l.Partitions[p].Size, 0) }

// copied reports whether a partition has a replica that it did not have before.
func (l *layout) copied(p int) bool {
	return slices.ContainsFunc(l.now[p], func(b int) bool { return !slices.Contains(l.before[p], b) })
}

// movable reports whether a replica of the partition may still be replaced.
func (l *layout) movable(p int) bool {
	return !l.Partitions[p].Pinned && (!l.OneAtATime || !l.copied(p))
}

// accepts reports whether a broker can take a replica of a partition.
func (l *layout) accepts(p, to int) bool {
	b := &l.brokers[to]
	if b.Closed || slices.Contains(l.now[p], to) {
		return false
	}
	return b.Room == nil || l.size(p) <= min(b.Room.Replica, b.Room.Total-l.gained[to]) || slices.Contains(l.before[p], to)
}

// neighbors counts the replicas of a partition in the rack of a broker, without the replica on the broker except.
func (l *layout) neighbors(p, except, broker int) (n int) {
	for _, b := range l.now[p] {
		if b != except && l.racks[b] != 0 && l.racks[b] == l.racks[broker] {
			n++
		}
	}
	return n
}

// mayMove reports whether a replica can move without crowding its partition into fewer racks.
func (l *layout) mayMove(p, from, to int) bool {
	return l.accepts(p, to) && l.neighbors(p, from, to) <= l.neighbors(p, from, from) && l.movable(p)
}

// rackBit returns the bit of a broker's rack. The highest bit stands for all racks that have none of their own.
func (l *layout) rackBit(broker int) uint64 { return 1 << min(l.racks[broker], 63) }

// openRacks returns the bits of the racks to which a replica might move.
func (l *layout) openRacks(p, from int) uint64 {
	if l.Partitions[p].Pinned {
		return 0
	}
	open, here := ^uint64(0), l.neighbors(p, from, from)
	for _, b := range l.now[p] {
		if l.neighbors(p, from, b) > here {
			open &^= l.rackBit(b)
		}
	}
	return open | 1<<63
}

// replace moves a replica. The new one takes the position of the old one. Only load.move calls it.
func (l *layout) replace(p, from, to int) {
	if !slices.Contains(l.before[p], from) {
		l.gained[from] -= l.size(p)
	}
	if !slices.Contains(l.before[p], to) {
		l.gained[to] += l.size(p)
	}
	l.now[p][slices.Index(l.now[p], from)] = to
}

// bestTarget returns the broker that should take a replica, or -1 if none accepts it. It prefers the rack with the fewest
// other replicas of the partition, and then the lowest load.
func (l *layout) bestTarget(p, from int, allowed func(to int) bool) int {
	best, fewest, lowest := -1, 0, 0.0
	for to := range l.brokers {
		if !l.accepts(p, to) || !allowed(to) {
			continue
		}
		n, share := l.neighbors(p, from, to), l.replicas.share(to, l.size(p))
		if best < 0 || n < fewest || n == fewest && share < lowest {
			best, fewest, lowest = to, n, share
		}
	}
	return best
}

// largestFirst returns the partitions that match, by descending size.
func (l *layout) largestFirst(match func(p int) bool) (list []int) {
	for p := range l.now {
		if match(p) {
			list = append(list, p)
		}
	}
	slices.SortFunc(list, func(p, q int) int { return cmp.Or(cmp.Compare(l.size(q), l.size(p)), p-q) })
	return list
}

// evenReplicas carries out the steps of Rebalance that copy data. It terminates because each change improves the measure of
// its own step and worsens none of an earlier step.
func (l *layout) evenReplicas() {
	l.spreadOverRacks()
	for l.replicas.even(); l.spreadOverRacks(); {
		l.replicas.even()
	}
}

// spreadOverRacks moves replicas to racks that have fewer replicas of their partition. It reports whether it moved any.
func (l *layout) spreadOverRacks() (changed bool) {
	if len(l.racks) == 0 || slices.Max(l.racks) < 2 {
		return false
	}
	crowded := func(p int) bool {
		return slices.ContainsFunc(l.now[p], func(b int) bool { return l.neighbors(p, b, b) > 0 })
	}
	for _, p := range l.largestFirst(crowded) {
		for l.movable(p) {
			from := slices.MaxFunc(l.now[p], func(a, b int) int {
				return cmp.Or(l.neighbors(p, a, a)-l.neighbors(p, b, b), cmp.Compare(l.replicas.share(a, l.size(p)), l.replicas.share(b, l.size(p))))
			})
			here := l.neighbors(p, from, from)
			to := l.bestTarget(p, from, func(to int) bool { return l.racks[to] != 0 && l.neighbors(p, from, to) < here })
			if to < 0 {
				break
			}
			l.replicas.move(p, from, to)
			changed = true
		}
	}
	return changed
}

// moves returns the partitions that have changed.
func (l *layout) moves() (list []Move) {
	for p, now := range l.now {
		if slices.Equal(now, l.before[p]) {
			continue
		}
		to := make([]int32, len(now))
		for i, b := range now {
			to[i] = l.brokers[b].ID
		}
		list = append(list, Move{p, to})
	}
	return list
}
