package replication

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// Requests that a broker can serve without the controller do not wait long for it, whether or not the broker already
// knows that the controller is unreachable.
func TestRequestsDoNotWaitForTheController(t *testing.T) {
	t.Parallel()
	metadata := kmsg.NewPtrMetadataRequest()
	metadata.Topics, metadata.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: new("missing")}}, true
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKeys = strings.Split("a b c d e f", " ")
	for _, req := range []kmsg.Request{metadata, find, kmsg.NewPtrInitProducerIDRequest()} {
		t.Run(kmsg.NameForKey(req.Key()), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, 3)
				c.AddBroker()
				broker := c.ClientOf(4).Broker(4)
				c.Partition(1, 2, 3)
				defer c.Network.Heal()
				for range 2 {
					began := time.Now()
					if _, err := broker.Request(t.Context(), req); err != nil || time.Since(began) > 2500*time.Millisecond {
						t.Errorf("after %v the broker has responded: %v", time.Since(began), err)
					}
					time.Sleep(10 * time.Second)
				}
			})
		})
	}
}

// A request that is in flight when a node shuts down either succeeds or loses its connection. A lost connection is the
// only failure that Java's admin client retries for every API.
func TestShutdownFailsNoAdminRequest(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, "controlled.shutdown.enable=false")
		created := 0
		// stop shuts a node down while requests are in flight at the target, which may be the same node.
		stop := func(stopped, target int, mayDisconnect bool) {
			t.Helper()
			broker := c.ClientOf(int32(target)).Broker(target)
			done := make(chan error, 1)
			go func() {
				for began := time.Now(); time.Since(began) < time.Second; time.Sleep(time.Millisecond) {
					created++
					quota := kmsg.NewPtrAlterClientQuotasRequest()
					quota.Entries = []kmsg.AlterClientQuotasRequestEntry{{
						Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: new("c")}},
						Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: float64(created)}},
					}}
					resp, err := quota.RequestWith(t.Context(), broker)
					if err == nil {
						err = kerr.ErrorForCode(resp.Entries[0].ErrorCode)
					}
					if err != nil {
						done <- err
						return
					}
				}
				done <- nil
			}()
			time.Sleep(300 * time.Millisecond)
			c.Node(stopped).Stop()
			err := <-done
			if _, coded := errors.AsType[*kerr.Error](err); coded || err != nil && !mayDisconnect {
				t.Errorf("after node %d stopped, node %d has responded: %v", stopped, target, err)
			}
		}
		for from := 1; from <= 3; from++ {
			for _, to := range []int{from%3 + 1, (from+1)%3 + 1} {
				c.Link(from, to).SetDelay(func() time.Duration { return 20 * time.Millisecond })
			}
		}
		leader := int(c.ActiveController(1))
		stop(leader, leader%3+1, false)
		c.Node(leader).Start()
		leader = int(c.ActiveController(1))
		stop(leader, leader, true)
		c.Node(leader).Start()
		leader = int(c.ActiveController(1))
		c.Partition(leader) // so that requests are still waiting when the grace period ends
		stop(leader%3+1, leader%3+1, true)
		c.Network.Heal()
	})
}
