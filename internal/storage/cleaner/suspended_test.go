package cleaner

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestCleanNowWhileSuspended(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		s, m := idleManager(t)
		synctest.Wait()
		m.holds = func(problem.Code, string) bool { return true }
		l := s.add("/a", orders0, compactedOnRequest())
		s.fill(l, 10, 3)
		_, err := m.CleanNow(t.Context(), orders0, true)
		got := keyCount(t, l)
		if err == nil || !strings.Contains(err.Error(), "compaction is suspended") || got != 30 {
			t.Errorf("got %v and %d records, want a suspension and 30", err, got)
		}
	})
}
