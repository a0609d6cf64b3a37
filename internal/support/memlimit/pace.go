package memlimit

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// paceInterval is the time between two collections that PaceCollector aims at, and over which it measures.
	paceInterval = time.Second
	// The garbage that may accumulate for that is at most a part of the heap limit, and at most garbageMax.
	garbageDivisor = 16
	garbageMax     = 64 << 20

	// defaultPercent is the default of GOGC.
	defaultPercent = 100
	// heapMinimum is the size below which the runtime does not collect at defaultPercent. It grows with GOGC.
	heapMinimum = 4 << 20
)

// PaceCollector lets a process that has memory to spare collect garbage about once a second, until ctx ends. It is meant
// for a process that runs a broker and nothing else. It does nothing if GOGC is set, or without a heap limit.
//
// A broker's live heap is only a few MiB, so by default a busy one collects dozens of times a second. A fixed higher GOGC
// would also grow a broker that has little to do, and would multiply a large heap.
func PaceCollector(ctx context.Context) {
	if os.Getenv("GOGC") != "" {
		return
	}
	p := &pacer{since: time.Now(), percent: defaultPercent}
	p.allocated, _ = readAllocation()
	afterEachCollection(ctx, func() {
		process.Lock()
		heap := process.heap
		process.Unlock()
		allocated, live := readAllocation()
		if p.step(time.Now(), allocated, live, heap) {
			debug.SetGCPercent(p.percent)
		}
	})
}

// afterEachCollection calls f soon after each collection until ctx ends, one call at a time. It needs no timer.
func afterEachCollection(ctx context.Context, f func()) {
	// The object has a pointer, because the runtime packs small objects without any, and frees them only together.
	runtime.AddCleanup(new(*byte), func(struct{}) {
		if ctx.Err() == nil {
			f()
			afterEachCollection(ctx, f)
		}
	}, struct{}{})
}

// readAllocation returns the bytes that were ever allocated, and those of which GOGC is a percentage.
func readAllocation() (allocated, live int64) {
	s := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"}, {Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"},
	}
	metrics.Read(s)
	return int64(s[0].Value.Uint64()), int64(s[1].Value.Uint64() + s[2].Value.Uint64() + s[3].Value.Uint64())
}

// A pacer derives GOGC from the rate of allocation.
type pacer struct {
	since     time.Time // the start of the current measurement
	allocated int64     // at that time
	garbage   int64     // the bytes of one paceInterval in the last measurement
	percent   int
}

// step takes the state after a collection, and reports whether percent has changed. heap is 0 if there is no limit.
func (p *pacer) step(now time.Time, allocated, live, heap int64) (changed bool) {
	// A shorter burst, such as the startup, changes nothing.
	if elapsed := now.Sub(p.since); elapsed >= paceInterval {
		p.garbage = int64(float64(allocated-p.allocated) * float64(paceInterval) / float64(elapsed))
		p.since, p.allocated = now, allocated
	}
	garbage := min(p.garbage, heap/garbageDivisor, garbageMax)
	percent := int(100 * garbage / max(live, heapMinimum))
	percent = max(percent-percent%defaultPercent, defaultPercent) // in steps, because each change stops all goroutines
	changed = percent != p.percent
	p.percent = percent
	return changed
}
