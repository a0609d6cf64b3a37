package monitoring

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// The listing waits for a commit that cannot be replicated. The coordinator then reloads its partition, but stays its leader, so
// no other broker lists the group.
func TestListGroupsDuringAReload(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, "offsets.topic.num.partitions=1 gregor.fast.failover.enable=false")
		c.CreateTopic("t", 1)
		c.AwaitTopic("t", 1, 2, 3)
		client, offsets := kadm.NewClient(c.FastClient()), kadm.Offsets{}
		offsets.AddOffset("t", 0, 1, -1)
		c.Must(client.CommitAllOffsets(c.Context(), "g", offsets))
		c.AwaitISR(1, topic.ConsumerOffsets, 3, time.Minute)
		leader := int(c.FirstPartition(1, topic.ConsumerOffsets).Leader)
		c.CutFromNodes(leader)
		join := kmsg.NewPtrConsumerGroupHeartbeatRequest() // unlike an offset, it changes the listing before its commit
		join.Group, join.MemberID, join.RebalanceTimeoutMillis = "new", "member", 60_000
		join.SubscribedTopicNames, join.Topics = []string{"t"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		go c.FastClient().Broker(leader).Request(c.Context(), join)
		time.Sleep(time.Second)
		listing := harness.Request[*kmsg.ListGroupsResponse](c, leader, 9092, 4, kmsg.NewPtrListGroupsRequest())
		c.WantCode("ListGroups", listing.ErrorCode, kerr.CoordinatorLoadInProgress)
	})
}
