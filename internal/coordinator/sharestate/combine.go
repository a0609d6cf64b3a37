package sharestate

import (
	"cmp"
	"container/heap"
	"math"
	"slices"
)

// combine returns the batches sorted and without overlaps, in a new slice. Where batches overlap, the higher delivery count
// wins, and then the higher state. Equal neighbors are joined, and offsets below start are dropped. (Kafka class
// PersisterStateBatchCombiner.)
func combine(batches []Batch, start int64) []Batch {
	var list []Batch
	disjoint := true
	for i, b := range batches {
		if b.First = max(b.First, start); b.First > b.Last || b.Last == math.MaxInt64 {
			continue
		}
		if list == nil {
			list = make([]Batch, 0, len(batches)-i)
		} else if b.First <= list[len(list)-1].Last {
			disjoint = false
		}
		list = appendJoined(list, b)
	}
	if disjoint {
		return list
	}
	slices.SortFunc(list, func(a, b Batch) int { return cmp.Compare(a.First, b.First) })
	return sweep(list)
}

// sweep removes the overlaps from batches that are sorted by their first offset.
func sweep(waiting []Batch) (result []Batch) {
	var begun byPriority
	var at int64 // the first offset that is not in result yet
	for len(waiting) > 0 || len(begun) > 0 {
		if len(begun) == 0 {
			at = waiting[0].First
		}
		for ; len(waiting) > 0 && waiting[0].First <= at; waiting = waiting[1:] {
			heap.Push(&begun, &waiting[0])
		}
		piece := *begun[0]
		piece.First = at
		if len(waiting) > 0 {
			piece.Last = min(piece.Last, waiting[0].First-1)
		}
		result, at = appendJoined(result, piece), piece.Last+1
		for len(begun) > 0 && begun[0].Last < at {
			heap.Pop(&begun)
		}
	}
	return result
}

// appendJoined appends b to list, or extends the last batch of list if b continues it.
func appendJoined(list []Batch, b Batch) []Batch {
	if n := len(list) - 1; n >= 0 && list[n].Last+1 == b.First && list[n].State == b.State && list[n].DeliveryCount == b.DeliveryCount {
		list[n].Last = b.Last
		return list
	}
	return append(list, b)
}

// byPriority is a heap whose first batch wins an overlap.
type byPriority []*Batch

func (h byPriority) Len() int      { return len(h) }
func (h byPriority) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *byPriority) Push(x any)   { *h = append(*h, x.(*Batch)) }

func (h byPriority) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(h[i].DeliveryCount, h[j].DeliveryCount), cmp.Compare(h[i].State, h[j].State)) > 0
}

func (h *byPriority) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
