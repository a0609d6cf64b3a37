package cleaner

import (
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/invariant"
)

// BenchmarkChoose measures the assessment of all logs, which every thread runs after each backoff.
func BenchmarkChoose(b *testing.B) {
	defer invariant.Suspend()()
	s := newTestLogs(b)
	for i := range 200 {
		l := s.add("/a", partition(fmt.Sprintf("t%d", i)), compacted())
		s.fill(l, 2, 1)
		s.fill(l, 2, 1)
	}
	m := s.start(withoutThreads())
	b.ReportAllocs()
	for b.Loop() {
		if m.choose(time.Now()).best == nil {
			b.Fatal("nothing to clean")
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/200, "ns/log")
}
