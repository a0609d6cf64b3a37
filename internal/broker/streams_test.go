package broker

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/testkit/overlong"
)

type subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology

// streamsJoin returns the first heartbeat of a member of group g, in a process of its own. Without subtopologies, the
// topology reads topic t and has the changelog g-log.
func streamsJoin(member string, subtopologies ...subtopology) *kmsg.StreamsGroupHeartbeatRequest {
	if subtopologies == nil {
		changelog := kmsg.TopicInfo{Topic: "g-log", Configs: []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}}}
		subtopologies = []subtopology{{SubtopologyID: "0", SourceTopics: []string{"t"}, StateChangelogTopics: []kmsg.TopicInfo{changelog}}}
	}
	return &kmsg.StreamsGroupHeartbeatRequest{
		Group: "g", MemberID: member, ProcessID: &member, RebalanceTimeoutMillis: 10_000, EndpointInformationEpoch: -1,
		Topology:    &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: subtopologies},
		ActiveTasks: []kmsg.TaskIDs{}, StandbyTasks: []kmsg.TaskIDs{}, WarmupTasks: []kmsg.TaskIDs{},
	}
}

func streamsBeat(member string, epoch int32) *kmsg.StreamsGroupHeartbeatRequest {
	return &kmsg.StreamsGroupHeartbeatRequest{Group: "g", MemberID: member, MemberEpoch: epoch, RebalanceTimeoutMillis: -1}
}

// streams sends a heartbeat, and waits for the topic creation that it may have started.
func (l *probeRun) streams(req *kmsg.StreamsGroupHeartbeatRequest) *kmsg.StreamsGroupHeartbeatResponse {
	l.Helper()
	call[kmsg.Response](l.wire(), 3, &kmsg.FindCoordinatorRequest{CoordinatorKey: "g"})
	synctest.Wait()
	defer synctest.Wait()
	return call[*kmsg.StreamsGroupHeartbeatResponse](l.wire(), 1, req)
}

// wantStreams checks the error code, member epoch, status codes and active tasks of the response to a heartbeat.
func (l *probeRun) wantStreams(want string, req *kmsg.StreamsGroupHeartbeatRequest) *kmsg.StreamsGroupHeartbeatResponse {
	l.Helper()
	resp := l.streams(req)
	got := fmt.Sprint("error ", resp.ErrorCode)
	if resp.ErrorCode == 0 {
		got = fmt.Sprint("epoch ", resp.MemberEpoch)
	}
	for _, s := range resp.Status {
		got += fmt.Sprint(" status ", s.StatusCode)
	}
	for _, ids := range resp.ActiveTasks {
		got += fmt.Sprint(" tasks ", ids.Partitions)
	}
	if got != want {
		l.Fatalf("got %s, want %s: %+v", got, want, resp)
	}
	return resp
}

func (l *probeRun) describeStreams() kmsg.StreamsGroupDescribeResponseGroup {
	return call[*kmsg.StreamsGroupDescribeResponse](l.wire(), 1, &kmsg.StreamsGroupDescribeRequest{Groups: []string{"g"}, IncludeTopologyDescription: true}).Groups[0]
}

func (l *probeRun) commitAs(version int16, member string, epoch int32) error {
	return kerr.ErrorForCode(call[*kmsg.OffsetCommitResponse](l.wire(), version, &kmsg.OffsetCommitRequest{
		Group: "g", MemberID: member, Generation: epoch,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 42}}}},
	}).Topics[0].Partitions[0].ErrorCode)
}

// wantGroups checks the type and state of all groups, and the number of their offsets.
func (l *probeRun) wantGroups(want string) {
	l.Helper()
	list, err := l.coordinators.Groups.List(l.Context())
	l.Must(err)
	var got string
	for _, g := range list {
		got += g.Type + " " + g.State + ", "
	}
	if got += fmt.Sprint(l.coordinators.Groups.Stats(l.Context()).Offsets, " offsets"); got != want {
		l.Fatalf("got %s, want %s", got, want)
	}
}

func (l *probeRun) restart() {
	l.Stop(1)
	l.Start(1)
	l.Broker, l.conn = l.broker(1), nil
	synctest.Wait()
}

var streamsWithoutDelays = []string{"group.streams.initial.rebalance.delay.ms=0", "group.streams.assignment.interval.ms=0"}

func TestStreamsGroupLifecycle(t *testing.T) {
	p := &probe{static: []string{"offsets.retention.minutes=5", "offsets.retention.check.interval.ms=60000", "group.initial.rebalance.delay.ms=0"}}
	p.run(t, func(l *probeRun) {
		l.wantStreams("error 25", streamsBeat("a", 1))
		l.wantStreams("error 69", streamsBeat("a", -1))
		l.Must(l.commitAs(9, "", -1))
		l.wantStreams("error 25", streamsBeat("a", 1))
		l.wantStreams("epoch 1 status 5 status 3", streamsJoin("a"))
		l.wantGroups("streams NotReady, 1 offsets")
		l.wantText("compact", l.quorum.Image().TopicConfigs("g-log"))
		l.wantStreams("epoch 1 status 5", streamsBeat("a", 1))
		time.Sleep(4 * time.Second)
		l.wantGroups("streams Reconciling, 1 offsets")
		l.wantStreams("epoch 3 tasks [0]", streamsBeat("a", 1))
		l.wantStreams("error 110", streamsBeat("a", 4))

		l.restart()
		l.wantStreams("epoch 3", streamsBeat("a", 3))
		d := l.describeStreams()
		l.wantText("Stable 1 1 sticky", fmt.Sprintln(d.State, d.Topology.Subtopologies[0].StateChangelogTopics[0].NumPartitions, d.TopologyDescriptionStatus, *d.AssignorName))
		time.Sleep(2 * time.Second)
		l.wantStreams("epoch 4", streamsJoin("b"))
		l.wantStreams("epoch 4", streamsBeat("a", 3))
		for _, c := range []struct {
			version int16
			member  string
			epoch   int32
			want    error
		}{
			{9, "a", 4, nil}, {9, "a", 3, nil}, {9, "a", 2, kerr.StaleMemberEpoch}, {9, "a", 5, kerr.StaleMemberEpoch}, {9, "b", 3, kerr.StaleMemberEpoch},
			{9, "c", 4, kerr.UnknownMemberID}, {9, "", -1, kerr.UnknownMemberID}, {8, "a", 4, kerr.UnsupportedVersion},
		} {
			if err := l.commitAs(c.version, c.member, c.epoch); !errors.Is(err, c.want) {
				l.Errorf("commit %v: got %v", c, err)
			}
		}
		join := &kmsg.JoinGroupRequest{
			Group: "g", SessionTimeoutMillis: 10_000, RebalanceTimeoutMillis: 10_000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "stream"}},
		}
		l.wantText("INCONSISTENT_GROUP_PROTOCOL", kerr.ErrorForCode(call[*kmsg.JoinGroupResponse](l.wire(), 2, join).ErrorCode))
		l.wantText("INCONSISTENT_GROUP_PROTOCOL", kerr.ErrorForCode(call[*kmsg.SyncGroupResponse](l.wire(), 2, &kmsg.SyncGroupRequest{Group: "g"}).ErrorCode))
		left := call[*kmsg.LeaveGroupResponse](l.wire(), 5, &kmsg.LeaveGroupRequest{Group: "g", Members: []kmsg.LeaveGroupRequestMember{{MemberID: "a"}}})
		if left.ErrorCode != 0 || len(left.Members) != 1 || left.Members[0].ErrorCode != kerr.UnknownMemberID.Code {
			t.Errorf("LeaveGroup: got %+v, want UNKNOWN_MEMBER_ID for the member", left)
		}

		l.wantStreams("epoch -1", streamsBeat("b", -1))
		for epoch, end := int32(4), time.Now().Add(7*time.Minute); time.Now().Before(end); time.Sleep(40 * time.Second) {
			epoch = l.streams(streamsBeat("a", epoch)).MemberEpoch
		}
		l.wantGroups("streams Stable, 1 offsets") // the offsets of a source topic do not expire while there are members
		l.Must(l.commitAs(9, "a", 5))
		time.Sleep(time.Minute)
		l.wantGroups("streams Empty, 1 offsets")

		stranger := *join
		stranger.MemberID = "a"
		l.wantText("UNKNOWN_MEMBER_ID", kerr.ErrorForCode(call[*kmsg.JoinGroupResponse](l.wire(), 2, &stranger).ErrorCode))
		l.wantGroups("streams Empty, 1 offsets") // KAFKA-21646
		l.Must(kerr.ErrorForCode(call[*kmsg.JoinGroupResponse](l.wire(), 2, join).ErrorCode))
		l.wantStreams("error 69", streamsJoin("a"))
		time.Sleep(time.Minute)
		l.wantGroups("classic Empty, 1 offsets")
		l.wantStreams("epoch 1 status 5", streamsJoin("a"))
		l.restart()
		time.Sleep(7 * time.Minute)
		l.wantGroups("0 offsets")
		l.restart()
		l.wantGroups("0 offsets")
	})
}

func TestStreamsMemberTimeouts(t *testing.T) {
	(&probe{static: append([]string{"group.streams.max.size=2"}, streamsWithoutDelays...)}).run(t, func(l *probeRun) {
		l.create("u", nil)
		join := func(member, instance string) *kmsg.StreamsGroupHeartbeatRequest {
			req := streamsJoin(member, subtopology{SubtopologyID: "0", SourceTopics: []string{"t"}}, subtopology{SubtopologyID: "1", SourceTopics: []string{"u"}})
			req.InstanceID, req.ProcessID = &instance, &instance
			return req
		}
		l.wantStreams("epoch 2 tasks [0] tasks [0]", join("a", "i"))
		l.wantStreams("error 111", join("a2", "i"))
		l.wantStreams("error 131", streamsJoin("x")) // another topology
		leave := streamsBeat("a", -2)
		leave.InstanceID = new("i")
		l.wantStreams("epoch -2", leave)
		l.wantStreams("epoch 2 tasks [0] tasks [0]", join("a2", "i"))
		l.wantStreams("error 82", leave)

		l.wantStreams("epoch 3", join("b", "j"))
		l.wantStreams("error 81", join("c", "k"))
		l.wantStreams("epoch 2 tasks [0]", streamsBeat("a2", 2))
		e, err := l.coordinators.Groups.Explain(l.Context(), "g")
		l.Must(err)
		l.wantText("has not revoked 1 tasks", e.Holdups)
		if shown := l.describeStreams().Members[0].Assignment.ActiveTasks; len(shown) != 2 { // KAFKA-21182
			t.Errorf("the member that is revoking one of its two tasks is described with %v", shown)
		}
		time.Sleep(6 * time.Second)
		l.wantStreams("epoch 2", streamsBeat("a2", 2))
		time.Sleep(6 * time.Second)
		l.wantStreams("error 25", streamsBeat("a2", 2))
		l.wantStreams("epoch 4 tasks [0] tasks [0]", streamsBeat("b", 3))
	})
}

func TestInvalidStreamsRequestsChangeNothing(t *testing.T) {
	new(probe).run(t, func(l *probeRun) {
		chain := func(n int) (list []subtopology) { // a loop
			for i := range n {
				list = append(list, subtopology{
					SubtopologyID: strconv.Itoa(i), RepartitionSinkTopics: []string{strconv.Itoa((i + 1) % n)},
					RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: strconv.Itoa(i)}},
				})
			}
			return list
		}
		for _, topology := range [][]subtopology{
			chain(1), chain(10_000), make([]subtopology, 10_001), make([]subtopology, 300_000),
			{{SourceTopics: []string{"__consumer_offsets"}}},
			{{SourceTopics: []string{"no spaces"}}},
			{{SourceTopics: slices.Repeat([]string{strings.Repeat("t", 200)}, 6000)}},
			{{SourceTopics: []string{"t"}, CopartitionGroups: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup{{SourceTopics: make([]int16, 100_000)}}}},
			{{RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "r", NumPartitions: 1<<31 - 1}}}},
		} {
			l.wantStreams("error 130", streamsJoin("a", topology...))
		}
		for _, edit := range []func(*kmsg.StreamsGroupHeartbeatRequest){
			func(r *kmsg.StreamsGroupHeartbeatRequest) { r.Group = "" },
			func(r *kmsg.StreamsGroupHeartbeatRequest) { r.WarmupTasks = nil },
			func(r *kmsg.StreamsGroupHeartbeatRequest) {
				r.Topology.Subtopologies[0].SourceTopicRegex = []string{".*"}
			},
			func(r *kmsg.StreamsGroupHeartbeatRequest) {
				r.MemberEpoch, r.Topology, r.ActiveTasks = 1, nil, []kmsg.TaskIDs{{Partitions: make([]int32, 100_001)}}
			},
			func(r *kmsg.StreamsGroupHeartbeatRequest) {
				r.MemberEpoch, r.Topology, r.ActiveTasks = 1, nil, make([]kmsg.TaskIDs, 300_000)
			},
		} {
			req := streamsJoin("a")
			edit(req)
			l.wantStreams("error 42", req)
		}
		join := streamsJoin("a")
		join.ProcessID = new(overlong.Placeholder)
		l.wantText("42", call[*kmsg.StreamsGroupHeartbeatResponse](l.wire(), 1, overlong.Request(join, strings.Repeat("p", 1<<15))).ErrorCode)
		l.wantGroups("0 offsets")
		l.wantText("UNSUPPORTED_VERSION", l.pushDescription("a", 3))
		if n := l.quorum.Image().NumTopics(); n != 2 {
			l.Errorf("there are %d topics", n)
		}
	})
}

func (l *probeRun) pushDescription(member string, nodeType int8) error {
	req := &kmsg.StreamsGroupTopologyDescriptionUpdateRequest{Group: "g", MemberID: member}
	req.TopologyDescription.Subtopologies = []kmsg.TopologyDescriptionSubtopology{{Nodes: []kmsg.TopologyDescriptionNode{{Name: "sink", NodeType: nodeType}}}}
	return kerr.ErrorForCode(call[*kmsg.StreamsGroupTopologyDescriptionUpdateResponse](l.wire(), 0, req).ErrorCode)
}

func TestTopologyDescription(t *testing.T) {
	p := &probe{static: []string{"group.streams.topology.description.plugin.class=org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin"}}
	p.run(t, func(l *probeRun) {
		requested := func(req *kmsg.StreamsGroupHeartbeatRequest) bool { return l.streams(req).TopologyDescriptionRequired }
		l.wantText("true false", fmt.Sprint(requested(streamsJoin("a")), requested(streamsJoin("b"))))
		l.wantText("UNKNOWN_MEMBER_ID", l.pushDescription("c", 3))
		l.wantText("INVALID_REQUEST", l.pushDescription("a", 4))
		update := &kmsg.StreamsGroupTopologyDescriptionUpdateRequest{Group: "g", MemberID: "a", TopologyEpoch: 1}
		l.wantText("131", call[*kmsg.StreamsGroupTopologyDescriptionUpdateResponse](l.wire(), 0, update).ErrorCode)
		update.TopologyEpoch = 0
		update.TopologyDescription.Subtopologies = []kmsg.TopologyDescriptionSubtopology{{SubtopologyID: overlong.Placeholder}}
		l.wantText("42", call[*kmsg.StreamsGroupTopologyDescriptionUpdateResponse](l.wire(), 0, overlong.Request(update, strings.Repeat("s", 1<<15))).ErrorCode)
		l.Must(l.pushDescription("a", 3))
		time.Sleep(40 * time.Second)
		d := l.describeStreams()
		l.wantText("false 3 sink", fmt.Sprintln(requested(streamsJoin("a")), d.TopologyDescriptionStatus, d.TopologyDescription.Subtopologies[0].Nodes[0].Name))
		l.restart()
		l.wantText("true", requested(streamsJoin("a")))
	})
}

// The coordinator is on a broker that forwards the creation to the controller. It reports a failure, and retries after
// two heartbeat intervals.
func TestInternalTopicCreationIsRetried(t *testing.T) {
	(&probe{replicas: []int32{1}, alone: true, static: streamsWithoutDelays}).run(t, func(l *probeRun) {
		l.Start(2)
		l.create("__consumer_offsets", []int32{2})
		join := streamsJoin("a")
		join.Topology.Subtopologies[0].StateChangelogTopics[0].ReplicationFactor = 3
		status := func() []kmsg.StreamsGroupHeartbeatResponseStatus {
			time.Sleep(time.Second)
			resp := l.Request(2, 9092, 1, join).(*kmsg.StreamsGroupHeartbeatResponse)
			l.Must(kerr.ErrorForCode(resp.ErrorCode))
			return resp.Status
		}
		status()
		l.wantText("Internal topics are missing: g-log; Creation failed: g-log (", status())
		l.Start(3)
		status()
		l.wantText("Creation failed", status())
		time.Sleep(10 * time.Second)
		status()
		if got := status(); len(got) > 0 {
			l.Errorf("got %v", got)
		}
	})
}

func TestStreamsAuthorization(t *testing.T) {
	p := &probe{protocol: "SASL_PLAINTEXT", static: []string{
		"sasl.mechanism.inter.broker.protocol=PLAIN", "super.users=User:admin", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	}}
	p.run(t, func(l *probeRun) {
		l.create("__consumer_offsets", nil)
		bob := l.client(nil, as("bob")).Broker(1)
		allow := func(op acl.Operation, on acl.ResourceType, name string) {
			_, err := l.controller.CreateACLs(l.Context(), []acl.Binding{{Type: on, Kind: acl.Literal, Name: name, Principal: "User:bob", Host: "*", Operation: op, Permission: acl.Allow}})
			l.Must(err)
			synctest.Wait()
		}
		join := func() *kmsg.StreamsGroupHeartbeatResponse {
			resp, err := streamsJoin("a").RequestWith(l.Context(), bob)
			l.Must(err)
			synctest.Wait()
			return resp
		}
		allow(acl.Read, acl.Group, "g")
		allow(acl.Describe, acl.Topic, "t")
		l.wantText("TOPIC_AUTHORIZATION_FAILED", kerr.ErrorForCode(join().ErrorCode))
		allow(acl.Describe, acl.Topic, "g-log")
		join()
		l.wantText("; Unauthorized to CREATE on topics g-log.", join().Status)
		allow(acl.Create, acl.Topic, "g-log")
		join()
		if l.quorum.Image().Topic("g-log") == nil {
			l.Error("the changelog was not created")
		}

		_, err := l.controller.DeleteACLs(l.Context(), []acl.Filter{{Type: acl.Topic, Kind: acl.Any, Name: new("g-log"), Operation: acl.Any, Permission: acl.Any}})
		l.Must(err)
		synctest.Wait()
		described, err := (&kmsg.StreamsGroupDescribeRequest{Groups: []string{"g"}}).RequestWith(l.Context(), bob)
		l.Must(err)
		if g := described.Groups[0]; g.ErrorCode != kerr.TopicAuthorizationFailed.Code || g.Topology != nil || len(g.Members) > 0 {
			l.Errorf("got %+v", g)
		}
	})
}

func streamsProbes() map[string]*probe {
	first := func(l *probeRun) any { return *l.streams(streamsJoin("a")) }
	second := func(l *probeRun) any { first(l); return *l.streams(streamsJoin("b")) }
	noDelay := streamsWithoutDelays[:1]
	return map[string]*probe{
		"streams.acceptable.recovery.lag":      {value: "5", scenario: first},
		"streams.heartbeat.interval.ms":        {value: "6000", scenario: first},
		"streams.initial.rebalance.delay.ms":   {value: "0", scenario: first},
		"streams.rack.aware.assignment.tags":   {value: "zone", scenario: first},
		"streams.task.offset.interval.ms":      {value: "20000", scenario: first},
		"streams.assignment.interval.ms":       {value: "0", scenario: second, static: noDelay},
		"group.streams.assignment.interval.ms": {value: "0", scenario: second, static: noDelay},
		"streams.num.standby.replicas":         {value: "1", scenario: second, static: streamsWithoutDelays},
		"streams.assignor.name":                {value: "custom"},
		"streams.session.timeout.ms": {value: "60000", scenario: func(l *probeRun) any {
			first(l)
			time.Sleep(50 * time.Second)
			return l.coordinators.Groups.Stats(l.Context()).Members
		}},
	}
}
