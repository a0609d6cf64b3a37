package tiers

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// wantTierStatus checks the result of "gregor tier status", and that its output ends with the rows.
func wantTierStatus(c *harness.TestCluster, node int, healthy bool, rows ...string) {
	c.Helper()
	status, err := c.Operator(node).TierStatus(c.Context())
	c.Must(err)
	out := render.TierStatus(status)
	if status.Healthy() != healthy || !strings.HasSuffix(strings.Join(strings.Fields(out), " "), "STATUS "+strings.Join(rows, " ")) {
		c.Fatalf("tier status: want %v and the rows %q, got %v and\n%s", healthy, rows, status.Healthy(), out)
	}
}

// The status of a partition names the problem of its leader. No partition is ok during an outage.
func TestTierStatusNamesTheProblem(t *testing.T) {
	t.Parallel()
	harness.WithStore(t, func(c harness.StoreCluster) {
		const idle = "idle-0 2 0 0 none 0 0 ok"
		c.Must(harness.TryCreate(c.Context(), c.FastClient(), harness.TieredTopic("idle", 2)))
		c.CreateTiered(2)
		c.Store.Down()
		c.Produce("t", "a")
		c.AwaitBody(2, "/health", "object store is down")
		wantTierStatus(c.TestCluster, 2, false, "idle-0 2 0 0 none 0 0 the object store is failing", "t-0 2 0 0 none 1 1 the object store is failing")

		c.Store.SetHook(func(r storetest.Request) (f storetest.Fault) {
			if r.Op == storetest.Put && strings.HasPrefix(r.Key, "t-") {
				f.Err = errors.New("access denied")
			}
			return f
		})
		c.AwaitBody(2, "/health", "access denied")
		wantTierStatus(c.TestCluster, 2, false, "t-0 2 0 0 none 1 1 tiering fails", idle)

		c.Store.Heal()
		c.AwaitBody(2, "/tier?topic=t", `"localStart": 1`)
		time.Sleep(time.Minute)
		wantTierStatus(c.TestCluster, 2, true, idle, "t-0 2 0 1 0 1 0 ok")

		c.Must(c.Reassign(2, topic.RemoteLogMetadata, []int32{3}))
		c.AwaitReassigned(2, time.Minute)
		c.Stop(3)
		c.AwaitBody(2, "/health", "cannot read 1 of 1 partitions of its metadata")
		c.Want("gregor_tier_metadata_failing", c.Metric(2, "gregor_tier_metadata_failing"), 1)
		const problem = "the leader has a problem with __remote_log_metadata"
		wantTierStatus(c.TestCluster, 2, false, "idle-0 2 0 0 none 0 0 "+problem, "t-0 2 0 1 0 1 0 "+problem)
	}, "rlmm.config.remote.log.metadata.topic.min.isr=1")
}
