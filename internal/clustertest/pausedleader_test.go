package clustertest

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// sendAcks1 sends one record with acks=1 in the background. Its timeout is 0, because Kafka ignores that.
func (c *testCluster) sendAcks1(node int, name string) *pendingRequest[*kmsg.ProduceResponse] {
	req := c.produceRequest(nil, name)
	req.Acks, req.TimeoutMillis = 1, 0
	return send[*kmsg.ProduceResponse](c, node, 12, req)
}

func isAcknowledged(p *pendingRequest[*kmsg.ProduceResponse]) bool {
	p.done.Wait()
	return p.err == nil && p.resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == 0
}

// wantWritesFor checks for some time that a node acknowledges writes with acks=1 without a noticeable delay.
func (c *testCluster) wantWritesFor(d time.Duration, node int, names ...string) {
	c.Helper()
	for began := time.Now(); time.Since(began) < d; time.Sleep(130 * time.Millisecond) {
		for _, name := range names {
			sent := time.Now()
			c.wantProduced(fmt.Sprintf("writing to %s after %v", name, sent.Sub(began)), c.sendAcks1(node, name).soonAfter(sent))
		}
	}
}

// The leader's metadata arrives later than the requests that have waited for the end of its pause.
func TestPausedLeaderDoesNotAcknowledge(t *testing.T) {
	t.Parallel()
	leaders := map[string]func(*testCluster) int32{
		"voter":             func(c *testCluster) int32 { return c.activeController(1)%3 + 1 },
		"active controller": func(c *testCluster) int32 { return c.activeController(1) },
		"observer":          func(*testCluster) int32 { return 4 },
	}
	for role, choose := range leaders {
		for _, flush := range []string{"", "log.flush.interval.messages=1"} {
			t.Run(role+" "+flush, func(t *testing.T) {
				bubble.Test(t, func(t *testing.T) {
					c := startCluster(t, 3, "min.insync.replicas=2", flush)
					c.addBroker()
					leader := choose(c)
					next := leader%3 + 1
					c.createTopic("t", leader, next, next%3+1)
					c.produce("t", "first")
					c.slowDownLinks()
					c.Node(int(leader)).Host.Freeze()
					time.Sleep(5 * time.Second)
					c.want("leader", c.partition(int(next), "t").Leader, next)
					write := c.sendAcks1(int(leader), "t")
					c.Node(int(leader)).Host.Thaw()
					write.done.Wait()
					if write.err != nil && role == "active controller" {
						// It may find its successor so late that it first sends its clients to other brokers.
						time.Sleep(time.Millisecond) // it logs that afterwards
						c.want("the node has closed the connection on purpose", strings.Contains(c.Node(int(leader)).Logged(), "this broker is isolated"), true)
					} else {
						c.Must(write.err)
						p := write.resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
						c.wantCode("the write", p.ErrorCode, kerr.NotLeaderForPartition)
						c.want("the leader in the response", p.CurrentLeader.LeaderID, next)
					}
					c.awaitISR(int(next), "t", 3, time.Minute)
					c.wantValues("t", "first")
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
				c := startCluster(t, 3)
				leader := c.activeController(1)
				if !active {
					leader = leader%3 + 1
				}
				next := leader%3 + 1
				c.createTopic("t", leader, next, next%3+1)
				c.produce("t", "first")
				c.cutFromNodes(int(leader))
				time.Sleep(2600 * time.Millisecond)
				var writes []*pendingRequest[*kmsg.ProduceResponse]
				for range 50 {
					writes = append(writes, c.sendAcks1(int(leader), "t"))
					time.Sleep(100 * time.Millisecond)
				}
				c.want("leader", c.partition(int(next), "t").Leader, next)
				c.Network.Heal()
				for i, w := range writes {
					c.want(fmt.Sprint("acknowledgement of write ", i), isAcknowledged(w), false)
				}
			})
		})
	}
}

// The controller confirms a leader whose followers cannot, because the ISR is below min.insync.replicas.
func TestPausedLeaderWithoutSuccessorAcknowledges(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, "min.insync.replicas=2")
		c.addBroker()
		c.addBroker()
		c.createTopic("t", 4, 5)
		c.Stop(5)
		c.awaitISR(1, "t", 1, time.Minute)
		c.Node(4).Host.Freeze()
		time.Sleep(2600 * time.Millisecond)
		c.Node(4).Host.Thaw()
		time.Sleep(time.Second)
		c.wantWritesFor(time.Second, 4, "t")
	})
}

func TestWritesContinueWithoutControllers(t *testing.T) {
	t.Parallel()
	faults := map[string]func(*testCluster){
		"only the controller": func(*testCluster) {},
		"and a follower":      func(c *testCluster) { c.Kill(3) },
		"and a pause": func(c *testCluster) {
			c.Node(2).Host.Freeze()
			time.Sleep(2900 * time.Millisecond)
			c.Node(2).Host.Thaw()
		},
	}
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := newCluster(t)
				c.start(bothRoles+" controller.quorum.voters=1@n1:9093", 1)
				c.start(bothRoles+" controller.quorum.voters=1@n1:9093"+brokerOnly, 2, 3, 4)
				c.createTopic("t", 2, 3, 4)
				c.createTopic("single", 2)
				c.produce("t", "first")
				c.Kill(1)
				fault(c)
				c.wantWritesFor(12*time.Second, 2, "t", "single")
			})
		})
	}
}

// The last node cannot tell that it is not cut off, so its replicated partitions wait until a session has passed.
func TestLastNodeAcknowledgesAfterSession(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3)
		c.createTopic("t", 1, 2, 3)
		c.createTopic("single", 1)
		c.Kill(2, 3)
		c.wantWritesFor(9500*time.Millisecond, 1, "single")
		c.wantWritesFor(5*time.Second, 1, "t")
	})
}
