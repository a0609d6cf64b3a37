package replica

import (
	"strings"
	"testing"
)

func TestFollowerGetsWholeLargeBatches(t *testing.T) {
	b, p, _ := led(t, testNode, 2, 3)
	value := strings.Repeat("x", largeBatchMin)
	mustAppend(t, p, value, value, value, "small", value)
	large := len(set(t, value))
	for _, test := range []struct {
		name                     string
		minBytes, maxBytes, want int
	}{
		{"limit inside the first batch", 1, large / 2, large},
		{"limit inside the third batch", 1, 2*large + 100, 2 * large},
		{"limit between two batches", 1, 2 * large, 2 * large},
		{"limit inside a length field", 1, 2*large + 10, 2*large + 10},
		{"too little would remain", large + 1, large + 100, large + 100},
		{"limit after a small batch", 1, 4 * large, 4 * large},
	} {
		f := b.follow(2, 0, func(req *FetchRequest, f *FetchPartition) {
			req.MinBytes, req.MaxBytes, f.MaxBytes = test.minBytes, 1<<20, test.maxBytes
		})
		if got := f.Result.Read.Slice.Size(); got != test.want || f.Result.Err != nil {
			t.Errorf("%s: %d bytes, %v; want %d", test.name, got, f.Result.Err, test.want)
		}
	}
}
