package scratch

import (
	"slices"
	"testing"
)

func TestGetReturnsZeroValuesOfAnyLength(t *testing.T) {
	var p Pool[int64]
	p.Put(make([]int64, 300))
	for _, n := range []int{0, 1, 127, 128, 256, 129, 255, 512, 257, 500, 1 << 19, 1<<19 + 1, 1<<19 - 1} {
		s := p.Get(n)
		if len(s) != n || cap(s) > 3*n || slices.Contains(s, 1) {
			t.Errorf("Get(%d): got length %d, capacity %d, old contents %v", n, len(s), cap(s), slices.Contains(s, 1))
		}
		for i := range s {
			s[i] = 1
		}
		p.Put(s)
	}
}
