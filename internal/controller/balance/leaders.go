package balance

import "slices"

// evenLeaders reorders the replicas of the partitions that may change, so that the brokers are the preferred leaders of
// equal numbers of partitions and of about equal bytes.
func (l *layout) evenLeaders(mayChange func(p int) bool) {
	bit := func(broker int) uint64 { return 1 << (broker % 64) }
	leaders := newLoad(l, kind{
		holders: func(p int) []int { return l.now[p][:min(len(l.now[p]), 1)] },
		allows:  func(p, _, to int) bool { return slices.Contains(l.now[p], to) && mayChange(p) },
		apply:   func(p, from, to int) { l.now[p][slices.Index(l.now[p], to)], l.now[p][0] = from, to },
		closed:  func(int) bool { return false },
		bit:     bit,
		reach: func(p, _ int) (followers uint64) {
			for _, b := range l.now[p][1:] {
				followers |= bit(b)
			}
			return followers
		},
	})
	for leaders.even(); leaders.passAlong(); {
		leaders.even()
	}
}

// passAlong evens out brokers that have no partition in common: each broker on a path between them hands one leadership to
// the next. It reports whether it changed anything.
func (d *load) passAlong() (changed bool) {
	if len(d.count) == 0 || slices.Max(d.count)-slices.Min(d.count) <= 1 {
		return false
	}
	n := len(d.brokers)
	shared := make([][][]int, n) // by leader and follower: the partitions, the smallest one last
	d.refresh()
	for from := range shared {
		shared[from] = make([][]int, n)
		for _, c := range slices.Backward(d.candidates[from].list) {
			for _, to := range d.now[c.p][1:] {
				if d.allows(c.p, from, to) {
					shared[from][to] = append(shared[from][to], c.p)
				}
			}
		}
	}
	link := func(from, to int) int {
		list := shared[from][to]
		for len(list) > 0 && d.now[list[len(list)-1]][0] != from {
			list = list[:len(list)-1]
		}
		shared[from][to] = list
		if len(list) == 0 {
			return -1
		}
		return list[len(list)-1]
	}
	for start := range n {
		for d.passFrom(start, link) {
			changed = true
		}
	}
	return changed
}

// passFrom passes one leadership along a shortest path from start to a broker that has at least two fewer. link returns a
// partition that one broker can hand to another, or -1.
func (d *load) passFrom(start int, link func(from, to int) int) bool {
	previous := slices.Repeat([]int{-1}, len(d.brokers))
	previous[start] = start
	for queue := []int{start}; len(queue) > 0; queue = queue[1:] {
		for to := range previous {
			if previous[to] >= 0 || link(queue[0], to) < 0 {
				continue
			}
			previous[to], queue = queue[0], append(queue, to)
			if d.count[start]-d.count[to] > 1 {
				for ; to != start; to = previous[to] {
					d.move(link(previous[to], to), previous[to], to)
				}
				return true
			}
		}
	}
	return false
}
