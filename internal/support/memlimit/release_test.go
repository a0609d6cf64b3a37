package memlimit

import (
	"runtime/debug"
	"sync"
	"testing"
)

func TestReleaserSkipsBusyAndSmallProcesses(t *testing.T) {
	var r releaser
	var now usage
	f := func(name string, mib, collections uint64, want bool) {
		t.Helper()
		now.bytes, now.collections = mib<<20, now.collections+collections
		got := false
		r.step(func() usage { return now }, func() { got, now = true, usage{10 << 20, now.collections + 1} })
		if got != want {
			t.Errorf("%s: got a release: %v, want %v", name, got, want)
		}
	}
	f("starting", 15, 3, false)
	f("idle after the startup", 15, 0, true)
	f("still idle", 11, 0, false)
	f("allocating", 60, 20, false)
	f("after the load", 60, 1, true)
}

func TestPooledBuffersAreReleased(t *testing.T) {
	const size = 64 << 20
	var r releaser
	var pool sync.Pool
	debug.FreeOSMemory()
	before := readUsage().bytes
	pool.Put(new([size]byte))
	for range 3 { // the first step may find that the collector has just run
		r.step(readUsage, debug.FreeOSMemory)
		r.smallest = before
	}
	if after := readUsage().bytes; after > before+size/2 {
		t.Errorf("the process has grown from %d to %d bytes", before, after)
	}
	pool.Get() // the pool itself must stay reachable
}
