package memlimit

import (
	"runtime/debug"
	"testing"
)

func TestOffHeapLowersRuntimeLimit(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "100MiB")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(100 << 20))
	Apply()
	heap := Heap()
	f := func(addMiB, wantMiB int64) {
		t.Helper()
		AddOffHeap(addMiB << 20)
		if got := debug.SetMemoryLimit(-1); got != wantMiB<<20 || Heap() != heap {
			t.Errorf("got the limits %d and %d, want %d and %d", got, Heap(), wantMiB<<20, heap)
		}
	}
	f(30, 70)
	f(200, 50)
	f(-230, 100)
}
