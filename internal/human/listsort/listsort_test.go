package listsort

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSameResultsAsSlices(t *testing.T) {
	type item struct{ key, position int }
	byKey := func(a, b item) int { return a.key - b.key }
	sameKey := func(a, b item) bool { return a.key == b.key }
	random := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{0, 1, 2, 12, 13, 50, 1000} {
		var list []item
		for i := range size {
			list = append(list, item{random.IntN(size/4 + 2), i})
		}
		want := slices.SortedStableFunc(slices.Values(list), byKey)
		if got := SortedStableFunc(slices.Values(list), byKey); !slices.Equal(got, want) {
			t.Errorf("SortedStableFunc: got %v, want %v", got, want)
		}
		got := SortedFunc(slices.Values(list), byKey)
		if !slices.EqualFunc(got, want, sameKey) || (got == nil) != (size == 0) {
			t.Errorf("SortedFunc: got %v, want the keys of %v", got, want)
		}
	}
}
