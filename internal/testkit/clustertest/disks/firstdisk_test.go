package disks

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

// withMetadataDisks runs a test on three nodes that have their metadata in /m, and the topic t on another disk.
func withMetadataDisks(t *testing.T, test func(c *harness.TestCluster, settings string)) {
	t.Parallel()
	for name, quorum := range map[string]string{"dynamic": harness.ThreeServers, "static": harness.ThreeVoters} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c, settings := harness.New(t), quorum+" log.dirs=/a metadata.log.dir=/m "+harness.WithHTTP
				c.StartWith(settings, 1, 2, 3)
				c.CreateFilled(1, 2, 3)
				test(c, settings)
			})
		})
	}
}

func TestMetadataDiskIsReplacedOrRetired(t *testing.T) {
	withMetadataDisks(t, func(c *harness.TestCluster, settings string) {
		for id, changed := range []string{"", " metadata.log.dir=/a", ""} {
			c.Node(id + 1).Stop()
			c.Must(vfs.RemoveAll(c.Node(id+1).Disk, "/m"))
			c.StartWith(settings+changed, id+1)
			c.WantHealth(1, true, "3 voters")
		}
		c.Want("batches", len(c.Batches(3, harness.T0)), 3)
		c.Want("warnings of lost metadata", c.Logged(0, "--accept-metadata-loss"), "[]")
	})
}

// A disk that is not mounted on any node must not become an empty cluster.
func TestAllMetadataDisksAreMissing(t *testing.T) {
	withMetadataDisks(t, func(c *harness.TestCluster, settings string) {
		c.Stop(1, 2, 3)
		for id := 1; id <= 3; id++ {
			c.Must(c.Node(id).Disk.Rename("/m", "/unmounted"))
		}
		if c.TryStartWith(settings, 1, 2, 3) == nil {
			c.Fatalf("the nodes have started without any metadata")
		}
		if len(c.Logged(0, "has no metadata log, but this node's log directories have partitions")) < 3 {
			c.Fatalf("not every node has said why it waits")
		}
		for id := 1; id <= 3; id++ {
			c.Must(vfs.RemoveAll(c.Node(id).Disk, "/m"))
			c.Must(c.Node(id).Disk.Rename("/unmounted", "/m"))
		}
		c.StartWith(settings, 1, 2, 3)
		c.WantHealth(1, true, "3 voters")
		c.Want("batches", len(c.Batches(1, harness.T0)), 3)
	})
}

// Node 3 keeps its directory ID, so its vote would count. With it, node 2 would lead without the topic that only 1 and 3 have stored.
func TestControllerWithoutItsLogDoesNotVote(t *testing.T) {
	withMetadataDisks(t, func(c *harness.TestCluster, settings string) {
		c.Node(2).Stop()
		time.Sleep(15 * time.Second)
		c.CreateFlushed("late", 1)
		c.AwaitTopic("late", 1, 3)
		c.Kill(1, 3)
		c.Must(vfs.RemoveAll(c.Node(3).Disk, "/m/__cluster_metadata-0"))
		if c.TryStartWith(settings, 2, 3) == nil {
			c.Fatalf("the nodes 2 and 3 have elected a leader")
		}
		c.StartWith(settings, 1, 2, 3)
		c.AwaitTopic("late", 1, 2, 3)
	})
}

func TestAddedDiskGetsItsShare(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 1, "log.dirs=/a")
		for _, name := range []string{"t", "u"} {
			c.CreateFlushed(name, 1)
			c.Produce(name, strings.Repeat("x", 20), "y")
		}
		c.Node(1).Stop()
		c.Configure(strings.Fields(harness.Standalone+" log.dirs=/a,/b"), 1)
		c.Start(1)
		operator := c.Operator(1)
		plan, err := operator.PlanDirRebalance(c.Context(), 1)
		c.Must(err)
		c.Want("moves", len(plan.Moves), 1)

		// The command is interrupted, and the broker ends its throttle after the move.
		throttles := func() []admin.Throttle {
			moves, _, err := operator.DescribeMoves(c.Context())
			c.Must(err)
			return moves.Throttles
		}
		interrupted, cancel := context.WithTimeout(c.Context(), 2*time.Second)
		defer cancel()
		c.Want("interrupted", operator.MoveReplicas(interrupted, plan, admin.ReassignOptions{Throttle: 2}) != nil, true)
		time.Sleep(15 * time.Second)
		c.Want("throttles during the move", throttles(), "[{1 -1 -1 2}]")
		time.Sleep(5 * time.Minute)
		c.Want("throttles afterwards", throttles(), "[]")
		dirs, err := operator.ListLogDirs(c.Context())
		c.Must(err)
		c.Want("replicas on the new disk", dirs[1].Replicas, 1)
	})
}
