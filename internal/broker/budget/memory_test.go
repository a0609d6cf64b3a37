package budget

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/config"
)

func TestMemoryLimits(t *testing.T) {
	const mib = 1 << 20
	f := func(properties string, heap int64, want Limits) {
		t.Helper()
		c, _, err := config.Parse(strings.NewReader(properties), "server.properties", nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := newMemoryLimits(c, heap); got != want {
			t.Errorf("%q with a heap of %d: got %+v, want %+v", properties, heap, got, want)
		}
	}
	f("", 0, Limits{512 * mib, 128 * mib, 1024 * mib, 0})
	f("", 400*mib, Limits{50 * mib, 50 * mib, 100 * mib, 25 * mib})
	f("", 32*mib, Limits{5 * mib, 5 * mib, 8 * mib, 2 * mib})
	f("queued.max.request.bytes=1\ngregor.queued.max.response.bytes=2\ngregor.request.max.memory.bytes=3", 400*mib, Limits{1, 2, 3, 25 * mib})
}

func TestOffsetMapBytes(t *testing.T) {
	f := func(properties string, heapMiB, wantMiB int64) {
		t.Helper()
		c, _, err := config.Parse(strings.NewReader(properties), "server.properties", nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := offsetMapBytes(c, heapMiB<<20); got != wantMiB<<20 {
			t.Errorf("%q with a heap of %d MiB: got %d bytes, want %d MiB", properties, heapMiB, got, wantMiB)
		}
	}
	f("", 0, 128)
	f("", 200, 25)
	f("", 8000, 128)
	f(dedupeBufferKey+"=2097152", 200, 2)
	f(dedupeBufferKey+"=1073741824", 200, 100)
	f(dedupeBufferKey+"=1073741824", 0, 1024)
}
