package replication

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
)

// The tests in this file limit the virtual time from the fencing of broker 4 until requests succeed, without a retry by
// the client. Broker 4 is not a controller, so elections of the quorum play no part.

// followLimit is how long after a fencing a request may complete.
const followLimit = 50 * time.Millisecond

// startFencingCluster starts three voters and broker 4, and assigns the replicas of both coordinators.
func startFencingCluster(t *testing.T, coordinators []int32, settings ...string) *harness.TestCluster {
	c := harness.Start(t, 3, "broker.session.timeout.ms=800 broker.heartbeat.interval.ms=100 min.insync.replicas=2", strings.Join(settings, " "))
	c.AddBroker()
	time.Sleep(time.Second)
	c.CreateTopic(topic.ConsumerOffsets, coordinators...)
	c.CreateTopic(topic.TransactionState, coordinators...)
	return c
}

// eachFailure runs a test with a broker that is killed, and with one that stops responding.
func eachFailure(t *testing.T, test func(t *testing.T, killed bool, fail func(*harness.TestCluster))) {
	t.Parallel()
	t.Run("killed", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) { test(t, true, func(c *harness.TestCluster) { c.Kill(4) }) })
	})
	t.Run("silent", func(t *testing.T) {
		bubble.Test(t, func(t *testing.T) {
			test(t, false, func(c *harness.TestCluster) {
				c.Partition(4)
				c.Cleanup(c.Network.Heal)
			})
		})
	})
}

// awaitBrokers returns the time at which all the nodes list the given number of unfenced brokers.
func awaitBrokers(c *harness.TestCluster, count int, nodes ...int) time.Time {
	c.Helper()
	for _, node := range nodes {
		conn := c.Connect(node, 9092)
		defer conn.Close()
		c.Poll(5*time.Millisecond, time.Minute, func() error {
			resp, err := conn.Request(c.Context(), &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}, 12)
			if err == nil && len(resp.(*kmsg.MetadataResponse).Brokers) != count {
				err = fmt.Errorf("node %d does not list %d brokers", node, count)
			}
			return err
		})
	}
	return time.Now()
}

// A pendingRequest is a request that was sent in the background.
type pendingRequest[R kmsg.Response] struct {
	c    *harness.TestCluster
	done sync.WaitGroup
	resp kmsg.Response
	err  error
	at   time.Time
}

func send[R kmsg.Response](c *harness.TestCluster, node int, version int16, req kmsg.Request) *pendingRequest[R] {
	p := &pendingRequest[R]{c: c}
	p.done.Go(func() {
		conn := c.Connect(node, 9092)
		defer conn.Close()
		p.resp, p.err = conn.Request(c.Context(), req, version)
		p.at = time.Now()
	})
	return p
}

// soonAfter returns the response, and fails the test if it has arrived more than followLimit after an event.
func (p *pendingRequest[R]) soonAfter(event time.Time) R {
	p.c.Helper()
	p.done.Wait()
	p.c.Must(p.err)
	if late := p.at.Sub(event); late > followLimit {
		p.c.Errorf("the response to %s arrived after %v", kmsg.NameForKey(p.resp.Key()), late)
	}
	return p.resp.(R)
}

// produceRequest returns an acks=all request with one record for each topic. It is transactional if x is not nil.
func produceRequest(c *harness.TestCluster, x *record.Producer, topics ...string) *kmsg.ProduceRequest {
	req := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30_000}
	if x != nil {
		req.TransactionID = new("x")
	}
	for _, name := range topics {
		b := record.NewBuilder(record.BuilderOptions{Producer: x, Transactional: x != nil})
		c.Must(b.Append(record.Record{Timestamp: time.Now().UnixMilli()}))
		req.Topics = append(req.Topics, kmsg.ProduceRequestTopic{Topic: name, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: b.Build()}}})
	}
	return req
}

func wantProduced(c *harness.TestCluster, what string, resp *kmsg.ProduceResponse) {
	c.Helper()
	c.WantCode(what, resp.Topics[0].Partitions[0].ErrorCode, nil)
}

func joinRequest() *kmsg.JoinGroupRequest {
	return &kmsg.JoinGroupRequest{
		Group: "g", SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 30_000, ProtocolType: "test", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p"}},
	}
}

// joinGroup makes group g stable with one member, and returns that member's heartbeat.
func joinGroup(c *harness.TestCluster, node int) *kmsg.HeartbeatRequest {
	c.Helper()
	joined := harness.Request[*kmsg.JoinGroupResponse](c, node, 9092, 3, joinRequest())
	synced := harness.Request[*kmsg.SyncGroupResponse](c, node, 9092, 3, &kmsg.SyncGroupRequest{Group: "g", Generation: joined.Generation, MemberID: joined.MemberID})
	c.WantCode("SyncGroup", synced.ErrorCode, nil)
	return &kmsg.HeartbeatRequest{Group: "g", Generation: joined.Generation, MemberID: joined.MemberID}
}

func commitRequest(member *kmsg.HeartbeatRequest) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Group: "g", Generation: member.Generation, MemberID: member.MemberID, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}},
	}}
}

func latestOffsetRequest() *kmsg.ListOffsetsRequest {
	return &kmsg.ListOffsetsRequest{ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{
		{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1, CurrentLeaderEpoch: -1}}},
	}}
}

// Broker 4 leads topic t and both coordinators, and follows another topic.
func TestServiceFollowsFencing(t *testing.T) {
	eachFailure(t, func(t *testing.T, killed bool, fail func(*harness.TestCluster)) {
		c := startFencingCluster(t, []int32{4, 2, 3})
		c.CreateTopic("t", 4, 1, 2)
		c.CreateTopic("followed", 1, 4, 2)
		c.CreateTopic("other", 1, 2, 3) // so that node 2 has a long poll at node 1
		c.Produce("followed", "deleted")
		member, x := joinGroup(c, 4), c.InitProducer(4)
		wantProduced(c, "before the failure", harness.Request[*kmsg.ProduceResponse](c, 4, 9092, 12, produceRequest(c, nil, "t")))

		fail(c)
		time.Sleep(time.Microsecond)
		waiting := send[*kmsg.ProduceResponse](c, 1, 12, produceRequest(c, nil, "followed"))
		verified := send[*kmsg.ProduceResponse](c, 1, 12, produceRequest(c, x, "other"))
		deleted := send[*kmsg.DeleteRecordsResponse](c, 1, 2, &kmsg.DeleteRecordsRequest{TimeoutMillis: 30_000, Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: "followed", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}},
		}})
		if !killed { // only a closed connection lets the brokers expect the fencing
			awaitBrokers(c, 3, 1, 2, 3)
		}
		metadata := send[*kmsg.MetadataResponse](c, 2, 12, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("t")}}})
		found := send[*kmsg.FindCoordinatorResponse](c, 3, 3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
		produced := send[*kmsg.ProduceResponse](c, 1, 12, produceRequest(c, nil, "t"))
		listed := send[*kmsg.ListOffsetsResponse](c, 1, 7, latestOffsetRequest())
		beat := send[*kmsg.HeartbeatResponse](c, 2, 4, member)
		committed := send[*kmsg.OffsetCommitResponse](c, 2, 8, commitRequest(member))

		fenced := awaitBrokers(c, 3, 1, 2, 3)
		wantProduced(c, "a partition that has lost a follower", waiting.soonAfter(fenced))
		wantProduced(c, "a batch that the coordinator must verify", verified.soonAfter(fenced))
		c.WantCode("DeleteRecords", deleted.soonAfter(fenced).Topics[0].Partitions[0].ErrorCode, nil)
		c.Want("the leader", metadata.soonAfter(fenced).Topics[0].Partitions[0].Leader, 1)
		c.Want("the coordinator", found.soonAfter(fenced).NodeID, 2)
		wantProduced(c, "the new leader", produced.soonAfter(fenced))
		c.WantCode("ListOffsets", listed.soonAfter(fenced).Topics[0].Partitions[0].ErrorCode, nil)
		c.WantCode("Heartbeat", beat.soonAfter(fenced).ErrorCode, nil)
		c.WantCode("OffsetCommit", committed.soonAfter(fenced).Topics[0].Partitions[0].ErrorCode, nil)
		ended := send[*kmsg.EndTxnResponse](c, 2, 5, &kmsg.EndTxnRequest{TransactionalID: "x", ProducerID: x.ID, ProducerEpoch: x.Epoch, Commit: true})
		c.WantCode("EndTxn", ended.soonAfter(fenced).ErrorCode, nil)

		c.Network.Heal()
		if killed {
			c.Start(4)
		}
		awaitBrokers(c, 4, 1)
		time.Sleep(followLimit)
		c.Want("in-sync replicas after the unfencing", len(c.FirstPartition(1, "t").ISR), 3)
		c.WantCode("Heartbeat in the same generation", harness.Request[*kmsg.HeartbeatResponse](c, 2, 9092, 4, member).ErrorCode, nil)
	})
}

// A marker that was sent to the failed leader is written by the new one.
func TestMarkersFollowFencing(t *testing.T) {
	eachFailure(t, func(t *testing.T, _ bool, fail func(*harness.TestCluster)) {
		c := startFencingCluster(t, []int32{2, 3, 1})
		c.CreateTopic("t", 4, 1, 2)
		x := c.InitProducer(2)
		wantProduced(c, "in the transaction", harness.Request[*kmsg.ProduceResponse](c, 4, 9092, 12, produceRequest(c, x, "t")))
		fail(c)
		ended := harness.Request[*kmsg.EndTxnResponse](c, 2, 9092, 5, &kmsg.EndTxnRequest{TransactionalID: "x", ProducerID: x.ID, ProducerEpoch: x.Epoch, Commit: true})
		c.WantCode("EndTxn", ended.ErrorCode, nil)
		awaitBrokers(c, 3, 1, 2)
		time.Sleep(followLimit)
		c.Want("committed batches, including the marker", len(c.Batches(1, harness.T0)), 2)
	})
}

// A broker that learns of its own fencing fails all waiting requests, and names the new leaders (KIP-951).
func TestFencedBrokerFailsWaitingRequests(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startFencingCluster(t, []int32{4, 2, 3})
		c.CreateTopic("t", 4, 1, 2)
		c.CreateTopic("u", 4, 3, 2)
		c.Produce("t", "deleted")
		member := joinGroup(c, 4)
		c.CutFromNodes(4)
		produced := send[*kmsg.ProduceResponse](c, 4, 12, produceRequest(c, nil, "t", "missing", "u"))
		fetch := harness.FetchRequest(harness.T0, 1)
		fetch.MaxWaitMillis, fetch.MinBytes, fetch.Topics[0].TopicID, fetch.Topics[0].Partitions[0].CurrentLeaderEpoch = 30_000, 1, c.Topic(1, "t").TopicID, 0
		fetched := send[*kmsg.FetchResponse](c, 4, 16, fetch)
		deleted := send[*kmsg.DeleteRecordsResponse](c, 4, 2, &kmsg.DeleteRecordsRequest{TimeoutMillis: 30_000, Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}},
		}})
		joined := send[*kmsg.JoinGroupResponse](c, 4, 3, joinRequest())
		time.Sleep(time.Millisecond)
		committed := send[*kmsg.OffsetCommitResponse](c, 4, 8, commitRequest(member))
		awaitBrokers(c, 3, 1, 2, 3)
		c.Network.Heal()
		c.Poll(5*time.Millisecond, time.Minute, func() error {
			if c.FirstPartition(4, "t").Leader == 4 {
				return kerr.NotLeaderForPartition
			}
			return nil
		})
		learned := time.Now()

		resp := produced.soonAfter(learned)
		var results []string
		for _, t := range resp.Topics {
			results = append(results, fmt.Sprint(t.Partitions[0].ErrorCode, t.Partitions[0].CurrentLeader.LeaderID, t.Partitions[0].CurrentLeader.LeaderEpoch))
		}
		for _, b := range resp.Brokers {
			results = append(results, fmt.Sprint(b.NodeID, "@", b.Host))
		}
		c.Want("Produce: errors, leaders and endpoints", strings.Join(results, ", "), "6 1 1, 3 -1 -1, 6 3 1, 1@n1, 3@n3")
		read := fetched.soonAfter(learned)
		c.WantCode("Fetch", read.Topics[0].Partitions[0].ErrorCode, kerr.FencedLeaderEpoch)
		c.Want("Fetch: leader and endpoints", []int{int(read.Topics[0].Partitions[0].CurrentLeader.LeaderID), len(read.Brokers)}, []int{1, 1})
		c.WantCode("DeleteRecords", deleted.soonAfter(learned).Topics[0].Partitions[0].ErrorCode, kerr.NotLeaderForPartition)
		c.WantCode("JoinGroup", joined.soonAfter(learned).ErrorCode, kerr.NotCoordinator)
		c.WantCode("OffsetCommit", committed.soonAfter(learned).Topics[0].Partitions[0].ErrorCode, kerr.NotCoordinator)
	})
}

// A broker that is cut off from all other nodes sends its clients away, unless fast failover is disabled. It still serves
// the clients that return.
func TestIsolatedBroker(t *testing.T) {
	t.Parallel()
	for _, fast := range []bool{true, false} {
		t.Run(fmt.Sprint("fast failover ", fast), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startFencingCluster(t, []int32{1, 2, 3}, fmt.Sprint("gregor.fast.failover.enable=", fast))
				c.CreateTopic("t", 4, 1, 2)
				client := c.Client(kgo.SeedBrokers(cluster.Addr(4)), kgo.DefaultProduceTopic("t"))
				c.Must(client.ProduceSync(t.Context(), kgo.StringRecord("a")).FirstErr())
				c.CutFromNodes(4)
				cut, req := time.Now(), produceRequest(c, nil, "t")
				req.TimeoutMillis = 6000
				waiting := send[*kmsg.ProduceResponse](c, 4, 12, req)
				waiting.done.Wait()
				if !fast {
					c.WantCode("Produce", waiting.soonAfter(cut.Add(6 * time.Second)).Topics[0].Partitions[0].ErrorCode, kerr.RequestTimedOut)
					return
				}
				if took := waiting.at.Sub(cut); waiting.err == nil || took > 4*time.Second {
					t.Errorf("after %v, the connection of a waiting request has the error %v", took, waiting.err)
				}
				c.Must(client.ProduceSync(t.Context(), kgo.StringRecord("b")).FirstErr())
				c.Want("batches at the new leader", len(c.Batches(1, harness.T0)), 2)

				time.Sleep(time.Until(cut.Add(25 * time.Second))) // between two disconnects
				c.Want("batches that the isolated broker serves", len(c.Batches(4, harness.T0)), 1)
				sent := time.Now()
				late := send[*kmsg.ProduceResponse](c, 4, 12, produceRequest(c, nil, "t"))
				late.done.Wait()
				if late.err == nil || late.at.Sub(sent) > time.Second {
					t.Errorf("after %v, the connection of a later request has the error %v", late.at.Sub(sent), late.err)
				}
			})
		})
	}
}

// Brokers that have lost only the controller keep their clients' connections.
func TestBrokerWithFollowersIsNotIsolated(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const voter = "controller.quorum.voters=3@n3:9093"
		c.Must(c.TryStartWith(voter+harness.ControllerOnly, 3))
		c.Must(c.TryStartWith(voter+harness.BrokerOnly, 1, 2))
		c.CreateFilled(1, 2)
		c.Kill(3)
		var waiting []*pendingRequest[*kmsg.FetchResponse]
		for node := 1; node <= 2; node++ {
			fetch := harness.FetchRequest(harness.T0, 3)
			fetch.MaxWaitMillis, fetch.MinBytes = 15_000, 1
			waiting = append(waiting, send[*kmsg.FetchResponse](c, node, 12, fetch))
		}
		for _, p := range waiting {
			p.done.Wait()
			c.Must(p.err)
		}
		c.WantCode("Produce", c.ProduceBatch(1, 0), nil)
	})
}

// The active controller notices its isolation too, although its own heartbeats use no network.
func TestIsolatedActiveController(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.Start(t, 3)
		active := c.ActiveController(1)
		c.CreateFilled(active, active%3+1)
		c.CutFromNodes(int(active))
		cut := time.Now()
		waiting := send[*kmsg.ProduceResponse](c, int(active), 12, produceRequest(c, nil, "t"))
		waiting.done.Wait()
		if waiting.err == nil || waiting.at.Sub(cut) > 8*time.Second {
			t.Errorf("after %v, the connection of a waiting request has the error %v", waiting.at.Sub(cut), waiting.err)
		}
	})
}

// A controller that is slow to respond to heartbeats still serves the metadata log, which shows that it is reachable.
func TestBrokerWithSlowControllerIsNotIsolated(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := harness.New(t)
		const voter = "controller.quorum.voters=3@n3:9093 controller.quorum.fetch.timeout.ms=20000"
		c.Must(c.TryStartWith(voter+harness.ControllerOnly, 3))
		c.Must(c.TryStartWith(voter+harness.BrokerOnly, 1, 2))
		c.CreateFilled(1, 2)
		release := c.Node(3).HangDisk(cluster.SyncOf("__cluster_metadata"))
		creation := send[*kmsg.CreateTopicsResponse](c, 2, 7, harness.CreateRequest(harness.Assigned("u", 2)))
		c.Link(2, 1).Cut()
		fetch := harness.FetchRequest(harness.T0, 3)
		fetch.MaxWaitMillis, fetch.MinBytes = 6000, 1
		waiting := send[*kmsg.FetchResponse](c, 1, 12, fetch)
		waiting.done.Wait()
		release()
		c.Network.Heal()
		creation.done.Wait()
		c.Must(waiting.err)
	})
}
