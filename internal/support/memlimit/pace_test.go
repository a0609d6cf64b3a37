package memlimit

import (
	"runtime"
	"testing"
	"time"
)

func TestPacer(t *testing.T) {
	var now time.Time
	var allocated int64
	p := pacer{since: now, percent: defaultPercent}
	f := func(name string, elapsed time.Duration, allocatedMiB, liveMiB, heapMiB int64, want int) {
		t.Helper()
		now, allocated = now.Add(elapsed), allocated+allocatedMiB<<20
		before := p.percent
		if changed := p.step(now, allocated, liveMiB<<20, heapMiB<<20); p.percent != want || changed != (want != before) {
			t.Errorf("%s: got GOGC %d after %d (changed: %t), want %d", name, p.percent, before, changed, want)
		}
	}
	f("the startup", 50*time.Millisecond, 20, 3, 800, 100)
	f("a light load", 10*time.Second, 30, 3, 800, 100)
	f("busy", time.Second, 20, 3, 800, 500)
	f("a sixteenth of the limit", time.Second, 500, 5, 800, 1000)
	f("a huge limit", time.Second, 500, 8, 64000, 800)
	f("the live heap has jumped", time.Millisecond, 60, 60, 800, 100)
	f("a small limit", time.Second, 500, 3, 44, 100)
	f("no limit", time.Second, 500, 3, 0, 100)
	f("busy again", time.Second, 40, 4, 800, 1000)
	f("idle", 10*time.Second, 1, 4, 800, 100)
}

func TestAfterEachCollection(t *testing.T) {
	called := make(chan struct{}, 1)
	afterEachCollection(t.Context(), func() {
		select {
		case called <- struct{}{}:
		default:
		}
	})
	for calls := 0; calls < 3; {
		runtime.GC()
		select {
		case <-called:
			calls++
		default:
		}
	}
}
