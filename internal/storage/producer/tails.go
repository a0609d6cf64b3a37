package producer

import (
	"cmp"
	"slices"
	"sync"
)

// A Tail is a producer's epoch and the last offset of its last data batch, or -1 if none is known.
type Tail struct {
	id         int64
	Epoch      int16
	LastOffset int64
}

// Tails has the Tail of each producer at one point in time. It is safe for concurrent use.
type Tails struct {
	sorted sync.Once // by the first lookup, which does not hold the log's lock
	list   []Tail
}

// Tails returns the Tail of each producer.
func (s *State) Tails() *Tails {
	t := &Tails{list: make([]Tail, 0, len(s.producers))}
	for _, p := range s.producers {
		t.list = append(t.list, Tail{p.id, p.epoch, p.lastOffset()})
	}
	return t
}

// Of returns the Tail of a producer.
func (t *Tails) Of(id int64) (Tail, bool) {
	t.sorted.Do(func() { slices.SortFunc(t.list, func(a, b Tail) int { return cmp.Compare(a.id, b.id) }) })
	i, found := slices.BinarySearchFunc(t.list, id, func(a Tail, id int64) int { return cmp.Compare(a.id, id) })
	if !found {
		return Tail{}, false
	}
	return t.list[i], true
}
