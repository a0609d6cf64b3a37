package clustertest

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A follower with a corrupt batch restarts while the metadata still names a leader that has crashed too. It keeps the
// batches after the corrupt one in its log, because they are the last copies and win the election.
func TestCorruptFollowerKeepsItsLogUntilALeaderResponds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		const settings = "controller.quorum.voters=9@n9:9093 gregor.fast.failover.enable=false"
		c.Must(c.tryStart(settings+controllerOnly, 9))
		c.Must(c.tryStart(settings+brokerOnly, 1, 2))
		c.createFilled(1, 2)
		end := c.logEnd("t", 1)
		c.Kill(1, 2) // before the high watermark is checkpointed
		c.corruptBatch(2, 0)
		c.Node(1).ReplaceDisk()
		c.Start(2)
		time.Sleep(time.Second)
		c.Start(1)
		time.Sleep(time.Minute)
		c.want("leader", c.partition(2, "t").Leader, 2)
		c.want("log end offset", c.logEnd("t", 2), end)
	})
}
