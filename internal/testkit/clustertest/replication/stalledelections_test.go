package replication

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/vfs"
)

func TestStalledBrokerMissesItsElection(t *testing.T) {
	t.Parallel()
	const unavailable = "broker 4, does not serve them; fix its storage, or see docs/recovery.md#unavailable-partitions): a-0, b-0"
	names := []string{"a", "b"} // one in each directory
	for _, test := range []struct {
		name, stalled string
		crash         bool
	}{{"one directory", "/a", false}, {"all disks", "/", false}, {"no eligible replica", "/a", true}} {
		t.Run(test.name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.New(t)
				settings := harness.TwoDirs + " min.insync.replicas=2 " + harness.ShortStallTimeout
				c.StartWith(settings, 1, 2, 3)
				c.StartWith(settings+harness.BrokerOnly, 4, 5)
				for _, name := range names {
					c.CreateTopic(name, 5, 4)
					c.Produce(name, "before")
				}
				release := c.Node(4).HangDisk(func(op vfs.Op) bool {
					// Only logs hang. Checkpoint writers would wait for a mutex, which stops virtual time.
					return strings.HasPrefix(op.Name, test.stalled) && strings.Contains(op.Name, "-0/")
				})
				// The creation of a log in /a blocks this and all later metadata changes on node 4.
				c.Must(harness.TryCreate(t.Context(), c.ClientOf(3).Broker(3), harness.Assigned("new", 3, 1, 4)))
				time.Sleep(7 * time.Second)

				if test.crash {
					c.Node(5).Kill()
				} else {
					c.Node(5).Stop()
				}
				c.AwaitLeader(3, "a", 4, 15*time.Second)
				c.WantHealth(3, false, unavailable)
				c.Node(5).Start()
				time.Sleep(5 * time.Second)
				if test.crash {
					c.WantHealth(3, false, unavailable)
				} else {
					for _, name := range names {
						c.AwaitLeader(3, name, 5, 0)
						c.WantValues(name, "before")
					}
				}

				release()
				for _, name := range names {
					c.AwaitISR(3, name, 2, 15*time.Second)
					c.Produce(name, "after")
					c.WantValues(name, "before", "after")
				}
			})
		})
	}
}

func TestElectionsAvoidStalledBroker(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.TwoDirs+" "+harness.ShortStallTimeout, 1, 2, 3)
		for _, name := range []string{"a", "b"} { // one in each directory
			c.CreateTopic(name, 2, 1, 3)
			c.Produce(name, "before")
		}
		release := c.Node(1).HangDisk(func(op vfs.Op) bool { return strings.HasPrefix(op.Name, "/a") && op.Kind == vfs.OpSpace })
		defer release()
		time.Sleep(6 * time.Second)
		c.Must(c.Reassign(3, "b", []int32{1, 2, 3}))
		c.AwaitISR(3, "b", 3, 0)
		c.Want("the preferred election is rejected", errors.Is(c.ElectPreferred(3, "b"), kerr.PreferredLeaderNotAvailable), true)
		c.Node(2).Stop()
		c.AwaitLeader(3, "b", 3, time.Second)
	})
}
