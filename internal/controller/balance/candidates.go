package balance

import (
	"cmp"
	"slices"
	"sort"
)

// A candidateList has the partitions that a broker held at the start of the current pass, by ascending size. Searches scan it
// for each pair of brokers, so it has what they need to skip a partition without looking it up.
type candidateList struct {
	list    []candidate
	reach   uint64 // of all candidates
	changed []int  // the partitions whose entries are missing or stale
}

type candidate struct {
	p     int
	size  int64
	reach uint64
}

// refresh brings the lists up to date.
func (d *load) refresh() {
	stale := make([]bool, len(d.now))
	for b := range d.candidates {
		c := &d.candidates[b]
		if len(c.changed) == 0 {
			continue
		}
		var fresh []candidate
		for _, p := range c.changed {
			if !stale[p] && slices.Contains(d.holders(p), b) {
				fresh = append(fresh, candidate{p, d.size(p), d.reach(p, b)})
			}
			stale[p] = true
		}
		c.list = append(slices.DeleteFunc(c.list, func(x candidate) bool { return stale[x.p] }), fresh...)
		slices.SortFunc(c.list, func(x, y candidate) int { return cmp.Or(cmp.Compare(x.size, y.size), y.p-x.p) })
		for _, p := range c.changed {
			stale[p] = false
		}
		c.changed, c.reach = nil, 0
		for _, x := range c.list {
			c.reach |= x.reach
		}
	}
}

// next advances *at through the candidates of from, in steps of by, to a partition that may move to a broker. It returns that
// partition, or -1 at the end of the list or at the first size outside of least and most.
func (d *load) next(from, to int, at *int, by int, least, most int64) int {
	for list, bit := d.candidates[from].list, d.bit(to); *at >= 0 && *at < len(list); *at += by {
		switch c := &list[*at]; {
		case c.size < least || c.size > most:
			return -1
		case c.reach&bit == 0:
		case !slices.Contains(d.holders(c.p), from):
			c.reach = 0 // the searches for other brokers skip it quickly
		case !d.allows(c.p, from, to):
		case d.ofTopic == nil || d.ofTopic[d.topicOn(c.p, from)] > d.ofTopic[d.topicOn(c.p, to)]:
			return c.p
		}
	}
	return -1
}

// above returns the position of a broker's first candidate that is larger than size.
func (d *load) above(broker int, size int64) int {
	list := d.candidates[broker].list
	return sort.Search(len(list), func(i int) bool { return list[i].size > size })
}
