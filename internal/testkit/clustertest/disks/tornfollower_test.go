package disks

import (
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// A follower with a corrupt batch restarts while the metadata still names a leader that has crashed too. It keeps the
// batches after the corrupt one in its log, because they are the last copies and win the election.
func TestCorruptFollowerKeepsItsLogUntilALeaderResponds(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const settings = "controller.quorum.voters=9@n9:9093 gregor.fast.failover.enable=false"
		c.Must(c.TryStartWith(settings+harness.ControllerOnly, 9))
		c.Must(c.TryStartWith(settings+harness.BrokerOnly, 1, 2))
		c.CreateFilled(1, 2)
		end := c.LogEnd("t", 1)
		c.Kill(1, 2) // before the high watermark is checkpointed
		c.CorruptBatch(2, 0)
		c.Node(1).ReplaceDisk()
		c.Start(2)
		time.Sleep(time.Second)
		c.Start(1)
		time.Sleep(time.Minute)
		c.Want("leader", c.FirstPartition(2, "t").Leader, 2)
		c.Want("log end offset", c.LogEnd("t", 2), end+2*topic.OffsetMargin) // the lost disk may have had more
	})
}
