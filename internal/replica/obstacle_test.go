package replica

import (
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A fetch or a scrape that holds the followers' lock must neither hide an obstacle nor delay the query.
func TestCommitObstacleWhileFollowersAreLocked(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, p, _ := led(t, testNode, 2, 3)
		mustAppend(t, p, "a")
		time.Sleep(commitDelayMax + time.Second)
		p.followers.Lock()
		defer p.followers.Unlock()
		const want = "the in-sync replica on broker 2 lags"
		if got := p.CommitObstacle(); !strings.Contains(got, want) {
			t.Errorf("got the obstacle %q, want %q", got, want)
		}
	})
}

func TestCommitObstacleBeforeFirstFetch(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b, p, _ := led(t, testNode, 2, 3)
		mustAppend(t, p, "a")
		b.follow(2, 0, nil)
		time.Sleep(firstFetchDelayMax)
		if got := p.CommitObstacle(); got != "" {
			t.Errorf("got the obstacle %q, want none yet", got)
		}
		time.Sleep(time.Millisecond)
		const want = "the in-sync replica on broker 3 has not fetched"
		if got := p.CommitObstacle(); !strings.Contains(got, want) {
			t.Errorf("got the obstacle %q, want %q", got, want)
		}
	})
}
