package registry

import (
	"math"
	"testing"
	"time"
)

func TestUnusedID(t *testing.T) {
	f := func(highest int32, year int, want int32) {
		t.Helper()
		if got := unusedID(highest, time.Date(year, 1, 1, 0, 0, 7, 0, time.UTC)); got != want {
			t.Errorf("after ID %d in %d: got %d, want %d", highest, year, got, want)
		}
	}
	f(5, 1970, 100_005)
	f(5, 2026, 100_007)
	f(5, 2027, 31_636_007)
	f(50_000_000, 2027, 50_100_000)
	f(math.MaxInt32-1, 2027, 0)
}
