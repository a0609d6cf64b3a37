package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type (
	topology    = kmsg.StreamsGroupHeartbeatRequestTopology
	subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
	copartition = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup
)

const missingInternalTopics = 3 // a status code of StreamsGroupHeartbeat

// A streamsScenario drives two members of a streams group, one of which is static. It compares how many tasks a member
// has, but not which, because equally good assignments may differ.
type streamsScenario struct {
	*target
	topology func() *topology
	group    kmsg.StreamsGroupDescribeResponseGroup // from the last describe
}

type streamsMember struct {
	actor
	tasks         kmsg.StreamsAssignment
	endpointEpoch int32
	hosts         []string // from the last response that listed endpoints
	hasJoined     bool
}

func streamsGroups(s *target) func() string {
	s.configure("streams.num.standby.replicas=" + pick(s, "0", "1"))
	s.deleteInternalTopicsLater()
	g := &streamsScenario{target: s, topology: mostly(s, pick(s, s.stateless, s.stateful, s.stateful), s.missingSource, s.misfit)}
	members := []*streamsMember{{name: "a", id: "a"}, {name: "b", id: "b", instance: new("b")}}
	g.describe()
	return func() string {
		m := pick(s, members...)
		what := pick(s, g.beat, g.beat, g.beat, g.other)(m)
		return fmt.Sprintf("%s %s | %s", m.name, what, g.describe())
	}
}

func (s *target) deleteInternalTopicsLater() {
	s.cleanups = append(s.cleanups, func() {
		call[kmsg.Response](s, 5, &kmsg.DeleteTopicsRequest{TopicNames: []string{s.name + "-repartition", s.name + "-changelog"}, TimeoutMillis: 60_000})
	})
}

func (s *target) stateless() *topology {
	return &topology{Subtopologies: []subtopology{{SubtopologyID: "0", SourceTopics: []string{s.name}}}}
}

func (s *target) stateful() *topology {
	t := s.stateless()
	t.Subtopologies[0].RepartitionSinkTopics = []string{s.name + "-repartition"}
	t.Subtopologies = append(t.Subtopologies, subtopology{
		SubtopologyID:           "1",
		RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: s.name + "-repartition"}},
		StateChangelogTopics:    []kmsg.TopicInfo{{Topic: s.name + "-changelog", ReplicationFactor: 1, Configs: []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}}}},
	})
	return t
}

func (s *target) missingSource() *topology {
	t := s.stateful()
	t.Subtopologies[0].SourceTopics = []string{s.name, "none"}
	return t
}

// misfit joins the source topic with a repartition topic that has another partition count.
func (s *target) misfit() *topology {
	t := s.stateful()
	join := &t.Subtopologies[1]
	join.SourceTopics, join.RepartitionSourceTopics[0].NumPartitions = []string{s.name}, partitions+1
	join.CopartitionGroups = []copartition{{SourceTopics: []int16{0}, RepartitionSourceTopics: []int16{0}}}
	return t
}

func (s *target) streamsJoin(member string, t *topology) *kmsg.StreamsGroupHeartbeatRequest {
	return &kmsg.StreamsGroupHeartbeatRequest{
		Group: s.name, MemberID: member, ProcessID: new("process-" + member[:1]), RebalanceTimeoutMillis: 600_000, Topology: t,
		ActiveTasks: []kmsg.TaskIDs{}, StandbyTasks: []kmsg.TaskIDs{}, WarmupTasks: []kmsg.TaskIDs{},
	}
}

func (s *target) streamsGroup() kmsg.StreamsGroupDescribeResponseGroup {
	return call[*kmsg.StreamsGroupDescribeResponse](s, 1, &kmsg.StreamsGroupDescribeRequest{Groups: []string{s.name}}).Groups[0]
}

func (g *streamsScenario) describe() string {
	g.group = g.streamsGroup()
	text := g.render(g.group, "Members", "AuthorizedOperations")
	var members []string
	for _, m := range g.group.Members {
		line := g.render(m, "Assignment", "TargetAssignment", "ClientID") + " target=" + countTasks(m.TargetAssignment)
		mayBeRevoking := m.MemberEpoch > 0 && m.MemberEpoch < g.group.AssignmentEpoch // Kafka 4.4.0 omits those tasks (KAFKA-21182)
		if !mayBeRevoking {
			line += " has=" + countTasks(m.Assignment)
		}
		members = append(members, line)
	}
	slices.Sort(members)
	return fmt.Sprint(text, members)
}

// countTasks returns the numbers of active, standby and warm-up tasks.
func countTasks(a kmsg.StreamsAssignment) (text string) {
	for _, list := range [][]kmsg.TaskIDs{a.ActiveTasks, a.StandbyTasks, a.WarmupTasks} {
		n := 0
		for _, t := range list {
			n += len(t.Partitions)
		}
		text += fmt.Sprint("/", n)
	}
	return text[1:]
}

func (g *streamsScenario) isPresent(m *streamsMember) bool {
	return slices.ContainsFunc(g.group.Members, func(d kmsg.StreamsGroupDescribeResponseGroupMember) bool {
		return d.MemberID == m.id && d.MemberEpoch >= 0
	})
}

func (g *streamsScenario) beat(m *streamsMember) string {
	req := &kmsg.StreamsGroupHeartbeatRequest{
		Group: g.name, MemberID: m.id, MemberEpoch: mostly(g.target, m.epoch, m.previous, m.epoch+1, 0, -1, -2), RebalanceTimeoutMillis: -1,
	}
	if req.MemberEpoch == 0 || !g.isPresent(m) && g.IntN(6) > 0 {
		req = g.streamsJoin(m.id, g.topology())
		if m.instance != nil {
			req.MemberID = fmt.Sprint(m.name, g.IntN(3))
		}
		if g.group.State == "Stable" || g.group.State == "Reconciling" { // Kafka fails on an endpoint while source topics are missing
			req.UserEndpoint = mostly(g.target, &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: m.name + ".invalid", Port: 80}, nil)
		}
		req.ClientTags = []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "zone", Value: m.name}}[:g.IntN(2)]
	} else if g.IntN(3) > 0 {
		none := []kmsg.TaskIDs{}
		req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = append(none, m.tasks.ActiveTasks...), append(none, m.tasks.StandbyTasks...), none
	}
	req.InstanceID, req.EndpointInformationEpoch = m.instance, m.endpointEpoch
	req.ShutdownApplication = g.IntN(60) == 0 && len(g.group.Members) > 0 // Kafka forgets the request of a group's first member
	mistake := g.spoil(req)
	resp := call[*kmsg.StreamsGroupHeartbeatResponse](g.target, mostly[int16](g.target, 1, 0), req)
	resp.ErrorCode = asForMissingGroup(resp.ErrorCode, req.MemberEpoch, g.group.ErrorCode)
	keepsTopologyEpoch := req.Topology != nil && g.group.Topology != nil && req.Topology.Epoch == g.group.Topology.Epoch
	if keepsTopologyEpoch && resp.ErrorCode == kerr.StreamsInvalidTopologyEpoch.Code {
		resp.ErrorCode = kerr.InvalidRequest.Code // as Kafka 4.4.0 responds (KAFKA-21370)
	}
	omit := []string{"Group", "Topology", "ActiveTasks", "StandbyTasks", "WarmupTasks", "EndpointInformationEpoch", "PartitionsByUserEndpoint"}
	text := fmt.Sprintf("beat %s %s owned=%t: %s", mistake, g.render(req, omit...), req.ActiveTasks != nil, g.render(resp, omit...))
	if resp.ErrorCode == kerr.UnreleasedInstanceID.Code && req.MemberID == m.id { // gregor lets a static member repeat its join
		g.intentional = true
	}
	if resp.ErrorCode != 0 {
		// Kafka 4.4.0 gives a static member's target to the member ID of a rejected join (KAFKA-21515).
		g.reassigned = g.reassigned || m.instance != nil && req.MemberEpoch == 0 && req.MemberID != m.id && g.isPresent(m)
		return text
	}
	if resp.ActiveTasks != nil {
		m.tasks = kmsg.StreamsAssignment{ActiveTasks: resp.ActiveTasks, StandbyTasks: resp.StandbyTasks, WarmupTasks: resp.WarmupTasks}
	}
	// Only gregor repeats the tasks for a member that sends its previous epoch.
	text += fmt.Sprint(" tasks=", countTasks(m.tasks), " sent=", resp.ActiveTasks != nil || req.MemberEpoch > 0 && req.MemberEpoch != m.epoch)
	if req.MemberEpoch == 0 { // when a member returns, Kafka may move tasks that gregor leaves in place
		g.reassigned, m.hasJoined = g.reassigned || m.hasJoined && len(g.group.Members) > 0, true
	}
	m.id = req.MemberID
	if resp.MemberEpoch > 0 {
		text += g.learnEndpoints(m, resp)
	}
	m.enter(max(resp.MemberEpoch, 0))
	if slices.ContainsFunc(resp.Status, func(s kmsg.StreamsGroupHeartbeatResponseStatus) bool { return s.StatusCode == missingInternalTopics }) {
		text += g.awaitInternalTopics()
	}
	return text
}

// learnEndpoints returns the hosts that a member knows after a response. The brokers number endpoint epochs differently.
func (g *streamsScenario) learnEndpoints(m *streamsMember, resp *kmsg.StreamsGroupHeartbeatResponse) string {
	m.endpointEpoch = resp.EndpointInformationEpoch
	if resp.PartitionsByUserEndpoint != nil {
		m.hosts = nil
	}
	for _, e := range resp.PartitionsByUserEndpoint {
		m.hosts = append(m.hosts, e.UserEndpoint.Host)
	}
	var current []string
	for _, member := range g.streamsGroup().Members {
		if member.UserEndpoint != nil {
			current = append(current, member.UserEndpoint.Host)
		}
	}
	known := g.render(m.hosts)
	g.intentional = g.intentional || known != g.render(current) // Kafka does not tell of a member that has left
	return " hosts=" + known
}

// spoil sometimes makes a heartbeat invalid, and returns how.
func (g *streamsScenario) spoil(req *kmsg.StreamsGroupHeartbeatRequest) string {
	switch g.IntN(60) {
	case 0:
		req.MemberID = ""
	case 1:
		req.RackID = new("")
	case 2:
		req.MemberEpoch = -3
	case 3:
		req.ActiveTasks, req.StandbyTasks = []kmsg.TaskIDs{}, nil
		return "some task lists"
	case 4:
		req.ActiveTasks = []kmsg.TaskIDs{pick(g.target, kmsg.TaskIDs{SubtopologyID: "9", Partitions: []int32{0}}, kmsg.TaskIDs{SubtopologyID: "0", Partitions: []int32{-1}})}
		return "unknown task"
	case 5:
		req.Topology = pick(g.target, nil, g.topology())
		return fmt.Sprint("topology=", req.Topology != nil)
	case 6, 7, 8:
		if req.Topology != nil && g.group.Topology != nil {
			req.Topology.Epoch, req.Topology.Subtopologies[0].SubtopologyID = pick[int32](g.target, 0, 1), pick(g.target, "0", "other")
			return fmt.Sprint("topology of epoch ", req.Topology.Epoch, " with ", req.Topology.Subtopologies[0].SubtopologyID)
		}
	}
	return ""
}

// awaitInternalTopics waits for the topics that a heartbeat creates in the background, and returns their partition counts.
func (s *target) awaitInternalTopics() (text string) {
	for _, suffix := range []string{"-repartition", "-changelog"} {
		await("the topic "+s.name+suffix+" at "+s.address, func() bool {
			t := call[*kmsg.MetadataResponse](s, 12, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(s.name + suffix)}}}).Topics[0]
			if t.ErrorCode == 0 {
				text += fmt.Sprint(" T", suffix, "=", len(t.Partitions))
			}
			return t.ErrorCode == 0
		})
	}
	time.Sleep(s.patience) // Kafka's group coordinator is the last to learn of a new topic
	return text
}

// other sends a request other than a heartbeat.
func (g *streamsScenario) other(m *streamsMember) string {
	switch n := g.IntN(12); {
	case n == 0:
		return g.listed()
	case n == 1:
		return g.deleteGroup()
	case n == 2:
		return "describe the topology: " + g.render(call[kmsg.Response](g.target, 0, &kmsg.StreamsGroupTopologyDescriptionUpdateRequest{Group: g.name, MemberID: m.id}))
	case g.group.ErrorCode != 0:
		return "has no group"
	case n == 3:
		return "share requests: " + g.shareRequests(m.id)
	case n < 7 && len(g.group.Members) > 0:
		return g.foreignRequest(m.id, m.epoch)
	}
	// Whether an older epoch may commit depends on which tasks the member has.
	return g.offsetRequest(mostly(g.target, m.id, "", "stranger"), mostly(g.target, m.epoch, m.epoch+1, -1), 0)
}

func (s *target) shareRequests(member string) (text string) {
	for _, req := range []kmsg.Request{
		&kmsg.ShareGroupHeartbeatRequest{GroupID: s.name, MemberID: member, SubscribedTopicNames: []string{s.name}},
		&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{s.name}},
		&kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: s.name}}},
		&kmsg.AlterShareGroupOffsetsRequest{GroupID: s.name, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: s.name, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}},
		}},
		&kmsg.DeleteShareGroupOffsetsRequest{GroupID: s.name, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: s.name}}},
	} {
		text += s.render(call[kmsg.Response](s, 1, req))
	}
	return text
}
