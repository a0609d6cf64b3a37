package balance

import "slices"

// Replace moves the replicas of the leaving brokers to others, and moves no other replica. It also returns the indexes of
// the partitions with a replica that no broker can take. Pinned partitions are in neither list.
func Replace(c *Cluster, leaving []int32) (moves []Move, stuck []int) {
	l := newLayout(c)
	leaves := make([]bool, len(l.brokers))
	for i := range l.brokers {
		b := &l.brokers[i]
		leaves[i] = slices.Contains(leaving, b.ID)
		if leaves[i] {
			b.Closed, l.racks[i] = true, 0 // a replica that leaves does not occupy its rack
		}
	}
	for _, p := range l.largestFirst(func(p int) bool { return slices.ContainsFunc(l.now[p], func(b int) bool { return leaves[b] }) }) {
		for _, from := range l.before[p] {
			if !leaves[from] || !l.movable(p) {
				continue
			}
			to := l.bestTarget(p, from, func(int) bool { return true })
			if to < 0 {
				stuck = append(stuck, p)
				break
			}
			l.replicas.move(p, from, to)
		}
	}
	slices.Sort(stuck)
	return l.moves(), stuck
}

// An Excess is a number of bytes that should leave one disk of a broker.
type Excess struct {
	Broker int32
	Bytes  int64
	Holds  func(partition int) bool // whether the broker's replica of a partition is on that disk and may move
}

// Relieve moves at least the excess bytes off each disk, or as many as it can, and few more. Only brokers whose room is
// known take replicas, so that the moves cannot fill another disk.
func Relieve(c *Cluster, disks []Excess) []Move {
	l := newLayout(c)
	for i := range l.brokers {
		b := &l.brokers[i]
		b.Closed = b.Closed || b.Room == nil || slices.ContainsFunc(disks, func(e Excess) bool { return e.Broker == b.ID })
	}
	for _, e := range disks {
		if from, known := l.index[e.Broker]; known {
			l.relieve(from, e)
		}
	}
	return l.moves()
}

func (l *layout) relieve(from int, e Excess) {
	var taken [][2]int // partition and target
	take := func(p int) {
		if to := l.bestTarget(p, from, func(to int) bool { return l.mayMove(p, from, to) }); to >= 0 {
			l.replicas.move(p, from, to)
			taken, e.Bytes = append(taken, [2]int{p, to}), e.Bytes-l.size(p)
		}
	}
	var tooLarge []int
	for _, p := range l.largestFirst(func(p int) bool { return l.size(p) > 0 && slices.Contains(l.now[p], from) && e.Holds(p) }) {
		if l.size(p) <= e.Bytes {
			take(p)
		} else {
			tooLarge = append(tooLarge, p)
		}
	}
	for _, p := range slices.Backward(tooLarge) {
		if e.Bytes > 0 {
			take(p)
		}
	}
	for _, t := range taken { // the last replica may have made earlier ones unnecessary
		if p, to := t[0], t[1]; l.size(p) <= -e.Bytes {
			l.replicas.move(p, to, from)
			e.Bytes += l.size(p)
		}
	}
}
