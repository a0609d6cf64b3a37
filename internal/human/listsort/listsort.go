// Package listsort sorts the lists of reports, tools and administrative requests. Its functions give the same results as
// those of package slices with the same names.
//
// The compiler emits slices.SortFunc once for each element type, which adds about 20 KB to the binary each time. These
// functions share the one algorithm of package sort, at the cost of a few allocations for each call and an indirect call
// for each swap. Code that runs for each record, batch or fetch should use package slices.
package listsort

import (
	"iter"
	"slices"
	"sort"
)

// SortFunc sorts list in ascending order.
func SortFunc[S ~[]E, E any](list S, compare func(a, b E) int) {
	sort.Slice(list, func(i, j int) bool { return compare(list[i], list[j]) < 0 })
}

// SortStableFunc sorts list in ascending order, and keeps the order of equal elements.
func SortStableFunc[S ~[]E, E any](list S, compare func(a, b E) int) {
	sort.SliceStable(list, func(i, j int) bool { return compare(list[i], list[j]) < 0 })
}

// SortedFunc returns the values of seq in ascending order, or nil if there are none.
func SortedFunc[E any](seq iter.Seq[E], compare func(a, b E) int) []E {
	list := slices.Collect(seq)
	SortFunc(list, compare)
	return list
}

// SortedStableFunc is like SortedFunc, but keeps the order of equal elements.
func SortedStableFunc[E any](seq iter.Seq[E], compare func(a, b E) int) []E {
	list := slices.Collect(seq)
	SortStableFunc(list, compare)
	return list
}
