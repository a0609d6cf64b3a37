package longrun

import (
	"regexp"
	"testing"

	"github.com/gregor-kafka/gregor/internal/testkit/planted"
)

func TestPlanted(t *testing.T) {
	const pace = "p.r.pace = pace"
	const increment = "func (l *Log) IncrementHighWatermark(offset int64) bool {"
	planted.Find(t, []planted.Fault{
		{Name: "scrubber sleeps under a lock", Changes: [][3]string{{"../../../storage/segment/verification.go", pace,
			"if pace != nil { p.r.pace = func(n int) error { h.mu.Lock(); defer h.mu.Unlock(); return pace(n) } }"}}},
		{Name: "writes wait for the sync of a sealed segment", Changes: [][3]string{{"../../../storage/commitlog/log.go", increment, increment + " l.flush.await()"}}},
	}, regexp.MustCompile(`stall: .*`), "-run=TestSeeds")
}
