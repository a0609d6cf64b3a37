package loadgen

import (
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func TestPercentilesAreWithinTheStatedError(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		values := rapid.SliceOfN(rapid.Int64Range(0, math.MaxInt64), 1, 2000).Draw(t, "values")
		var m Meter
		for i, v := range values {
			m.Add(1, time.Duration(v))
			if i%7 == 0 {
				m.Window()
			}
		}
		slices.Sort(values)
		total := m.Total()
		for _, permille := range []int{0, 500, 950, 990, 999, 1000} {
			want := values[max((permille*len(values)+999)/1000, 1)-1]
			if got := int64(total.Latency.Percentile(float64(permille) / 10)); got < want || got-want > want/128 {
				t.Fatalf("%d permille: got %d, want %d", permille, got, want)
			}
		}
		if h := &total.Latency; total.Records != int64(len(values)) || int64(h.min) != values[0] || int64(h.Max()) != slices.Max(values) || len(h.buckets)*8 > 60_000 {
			t.Fatalf("got %d records from %v to %v in %d buckets", total.Records, h.min, h.Max(), len(h.buckets))
		}
	})
}
