package clustertest

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin/render"
	"github.com/gregor-kafka/gregor/internal/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// wantTierStatus checks the result of "gregor tier status", and that its output ends with the rows.
func (c *testCluster) wantTierStatus(node int, healthy bool, rows ...string) {
	c.Helper()
	status, err := c.operator(node).TierStatus(c.Context())
	c.Must(err)
	out := render.TierStatus(status)
	if status.Healthy() != healthy || !strings.HasSuffix(strings.Join(strings.Fields(out), " "), "STATUS "+strings.Join(rows, " ")) {
		c.Fatalf("tier status: want %v and the rows %q, got %v and\n%s", healthy, rows, status.Healthy(), out)
	}
}

// The status of a partition names the problem of its leader. No partition is ok during an outage.
func TestTierStatusNamesTheProblem(t *testing.T) {
	t.Parallel()
	withStore(t, func(c storeCluster) {
		const idle = "idle-0 2 0 0 none 0 0 ok"
		c.Must(tryCreate(c.Context(), c.client(), tieredTopic("idle", 2)))
		c.createTiered(2)
		c.store.Down()
		c.produce("t", "a")
		c.awaitBody(2, "/health", "object store is down")
		c.wantTierStatus(2, false, "idle-0 2 0 0 none 0 0 the object store is failing", "t-0 2 0 0 none 1 1 the object store is failing")

		c.store.SetHook(func(r storetest.Request) (f storetest.Fault) {
			if r.Op == storetest.Put && strings.HasPrefix(r.Key, "t-") {
				f.Err = errors.New("access denied")
			}
			return f
		})
		c.awaitBody(2, "/health", "access denied")
		c.wantTierStatus(2, false, "t-0 2 0 0 none 1 1 tiering fails", idle)

		c.store.Heal()
		c.awaitBody(2, "/tier?topic=t", `"localStart": 1`)
		time.Sleep(time.Minute)
		c.wantTierStatus(2, true, idle, "t-0 2 0 1 0 1 0 ok")

		c.Must(c.reassign(2, topic.RemoteLogMetadata, []int32{3}))
		c.awaitReassigned(2, time.Minute)
		c.Stop(3)
		c.awaitBody(2, "/health", "cannot read 1 of 1 partitions of its metadata")
		c.want("gregor_tier_metadata_failing", c.metric(2, "gregor_tier_metadata_failing"), 1)
		const problem = "the leader has a problem with __remote_log_metadata"
		c.wantTierStatus(2, false, "idle-0 2 0 0 none 0 0 "+problem, "t-0 2 0 1 0 1 0 "+problem)
	}, "rlmm.config.remote.log.metadata.topic.min.isr=1")
}
