package memlimit

import (
	"context"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	// releaseInterval is the shortest time between two releases. A pooled buffer is freed if it is unused for that long.
	releaseInterval = 10 * time.Second
	// releaseMin is how far the process must be above its smallest size for a release to be worthwhile.
	releaseMin = 2 << 20
	// releasePause is the time after a release, as a multiple of its duration, in which there is no other.
	releasePause = 500
)

// ReleaseUnused returns unused memory to the operating system until ctx ends. It is meant for a process that runs a broker
// and nothing else.
//
// The request paths reuse pooled buffers, so the garbage collector may run only every two minutes. It needs two runs to
// free a buffer, and the runtime then releases the pages slowly. A process would keep its peak size for minutes.
func ReleaseUnused(ctx context.Context) {
	var r releaser
	for wait := releaseInterval; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		began := time.Now()
		r.step(readUsage, debug.FreeOSMemory)
		wait = max(releaseInterval, releasePause*time.Since(began))
	}
}

// usage is what the Go runtime holds.
type usage struct {
	bytes       uint64 // mapped and not released
	collections uint64 // so far
}

func readUsage() usage {
	s := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}, {Name: "/gc/cycles/total:gc-cycles"}}
	metrics.Read(s)
	return usage{s[0].Value.Uint64() - s[1].Value.Uint64(), s[2].Value.Uint64()}
}

// A releaser decides when to release memory.
type releaser struct {
	collections uint64 // at the end of the previous step
	smallest    uint64 // the fewest bytes after a release, or 0
}

// step releases memory, unless the process is small or allocates so much that it would take the memory back at once.
func (r *releaser) step(read func() usage, release func()) {
	u := read()
	if u.collections <= r.collections+1 && u.bytes >= r.smallest+releaseMin {
		release()
		if u = read(); r.smallest == 0 || u.bytes < r.smallest {
			r.smallest = u.bytes
		}
	}
	r.collections = u.collections
}
