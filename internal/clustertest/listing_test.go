package clustertest

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/topic"
)

// The listing waits for a commit that cannot be replicated. The coordinator then reloads its partition, but stays its leader, so
// no other broker lists the group.
func TestListGroupsDuringAReload(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, "offsets.topic.num.partitions=1 gregor.fast.failover.enable=false")
		c.createTopic("t", 1)
		c.awaitTopic("t", 1, 2, 3)
		client, offsets := kadm.NewClient(c.client()), kadm.Offsets{}
		offsets.AddOffset("t", 0, 1, -1)
		c.Must(client.CommitAllOffsets(c.Context(), "g", offsets))
		c.awaitISR(1, topic.ConsumerOffsets, 3, time.Minute)
		leader := int(c.partition(1, topic.ConsumerOffsets).Leader)
		c.cutFromNodes(leader)
		go client.CommitAllOffsets(c.Context(), "g", offsets)
		time.Sleep(time.Second)
		listing := request[*kmsg.ListGroupsResponse](c, leader, 9092, 4, kmsg.NewPtrListGroupsRequest())
		c.wantCode("ListGroups", listing.ErrorCode, kerr.CoordinatorLoadInProgress)
	})
}
