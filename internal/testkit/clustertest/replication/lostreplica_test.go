package replication

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// A new follower waits at the leader's corrupt batch until the broker with the other copy is unregistered.
func TestFollowerDoesNotWaitForAnUnregisteredCopy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.ThreeVoters, 1, 2, 3)
		c.CreateFilled(1, 3)
		c.Stop(3)
		c.Stop(1)
		c.CorruptBatch(1, 1)
		c.StartWith(harness.ThreeVoters, 1)
		c.Must(c.Reassign(1, "t", []int32{1, 2}))
		time.Sleep(time.Minute)
		c.Want("ISR while broker 3 may return", c.FirstPartition(1, "t").ISR, "[1]")
		c.WantCode("UnregisterBroker", harness.Request[*kmsg.UnregisterBrokerResponse](c, 1, 9092, 0, &kmsg.UnregisterBrokerRequest{BrokerID: 3}).ErrorCode, nil)
		c.AwaitReassigned(1, time.Minute)
		c.Want("ISR", c.FirstPartition(1, "t").ISR, "[1 2]")
		c.Want("offsets of the new follower", c.OffsetStates(2), "r!r")
	})
}

// The only replica never restarts empty by itself. The messages name the partition and a remedy, and the remedy works.
func TestOnlyReplicaOnALostDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		c.StartWith(harness.ThreeVoters, 1, 2, 3)
		c.CreateFilled(3)
		c.LoseDisks(3)
		c.StartWith(harness.ThreeVoters+" "+harness.WithHTTP, 3)
		time.Sleep(10 * time.Minute)
		c.Want("leader", c.FirstPartition(1, "t").Leader, -1)
		c.AwaitHealth(3, "Only replica on a lost disk", time.Minute)
		operator := c.Operator(1)
		_, err := operator.PlanElections(c.Context(), true)
		remedy := regexp.MustCompile("t-0.*Only replica on a lost disk")
		for _, text := range []string{fmt.Sprint(err), c.Node(3).Logged()} {
			if !remedy.MatchString(text) {
				t.Errorf("want the partition and the remedy in:\n%s", text)
			}
		}

		c.Must(c.Reassign(1, "t", []int32{2}))
		time.Sleep(5 * time.Second)
		plan, err := operator.PlanElections(c.Context(), true)
		c.Must(err)
		c.Must(operator.ElectLeaders(c.Context(), plan))
		c.AwaitLeader(1, "t", 2, time.Minute)
		c.AwaitReassigned(1, time.Minute)
		c.Produce("t", "new")
		c.WantValues("t", "new")
	})
}
