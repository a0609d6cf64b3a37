package monitoring

import (
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

func TestHealthFollowsTheCluster(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.WithHTTP)
		c.AddBroker()
		c.AwaitHealth(4, "", 0)
		unregister := kmsg.NewPtrUnregisterBrokerRequest()
		unregister.BrokerID = 4
		if _, err := unregister.RequestWith(t.Context(), c.ClientOf(1).Broker(1)); err != nil {
			t.Fatal(err)
		}
		c.AwaitHealth(4, "this broker was unregistered", time.Second)
		c.Node(4).Kill()

		c.Node(2).Kill()
		for range 12 { // an election does not make the node unready
			time.Sleep(time.Second)
			c.AwaitHealth(1, "", 0)
		}
		c.Node(3).Kill()
		c.AwaitHealth(1, "no active controller", 12*time.Second)
		c.Node(2).Start()
		c.AwaitHealth(1, "", 5*time.Second)
	})
}

func TestHealthOfDedicatedControllers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.WithHTTP, harness.ControllerOnly)
		c.AwaitHealth(1, "", 5*time.Second)
		c.Node(2).Kill()
		c.Node(3).Kill()
		c.AwaitHealth(1, "no active controller", 15*time.Second)
		c.Node(2).Start()
		c.AwaitHealth(1, "", 10*time.Second)
	})
}

// A new node is live, but not ready, while it waits to learn its cluster ID.
func TestLiveWhileWaitingForOthers(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, harness.WithHTTP)
		var starting sync.WaitGroup
		defer starting.Wait()
		for id := 1; id <= 3; id++ {
			n := c.Node(id)
			n.Kill()
			defer starting.Go(n.Start)
		}
		starting.Go(func() { c.AddBroker() })
		time.Sleep(time.Second)
		c.AwaitHealth(4, "joining the cluster", 0)
	})
}
