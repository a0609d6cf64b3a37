package tiers

import (
	"fmt"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// The original and the restored cluster claim the tier in turn.
func TestRestoreUsesBackupOfLastClaimant(t *testing.T) {
	t.Parallel()
	for _, claims := range []int{1, 2} {
		runOwning(t, 1, fmt.Sprint("claims=", claims), func(loser *owningCluster) {
			loser.begin("", "a")
			c := loser.takeOver(time.Time{})
			c.wantSettled("a")
			for range claims {
				c.Stop(1)
				c, loser = loser, c
				c.boot("")
				time.Sleep(time.Minute)
				c.claim()
				c.wantSettled("a")
			}
			c.Must(harness.TryCreate(c.Context(), c.ClientOf(1), harness.TieredTopic("u", 1)))
			c.Produce("u", "x")
			c.add("b")
			for range 2 {
				c = c.takeOver(time.Time{})
				c.wantSettled("a", "b")
				c.WantValues("u", "x")
			}
		})
	}
}
