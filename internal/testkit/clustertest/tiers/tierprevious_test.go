package tiers

import (
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/golden"
)

// A tier without an ownership record opens with its data directory, and is restored without it.
func TestTierOfPreviousRelease(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*harness.TestCluster) (settings string){
		"upgrade": func(c *harness.TestCluster) string {
			golden.UnpackIf(c, c.Node(1).Disk, "/", golden.ReleasedTierSet, func(name string) bool { return strings.HasPrefix(name, "data/") })
			return "log.dirs=/data gregor.tier=file:///tier"
		},
		"take-over": func(c *harness.TestCluster) string {
			c.Want("missing", c.RestoreFrom("file:///tier", "").Missing, "[]")
			return "log.dirs=/restored gregor.tier=file:///tier"
		},
		"copy": func(c *harness.TestCluster) string {
			c.Want("missing", c.RestoreFrom("file:///tier", "file:///copy").Missing, "[]")
			return "log.dirs=/restored gregor.tier=file:///copy"
		},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(golden.ReleasedTierTime()))
				c := harness.New(t)
				golden.UnpackIf(t, c.TierFS, "/", golden.ReleasedTierSet, func(name string) bool { return strings.HasPrefix(name, "tier/") })
				c.Configure(strings.Fields(quickTiering+harness.Standalone+" "+prepare(c)), 1)
				c.Start(1)
				wantResumed(c, 1, "c", "a", "b", "c")
				time.Sleep(15 * time.Minute) // past the sweep of unfinished uploads
				c.Stop(1)
				c.Start(1)
				wantResumed(c, 1, "d", "a", "b", "c", "d")
				c.WantHealth(1, true, "")
			})
		})
	}
}
