package clustertest

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// A new follower waits at the leader's corrupt batch until the broker with the other copy is unregistered.
func TestFollowerDoesNotWaitForAnUnregisteredCopy(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(threeVoters, 1, 2, 3)
		c.createFilled(1, 3)
		c.Stop(3)
		c.Stop(1)
		c.corruptBatch(1, 1)
		c.start(threeVoters, 1)
		c.Must(c.reassign(1, "t", []int32{1, 2}))
		time.Sleep(time.Minute)
		c.want("ISR while broker 3 may return", c.partition(1, "t").ISR, "[1]")
		c.wantCode("UnregisterBroker", request[*kmsg.UnregisterBrokerResponse](c, 1, 9092, 0, &kmsg.UnregisterBrokerRequest{BrokerID: 3}).ErrorCode, nil)
		c.awaitReassigned(1, time.Minute)
		c.want("ISR", c.partition(1, "t").ISR, "[1 2]")
		c.want("offsets of the new follower", c.offsetStates(2), "r!r")
	})
}

// The only replica never restarts empty by itself. The messages name the partition and a remedy, and the remedy works.
func TestOnlyReplicaOnALostDisk(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.start(threeVoters, 1, 2, 3)
		c.createFilled(3)
		c.loseDisks(3)
		c.start(threeVoters+" "+withHTTP, 3)
		time.Sleep(10 * time.Minute)
		c.want("leader", c.partition(1, "t").Leader, -1)
		c.awaitHealth(3, "Only replica on a lost disk", time.Minute)
		operator := c.operator(1)
		_, err := operator.PlanElections(c.Context(), true)
		remedy := regexp.MustCompile("t-0.*Only replica on a lost disk")
		for _, text := range []string{fmt.Sprint(err), c.Node(3).Logged()} {
			if !remedy.MatchString(text) {
				t.Errorf("want the partition and the remedy in:\n%s", text)
			}
		}

		c.Must(c.reassign(1, "t", []int32{2}))
		time.Sleep(5 * time.Second)
		plan, err := operator.PlanElections(c.Context(), true)
		c.Must(err)
		c.Must(operator.ElectLeaders(c.Context(), plan))
		c.awaitLeader(1, "t", 2, time.Minute)
		c.awaitReassigned(1, time.Minute)
		c.produce("t", "new")
		c.wantValues("t", "new")
	})
}
