package broker

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/config"
)

func TestMemoryLimits(t *testing.T) {
	const mib = 1 << 20
	f := func(properties string, heap int64, want memoryLimits) {
		t.Helper()
		c, _, err := config.Parse(strings.NewReader(properties), "server.properties", nil)
		if err != nil {
			t.Fatal(err)
		}
		if got := newMemoryLimits(c, heap); got != want {
			t.Errorf("%q with a heap of %d: got %+v, want %+v", properties, heap, got, want)
		}
	}
	f("", 0, memoryLimits{512 * mib, 128 * mib, 1024 * mib, 0})
	f("", 400*mib, memoryLimits{50 * mib, 50 * mib, 100 * mib, 25 * mib})
	f("", 32*mib, memoryLimits{16 * mib, 16 * mib, 16 * mib, 2 * mib})
}
