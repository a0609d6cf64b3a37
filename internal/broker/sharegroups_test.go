package broker

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/sharestate"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// shareGroupBeat sends a heartbeat of a member of share group g, which subscribes to topic t.
func (l *probeRun) shareGroupBeat(member string, epoch int32) *kmsg.ShareGroupHeartbeatResponse {
	l.Helper()
	call[kmsg.Response](l.wire(), 3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
	synctest.Wait()
	resp := call[*kmsg.ShareGroupHeartbeatResponse](l.wire(), 1, &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: member, MemberEpoch: epoch, SubscribedTopicNames: []string{"t"}})
	l.Must(kerr.ErrorForCode(resp.ErrorCode))
	return resp
}

func alterShareRequest(offset int64, topics ...string) *kmsg.AlterShareGroupOffsetsRequest {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: "g"}
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.AlterShareGroupOffsetsRequestTopic{Topic: name, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}})
	}
	return req
}

func describeShareRequest(topics ...string) *kmsg.DescribeShareGroupOffsetsRequest {
	g := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: "g"}
	for _, name := range topics {
		g.Topics = append(g.Topics, kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: name, Partitions: []int32{0}})
	}
	return &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{g}}
}

func deleteShareRequest(topics ...string) *kmsg.DeleteShareGroupOffsetsRequest {
	req := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: "g"}
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: name})
	}
	return req
}

// wantShareResponse checks the top-level error code of a response, and then the results for its topics.
func (l *probeRun) wantShareResponse(want string, resp kmsg.Response) {
	l.Helper()
	var got string
	switch resp := resp.(type) {
	case *kmsg.ShareGroupHeartbeatResponse:
		got = fmt.Sprint(resp.ErrorCode)
	case *kmsg.ShareGroupDescribeResponse:
		g := resp.Groups[0]
		got = fmt.Sprintf("%d %s %s %d", g.ErrorCode, g.GroupID, g.GroupState, len(g.Members))
	case *kmsg.DescribeShareGroupOffsetsResponse:
		got = fmt.Sprint(resp.Groups[0].ErrorCode)
		for _, t := range resp.Groups[0].Topics {
			got += fmt.Sprintf(" %s:%d start %d lag %d", t.Topic, t.Partitions[0].ErrorCode, t.Partitions[0].StartOffset, t.Partitions[0].Lag)
		}
	case *kmsg.AlterShareGroupOffsetsResponse:
		got = fmt.Sprint(resp.ErrorCode)
		for _, t := range resp.Topics {
			got += fmt.Sprintf(" %s:%d", t.Topic, t.Partitions[0].ErrorCode)
			if t.Partitions[0].ErrorCode == kerr.TopicAuthorizationFailed.Code && t.TopicID != [16]byte{} {
				got += " with its ID"
			}
		}
	case *kmsg.DeleteShareGroupOffsetsResponse:
		got = fmt.Sprint(resp.ErrorCode)
		for _, t := range resp.Topics {
			got += fmt.Sprintf(" %s:%d", t.Topic, t.ErrorCode)
		}
	}
	if got != want {
		l.Errorf("%T: got %q, want %q: %+v", resp, got, want, resp)
	}
}

// The group coordinator is on node 1, the share coordinator on node 3, and topic far on node 2.
func TestShareGroupOffsetsAcrossBrokers(t *testing.T) {
	p := &probe{replicas: []int32{1}, static: []string{"gregor.http.listener=n{id}:8080"}}
	p.run(t, func(l *probeRun) {
		l.create(topic.ConsumerOffsets, []int32{1})
		l.create(topic.ShareGroupState, []int32{3})
		l.create("far", []int32{2})
		l.write(10, 1)
		f := func(want string, version int16, req kmsg.Request) {
			t.Helper()
			l.wantShareResponse(want, call[kmsg.Response](l.wire(), version, req))
		}
		f("69", 0, deleteShareRequest("t"))
		if a := l.shareGroupBeat("a", 0).Assignment; a == nil || len(a.TopicPartitions) != 1 {
			t.Fatalf("the first response has the assignment %+v", a)
		}
		f("0 g Stable 1", 1, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{"g"}})
		f("0 t:0 start -1 lag -1", 1, describeShareRequest())
		f("68", 0, alterShareRequest(3, "t"))
		f("68", 0, deleteShareRequest("t"))
		l.shareGroupBeat("a", -1)
		f("0 t:0 far:0 absent:3", 0, alterShareRequest(3, "t", "far", "absent"))
		f("0 far:0 start 3 lag -1 t:0 start 3 lag 7", 1, describeShareRequest())

		key := sharestate.Key{Group: "g", TopicID: l.quorum.Image().Topic("t").ID}
		acknowledged := []sharestate.Batch{{First: 5, Last: 6, State: sharestate.Acknowledged, DeliveryCount: 1}}
		l.Must(l.coordinators.ShareStates.Write(l.Context(), key, sharestate.State{StateEpoch: 4, StartOffset: 3, DeliveryCompleteCount: 2, Batches: acknowledged}))
		f("0 t:0 start 3 lag 5 absent:0 start -1 lag -1", 1, describeShareRequest("absent", "t", "t"))
		scrape := l.get(l.Broker, "/metrics", "")
		l.wantText(`gregor_group_lag_records{group="g",topic="t",partition="0"} 5`, scrape)
		l.wantText(`kafka_consumergroup_lag_sum{consumergroup="g",topic="t"} 5`, scrape)
		l.wantText(`share_group_count{state="Empty"} 1`, scrape)

		f("0 absent:3 far:0", 0, deleteShareRequest("far", "absent"))
		f("0 far:3", 0, deleteShareRequest("far"))
		f("0 t:0 start 3 lag 5", 1, describeShareRequest())
		l.Must(l.coordinators.Groups.Delete(l.Context(), []string{"g"})[0])
		f("0 t:0 start -1 lag -1", 1, describeShareRequest("t"))
		f("69 g  0", 1, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{"g"}})
	})
}

func TestShareGroupAuthorization(t *testing.T) {
	p := &probe{protocol: "SASL_PLAINTEXT", static: []string{
		"sasl.mechanism.inter.broker.protocol=PLAIN", "super.users=User:admin", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"share.coordinator.state.topic.num.partitions=1",
	}}
	p.run(t, func(l *probeRun) {
		l.create(topic.ConsumerOffsets, nil)
		l.create("secret", nil)
		bob, admin := l.client(nil, as("bob")).Broker(1), l.client(nil, as("admin")).Broker(1)
		allow := func(op acl.Operation, on acl.ResourceType, name string) {
			_, err := l.controller.CreateACLs(l.Context(), []acl.Binding{{Type: on, Kind: acl.Literal, Name: name, Principal: "User:bob", Host: "*", Operation: op, Permission: acl.Allow}})
			l.Must(err)
			synctest.Wait()
		}
		f := func(as kmsg.Requestor, want string, req kmsg.Request) {
			t.Helper()
			resp, err := as.Request(l.Context(), req)
			l.Must(err)
			l.wantShareResponse(want, resp)
		}
		beat := func(epoch int32) kmsg.Request {
			return &kmsg.ShareGroupHeartbeatRequest{GroupID: "g", MemberID: "a", MemberEpoch: epoch, SubscribedTopicNames: []string{"secret"}}
		}
		describe := func() kmsg.Request { return &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{"g"}} }
		f(bob, "30", beat(0))
		f(bob, "30 g  0", describe())
		f(bob, "30", describeShareRequest())
		f(bob, "30", alterShareRequest(0, "t"))
		allow(acl.Read, acl.Group, "g")
		allow(acl.Read, acl.Topic, "t")
		f(bob, "29", beat(0))
		f(admin, "0", beat(0))
		f(bob, "29 g  0", describe())
		f(admin, "0", beat(-1))
		f(bob, "0 t:0 secret:29", alterShareRequest(0, "secret", "t"))
		f(bob, "0 t:0 start 0 lag 0", describeShareRequest())
		f(bob, "0 t:0 start 0 lag 0 secret:29 start -1 lag -1", describeShareRequest("secret", "t"))
		f(bob, "30", deleteShareRequest("t"))
		allow(acl.Delete, acl.Group, "g")
		f(bob, "0 t:0 secret:29", deleteShareRequest("secret", "t"))
	})
}

func shareMembershipProbes() map[string]*probe {
	static := []string{"share.coordinator.state.topic.num.partitions=1"}
	epochOfSecond := func(l *probeRun) any { l.shareGroupBeat("a", 0); return l.shareGroupBeat("b", 0).MemberEpoch }
	return map[string]*probe{
		"share.heartbeat.interval.ms":        {value: "6000", static: static, scenario: func(l *probeRun) any { return l.shareGroupBeat("a", 0).HeartbeatIntervalMillis }},
		"share.assignment.interval.ms":       {value: "0", static: static, scenario: epochOfSecond},
		"group.share.assignment.interval.ms": {value: "0", static: static, scenario: epochOfSecond},
		"share.session.timeout.ms": {value: "60000", static: static, scenario: func(l *probeRun) any {
			l.shareGroupBeat("a", 0)
			time.Sleep(50 * time.Second)
			return l.coordinators.Groups.Stats(l.Context()).Members
		}},
	}
}
