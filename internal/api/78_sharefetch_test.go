package api

import (
	"fmt"
	"math"
	"net"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/api/apitest"
	"github.com/gregor-kafka/gregor/internal/coordinator/share"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/testkit/logtest"
	"github.com/gregor-kafka/gregor/vfs"
)

// startShareNode is like startNode, and initializes partitions 0 and 1 of "t" for the share group "g".
func startShareNode(t *testing.T, settings ...string) *node {
	t.Helper()
	b := StartBroker(t, vfs.NewMem(), append(settings, "log.dirs=data", "share.coordinator.state.topic.num.partitions=1",
		"share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1")...)
	n := &node{b.API, b, t}
	c, key := n.client(), sharestate.Key{Group: "g", TopicID: testTopicID}
	call[*kmsg.FindCoordinatorResponse](c, 6, &kmsg.FindCoordinatorRequest{CoordinatorType: 2, CoordinatorKeys: []string{key.String()}})
	n.await(func() bool { return n.Metadata().Topic("__share_group_state") != nil })
	n.Commit(testBroker(2, false, testListener))
	n.Commit(testTopic("t", 7, testPartition(testNode, testNode), testPartition(testNode, testNode), testPartition(2, 2))...)
	for key.Partition = range 2 {
		n.await(func() bool {
			_, err := n.ShareCoordinator.Do(t.Context(), sharestate.Request{Op: sharestate.Initialize, Key: key, State: sharestate.State{StateEpoch: 1}})
			return err == nil
		})
	}
	return n
}

func (n *node) await(condition func() bool) {
	n.t.Helper()
	for deadline := time.Now().Add(20 * time.Second); !condition(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			n.t.Fatal("timed out")
		}
	}
}

type shareAck = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

func acked(first, last int64, types ...int8) shareAck {
	return shareAck{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

func shareFetchRequest(member string, epoch, partition int32, acks ...shareAck) *kmsg.ShareFetchRequest {
	return &kmsg.ShareFetchRequest{
		Version: 2, GroupID: new("g"), MemberID: &member, ShareSessionEpoch: epoch, MaxWaitMillis: 15_000, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 500,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: testTopicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: partition, AcknowledgementBatches: acks}}}},
	}
}

// shareAckRequest lists partition 0 once for each acknowledgement.
func shareAckRequest(member string, epoch int32, acks ...shareAck) *kmsg.ShareAcknowledgeRequest {
	t := kmsg.ShareAcknowledgeRequestTopic{TopicID: testTopicID}
	for _, a := range acks {
		t.Partitions = append(t.Partitions, kmsg.ShareAcknowledgeRequestTopicPartition{
			AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{FirstOffset: a.FirstOffset, LastOffset: a.LastOffset, AcknowledgeTypes: a.AcknowledgeTypes}},
		})
	}
	return &kmsg.ShareAcknowledgeRequest{Version: 2, GroupID: new("g"), MemberID: &member, ShareSessionEpoch: epoch, Topics: []kmsg.ShareAcknowledgeRequestTopic{t}}
}

// describeShare summarizes a response as its error code and, for each partition, its codes, ranges and values.
func describeShare(t testing.TB, resp kmsg.Response) string {
	var b strings.Builder
	switch resp := resp.(type) {
	case *kmsg.ShareFetchResponse:
		fmt.Fprint(&b, resp.ErrorCode)
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				fmt.Fprintf(&b, " p%d:%d,%d", p.Partition, p.ErrorCode, p.AcknowledgeErrorCode)
				for _, r := range p.AcquiredRecords {
					fmt.Fprintf(&b, " %d-%d#%d", r.FirstOffset, r.LastOffset, r.DeliveryCount)
				}
				if len(p.Records) > 0 {
					fmt.Fprint(&b, " ", values(t, p.Records, 0))
				}
			}
		}
	case *kmsg.ShareAcknowledgeResponse:
		fmt.Fprint(&b, resp.ErrorCode)
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				fmt.Fprintf(&b, " p%d:%d", p.Partition, p.ErrorCode)
			}
		}
	}
	return b.String()
}

func (c *client) share(version int16, req kmsg.Request, want string) kmsg.Response {
	c.t.Helper()
	resp := call[kmsg.Response](c, version, req)
	if got := describeShare(c.t, resp); got != want {
		c.t.Fatalf("%T version %d: got %q, want %q", req, version, got, want)
	}
	return resp
}

func (c *client) produceValues(partition int32, values ...string) {
	c.t.Helper()
	if code := c.produce(9, -1, partition, logtest.Values(c.t, record.BuilderOptions{}, values...)).ErrorCode; code != 0 {
		c.t.Fatalf("produce: error %d", code)
	}
}

func TestShareFetchAndAcknowledge(t *testing.T) {
	for version := int16(1); version <= 2; version++ {
		n := startShareNode(t)
		a, b := n.client(), n.client()
		a.produceValues(0, "a", "b", "c", "d")
		if resp := a.share(version, shareFetchRequest("a", 0, 0), "0 p0:0,0 0-3#1 [a b c d]"); resp.(*kmsg.ShareFetchResponse).AcquisitionLockTimeoutMillis != 30_000 {
			t.Errorf("got %+v", resp)
		}
		a.share(version, shareAckRequest("a", 1, acked(2, 2, share.Accept), acked(0, 0, share.Accept), acked(0, 0, share.Accept)), "0 p0:0")
		a.share(version, shareFetchRequest("a", 2, 0, acked(1, 1, share.Release)), "0 p0:0,0 1-1#2 [a b c d]")

		waiting := shareFetchRequest("b", 0, 0)
		b.send(version, waiting)
		n.await(func() bool { return n.Shares.Usage().Waiting == 1 })
		a.share(version, shareAckRequest("a", -1, acked(1, 1, share.Reject)), "0 p0:0")
		if resp, _ := b.receive(waiting); describeShare(t, resp) != "0 p0:0,0 3-3#2 [a b c d]" {
			t.Fatalf("after a session closed: got %s", describeShare(t, resp))
		}
		b.c.Close()
		a.share(version, shareFetchRequest("c", 0, 0), "0 p0:0,0 3-3#3 [a b c d]")

		resp := a.share(version, shareFetchRequest("c", 1, 2, acked(0, 0, share.Accept)), "0 p2:6,6").(*kmsg.ShareFetchResponse)
		if resp.Topics[0].Partitions[0].CurrentLeader.LeaderID != 2 || len(resp.NodeEndpoints) != 1 || resp.NodeEndpoints[0].NodeID != 2 {
			t.Errorf("no leader hint in %+v", resp)
		}
		n.Commit(&metadata.RemoveTopicRecord{TopicID: testTopicID})
		a.share(version, shareFetchRequest("c", 2, 0, acked(3, 3, share.Accept)), "0 p0:100,100 p2:100,0")
		n.await(func() bool { return len(n.Shares.Usage().Partitions) == 0 })
	}
}

func TestInvalidShareRequests(t *testing.T) {
	n := startShareNode(t, "group.share.max.share.sessions=1", "group.share.max.size=1")
	c := n.client()
	c.produceValues(0, "a", "b")
	c.share(2, shareFetchRequest("a", 0, 0), "0 p0:0,0 0-1#1 [a b]")
	changed := func(member string, epoch int32, change func(*kmsg.ShareFetchRequest)) kmsg.Request {
		req := shareFetchRequest(member, epoch, 0)
		change(req)
		return req
	}
	accept := acked(0, 1, share.Accept)
	c.share(2, changed("a", 1, func(r *kmsg.ShareFetchRequest) { r.GroupID = nil }), "42")
	c.share(2, changed("a", 1, func(r *kmsg.ShareFetchRequest) { r.IsRenewAck = true }), "42")
	c.share(2, changed("a", 1, func(r *kmsg.ShareFetchRequest) { r.ShareAcquireMode = 2 }), "42")
	c.share(2, changed("a", 1, func(r *kmsg.ShareFetchRequest) { r.MaxRecords = -1 }), "42")
	c.share(2, changed("b", 0, func(r *kmsg.ShareFetchRequest) { r.MaxWaitMillis = 1 }), "133")
	c.share(2, shareFetchRequest("", 1, 0), "42")
	c.share(2, shareFetchRequest(strings.Repeat("m", 37), 1, 0), "42")
	c.share(2, shareFetchRequest("a", 0, 0, accept), "42")
	c.share(2, shareFetchRequest("a", 2, 0, accept), "123")
	c.share(2, shareFetchRequest("b", -1, 0), "122")
	c.share(2, shareAckRequest("a", 0, accept), "123")
	c.share(2, shareAckRequest("b", 1, accept), "122")
	c.share(2, shareAckRequest("a", 1, acked(1, 0, share.Accept)), "0 p0:42")
	c.share(2, shareAckRequest("a", 2, acked(0, math.MaxInt64, share.Accept)), "0 p0:42")
	c.share(2, shareAckRequest("a", 3, accept, acked(0, 1, share.Reject)), "0 p0:42")
	c.share(1, shareAckRequest("a", 4, acked(0, 1, share.Renew)), "0 p0:42")
	c.share(2, shareFetchRequest("a", 5, 7, accept), "0 p7:3,3")
	c.share(2, changed("a", 6, func(r *kmsg.ShareFetchRequest) {
		r.IsRenewAck, r.MaxWaitMillis, r.MinBytes, r.MaxBytes, r.MaxRecords = true, 0, 0, 0, 0
		r.Topics[0].Partitions[0].AcknowledgementBatches = []shareAck{acked(0, 1, share.Renew)}
	}), "0 p0:0,0")
	c.share(2, shareFetchRequest("a", -1, 0, accept), "0 p0:0,0")

	n.Commit(&metadata.FeatureLevelRecord{Name: metadata.ShareVersion})
	c.share(2, shareFetchRequest("a", 0, 0), "35")
	c.share(2, shareAckRequest("a", 1, accept), "35")
}

func TestShareAuthorization(t *testing.T) {
	n := startShareNode(t)
	n.client().produceValues(0, "a")
	group, topic := allowAnyone(acl.Read, acl.Group, "g"), allowAnyone(acl.Read, acl.Topic, "t")
	f := func(req kmsg.Request, want string, allowed ...acl.Binding) {
		t.Helper()
		d := n.Deps
		d.Authorizer = newAuthorizer(allowed...)
		if resp := responseTo(t, New(d), "p", req); describeShare(t, resp) != want {
			t.Errorf("%T: got %s, want %s", req, apitest.Outline(resp), want)
		}
	}
	accept := acked(0, 0, share.Accept)
	f(shareFetchRequest("a", 0, 0), "30", topic)
	f(shareFetchRequest("a", 0, 0), "0 p0:29,0", group)
	f(shareFetchRequest("a", 1, 0), "0 p0:0,0 0-0#1 [a]", group, topic)
	f(shareAckRequest("a", 2, accept), "30", topic)
	f(shareAckRequest("a", 2, accept), "0 p0:29", group)
	f(shareFetchRequest("a", 3, 0, accept), "0 p0:29,29", group)
	f(shareAckRequest("a", 4, accept), "0 p0:0", group, topic)
}

// A throttled fetch confirms its acknowledgements, and leaves the records to other members.
func TestThrottledShareFetch(t *testing.T) {
	n := startShareNode(t)
	n.Commit(testQuota("consumer_byte_rate", 1, metadata.EntityData{EntityType: "client-id", EntityName: new("test")}))
	c := n.client()
	c.produceValues(0, "a")
	c.produceValues(0, "b")
	c.share(2, shareFetchRequest("a", 0, 0), "0 p0:0,0 0-0#1 [a]") // one batch exceeds the quota
	resp := n.client().share(2, shareFetchRequest("a", 1, 0, acked(0, 0, share.Accept)), "0 p0:0,0").(*kmsg.ShareFetchResponse)
	if got := describeShare(t, responseTo(t, n.Server, "p", shareFetchRequest("b", 0, 0))); resp.ThrottleMillis == 0 || got != "0 p0:0,0 1-1#1 [b]" {
		t.Errorf("throttled for %d ms, and then got %s", resp.ThrottleMillis, got)
	}
}

// The waiting fetches of consumers that have crashed do not use up a record's deliveries.
func TestShareFetchOfClosedConnection(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reports a closed connection while its request waits")
	}
	n := startShareNode(t)
	var crashed []*client
	for i := range 6 {
		c := n.client()
		c.send(2, shareFetchRequest(fmt.Sprint(i), 0, 0))
		crashed = append(crashed, c)
	}
	n.await(func() bool { return n.Shares.Usage().Waiting == len(crashed) })
	for _, c := range crashed {
		c.c.(*net.TCPConn).CloseWrite()
	}
	c := n.client()
	c.produceValues(0, "a")
	c.share(2, shareFetchRequest("a", 0, 0), "0 p0:0,0 0-0#1 [a]")
}
