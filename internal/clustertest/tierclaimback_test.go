package clustertest

import (
	"fmt"
	"testing"
	"time"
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
			c.Must(tryCreate(c.Context(), c.clientOf(1), tieredTopic("u", 1)))
			c.produce("u", "x")
			c.add("b")
			for range 2 {
				c = c.takeOver(time.Time{})
				c.wantSettled("a", "b")
				c.wantValues("u", "x")
			}
		})
	}
}
