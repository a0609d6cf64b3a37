package replication

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// sendAcks1 sends one record with acks=1 in the background. Its timeout is 0, because Kafka ignores that.
func sendAcks1(c *harness.TestCluster, node int, name string) *pendingRequest[*kmsg.ProduceResponse] {
	req := produceRequest(c, nil, name)
	req.Acks, req.TimeoutMillis = 1, 0
	return send[*kmsg.ProduceResponse](c, node, 12, req)
}

func isAcknowledged(p *pendingRequest[*kmsg.ProduceResponse]) bool {
	p.done.Wait()
	return p.err == nil && p.resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == 0
}

// wantWritesFor checks for some time that a node acknowledges writes with acks=1 without a noticeable delay.
func wantWritesFor(c *harness.TestCluster, d time.Duration, node int, names ...string) {
	c.Helper()
	for began := time.Now(); time.Since(began) < d; time.Sleep(130 * time.Millisecond) {
		for _, name := range names {
			sent := time.Now()
			wantProduced(c, fmt.Sprintf("writing to %s after %v", name, sent.Sub(began)), sendAcks1(c, node, name).soonAfter(sent))
		}
	}
}

// The leader's metadata arrives later than the requests that have waited for the end of its pause.
func TestPausedLeaderDoesNotAcknowledge(t *testing.T) {
	t.Parallel()
	leaders := map[string]func(*harness.TestCluster) int32{
		"voter":             func(c *harness.TestCluster) int32 { return c.ActiveController(1)%3 + 1 },
		"active controller": func(c *harness.TestCluster) int32 { return c.ActiveController(1) },
		"observer":          func(*harness.TestCluster) int32 { return 4 },
	}
	for role, choose := range leaders {
		for _, flush := range []string{"", "log.flush.interval.messages=1"} {
			t.Run(role+" "+flush, func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					c := harness.Start(t, 3, "min.insync.replicas=2", flush)
					c.AddBroker()
					leader := choose(c)
					next := leader%3 + 1
					c.CreateTopic("t", leader, next, next%3+1)
					c.Produce("t", "first")
					slowDownLinks(c)
					c.Node(int(leader)).Host.Freeze()
					time.Sleep(5 * time.Second)
					c.Want("leader", c.FirstPartition(int(next), "t").Leader, next)
					write := sendAcks1(c, int(leader), "t")
					c.Node(int(leader)).Host.Thaw()
					write.done.Wait()
					if write.err != nil && role == "active controller" {
						// It may find its successor so late that it first sends its clients to other brokers.
						time.Sleep(time.Millisecond) // it logs that afterwards
						c.Want("the node has closed the connection on purpose", strings.Contains(c.Node(int(leader)).Logged(), "this broker is isolated"), true)
					} else {
						c.Must(write.err)
						p := write.resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
						c.WantCode("the write", p.ErrorCode, kerr.NotLeaderForPartition)
						c.Want("the leader in the response", p.CurrentLeader.LeaderID, next)
					}
					c.AwaitISR(int(next), "t", 3, time.Minute)
					c.WantValues("t", "first")
				})
			})
		}
	}
}

// Kafka keeps a leader that is cut off for less than a session, so it loses none of these writes.
func TestCutOffLeaderDoesNotAcknowledge(t *testing.T) {
	t.Parallel()
	for _, active := range []bool{false, true} {
		t.Run(fmt.Sprint("active controller ", active), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.Start(t, 3)
				leader := c.ActiveController(1)
				if !active {
					leader = leader%3 + 1
				}
				next := leader%3 + 1
				c.CreateTopic("t", leader, next, next%3+1)
				c.Produce("t", "first")
				c.CutFromNodes(int(leader))
				time.Sleep(2600 * time.Millisecond)
				var writes []*pendingRequest[*kmsg.ProduceResponse]
				for range 50 {
					writes = append(writes, sendAcks1(c, int(leader), "t"))
					time.Sleep(100 * time.Millisecond)
				}
				c.Want("leader", c.FirstPartition(int(next), "t").Leader, next)
				c.Network.Heal()
				for i, w := range writes {
					c.Want(fmt.Sprint("acknowledgement of write ", i), isAcknowledged(w), false)
				}
			})
		})
	}
}

// The controller confirms a leader whose followers cannot, because the ISR is below min.insync.replicas.
func TestPausedLeaderWithoutSuccessorAcknowledges(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3, "min.insync.replicas=2")
		c.AddBroker()
		c.AddBroker()
		c.CreateTopic("t", 4, 5)
		c.Stop(5)
		c.AwaitISR(1, "t", 1, time.Minute)
		c.Node(4).Host.Freeze()
		time.Sleep(2600 * time.Millisecond)
		c.Node(4).Host.Thaw()
		time.Sleep(time.Second)
		wantWritesFor(c, time.Second, 4, "t")
	})
}

func TestWritesContinueWithoutControllers(t *testing.T) {
	t.Parallel()
	faults := map[string]func(*harness.TestCluster){
		"only the controller": func(*harness.TestCluster) {},
		"and a follower":      func(c *harness.TestCluster) { c.Kill(3) },
		"and a pause": func(c *harness.TestCluster) {
			c.Node(2).Host.Freeze()
			time.Sleep(2900 * time.Millisecond)
			c.Node(2).Host.Thaw()
		},
	}
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := harness.New(t)
				c.StartWith(harness.BothRoles+" controller.quorum.voters=1@n1:9093", 1)
				c.StartWith(harness.BothRoles+" controller.quorum.voters=1@n1:9093"+harness.BrokerOnly, 2, 3, 4)
				c.CreateTopic("t", 2, 3, 4)
				c.CreateTopic("single", 2)
				c.Produce("t", "first")
				c.Kill(1)
				fault(c)
				wantWritesFor(c, 12*time.Second, 2, "t", "single")
			})
		})
	}
}

// The last node cannot tell that it is not cut off, so its replicated partitions wait until a session has passed.
func TestLastNodeAcknowledgesAfterSession(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		c.CreateTopic("t", 1, 2, 3)
		c.CreateTopic("single", 1)
		c.Kill(2, 3)
		time.Sleep(time.Microsecond) // no write must be at the very instant at which the isolated node disconnects its clients
		wantWritesFor(c, 9500*time.Millisecond, 1, "single")
		wantWritesFor(c, 5*time.Second, 1, "t")
	})
}
