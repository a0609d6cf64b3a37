package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A shareScenario drives one or two members of a share group, and an administrator. It compares how many partitions a member
// has, but not which, because equally good assignments may differ.
type shareScenario struct {
	*target
	group kmsg.ShareGroupDescribeResponseGroup // from the last describe
}

func shareGroups(s *target) func() string {
	s.awaitShareCoordinator()
	s.produceBatch(0, 9)
	g, actors := &shareScenario{target: s}, []*actor{{name: "a"}, {name: "b"}}
	actors = actors[:1+s.IntN(len(actors))]
	g.describe()
	return func() string {
		admin := pick(s, g.alterOffsets, g.alterOffsets, g.describeOffsets, g.describeOffsets, g.deleteOffsets, g.foreign, g.foreign, g.foreign,
			func(*actor) string { return s.listed() }, func(*actor) string { return s.deleteGroup() })
		a := pick(s, actors...)
		what := pick(s, g.beat, admin)(a)
		return fmt.Sprintf("%s %s | %s offsets=%s", a.name, what, g.describe(), s.render(s.shareOffsets(1, nil)))
	}
}

func (g *shareScenario) describe() string {
	g.group = call[*kmsg.ShareGroupDescribeResponse](g.target, 1, &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{g.name}}).Groups[0]
	for _, m := range g.group.Members {
		for _, t := range m.Assignment.TopicPartitions {
			clear(t.Partitions)
		}
	}
	return g.render(g.group, "AuthorizedOperations")
}

func (g *shareScenario) member(id string) *kmsg.ShareGroupDescribeResponseGroupMember {
	if i := slices.IndexFunc(g.group.Members, func(m kmsg.ShareGroupDescribeResponseGroupMember) bool { return m.MemberID == id }); i >= 0 {
		return &g.group.Members[i]
	}
	return nil
}

func (g *shareScenario) beat(a *actor) string {
	req := &kmsg.ShareGroupHeartbeatRequest{
		GroupID: g.name, MemberID: a.name, MemberEpoch: pick(g.target, -1, a.epoch, a.epoch, mostly(g.target, a.epoch, 0), pick(g.target, a.previous, a.epoch+1, -2)),
		RackID: mostly(g.target, nil, new("r1"), new("r2"), new("")),
	}
	if g.member(a.name) == nil {
		req.MemberEpoch = mostly[int32](g.target, 0, 1, -1)
	}
	if req.MemberEpoch == 0 || g.IntN(4) == 0 {
		req.SubscribedTopicNames = mostly(g.target, []string{g.name}, []string{"none"}, []string{"none", g.name}, []string{}, nil)
	}
	switch g.IntN(30) {
	case 0:
		req.GroupID = pick(g.target, "", " ")
	case 1:
		req.MemberID = pick(g.target, "", strings.Repeat("m", 37))
	}
	if req.MemberEpoch == 0 {
		g.initialize()
		if m := g.member(a.name); m != nil && req.RackID == nil { // without a rack, Kafka keeps the previous one and gregor none
			req.RackID = m.RackID
		}
	}
	resp := call[*kmsg.ShareGroupHeartbeatResponse](g.target, 1, req)
	resp.ErrorCode = asForMissingGroup(resp.ErrorCode, req.MemberEpoch, g.group.ErrorCode)
	if resp.ErrorCode == 0 {
		a.enter(max(resp.MemberEpoch, 0))
	}
	if resp.Assignment != nil { // gregor also repeats an unchanged assignment when the epoch changes
		a.owned = nil
		for _, t := range resp.Assignment.TopicPartitions {
			a.owned = t.Partitions
		}
	}
	return fmt.Sprint("beat ", g.render(req), ": ", g.render(resp, "Assignment"), " owns ", len(a.owned))
}

// asForMissingGroup returns Kafka's error code for a heartbeat to a group that does not exist. gregor has the member rejoin.
func asForMissingGroup(code int16, epoch int32, describeCode int16) int16 {
	if code == kerr.UnknownMemberID.Code && epoch > 0 && describeCode == kerr.GroupIDNotFound.Code {
		return describeCode
	}
	return code
}

// initialize gives an empty group the state of all partitions. Otherwise the first member would get its partitions from
// gregor at once, and from Kafka with a later heartbeat.
func (g *shareScenario) initialize() {
	if topics := g.shareOffsets(1, nil).Topics; len(topics) > 0 && len(topics[0].Partitions) == partitions {
		return
	}
	g.intentional = g.resetBumpsEpoch()
	topic := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: g.name}
	for p := range int32(partitions) {
		topic.Partitions = append(topic.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: p})
	}
	call[kmsg.Response](g.target, 0, &kmsg.AlterShareGroupOffsetsRequest{GroupID: g.name, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{topic}})
}

// resetBumpsEpoch reports whether altering offsets starts a new group epoch in gregor, but not in Kafka 4.4 (KAFKA-20910).
func (g *shareScenario) resetBumpsEpoch() bool {
	return len(g.group.Members) == 0 && g.group.GroupEpoch > 1
}

func (s *target) shareOffsets(version int16, topics []kmsg.DescribeShareGroupOffsetsRequestGroupTopic) kmsg.DescribeShareGroupOffsetsResponseGroup {
	return call[*kmsg.DescribeShareGroupOffsetsResponse](s, version, &kmsg.DescribeShareGroupOffsetsRequest{
		Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: s.name, Topics: topics}},
	}).Groups[0]
}

func (g *shareScenario) describeOffsets(*actor) string {
	// Kafka never responds to a request for a partition that the topic does not have.
	topics := []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: mostly(g.target, g.name, "none"), Partitions: pick(g.target, []int32{0, 1}, []int32{3})}}
	topics = mostly(g.target, topics, topics[:0])
	return "describe offsets " + g.render(topics) + ": " + g.render(g.shareOffsets(pick[int16](g.target, 0, 1), topics))
}

// alterOffsets avoids start offsets past the end of the log, for which Kafka reports a negative lag and gregor none.
func (g *shareScenario) alterOffsets(*actor) string {
	req := &kmsg.AlterShareGroupOffsetsRequest{GroupID: mostly(g.target, g.name, g.name, ""), Topics: rarelyNone(g.target, kmsg.AlterShareGroupOffsetsRequestTopic{
		Topic:      mostly(g.target, g.name, "none"),
		Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: mostly[int32](g.target, 0, partitions), StartOffset: mostly(g.target, g.Int64N(10), -1)}},
	})}
	resp := call[*kmsg.AlterShareGroupOffsetsResponse](g.target, 0, req)
	// Kafka creates the group even if the request has no valid partition.
	g.intentional = g.group.ErrorCode != 0 && resp.ErrorCode == 0 && (len(resp.Topics) == 0 || resp.Topics[0].Partitions[0].ErrorCode != 0)
	g.intentional = g.intentional || g.resetBumpsEpoch()
	return "alter offsets " + g.render(req) + ": " + g.render(resp)
}

func (g *shareScenario) deleteOffsets(*actor) string {
	req := &kmsg.DeleteShareGroupOffsetsRequest{
		GroupID: mostly(g.target, g.name, g.name, ""), Topics: rarelyNone(g.target, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: mostly(g.target, g.name, "none")}),
	}
	resp := call[*kmsg.DeleteShareGroupOffsetsResponse](g.target, 0, req)
	if len(resp.Topics) > 0 && resp.Topics[0].ErrorCode != 0 { // only gregor has the topic ID then
		resp.Topics[0].TopicID = [16]byte{}
	}
	return "delete offsets " + g.render(req) + ": " + g.render(resp)
}

// foreign sends a request that is meant for another type of group.
func (g *shareScenario) foreign(a *actor) string {
	if g.group.ErrorCode != 0 {
		return "has no group"
	}
	switch g.IntN(6) {
	case 0:
		return "StreamsGroupHeartbeat: " + g.render(call[kmsg.Response](g.target, 1, g.streamsJoin(a.name, g.stateless())))
	case 1:
		return "StreamsGroupDescribe: " + g.render(g.streamsGroup())
	case 2, 3:
		return g.offsetRequest(a.name, pick(g.target, a.epoch, -1), 0)
	}
	return g.foreignRequest(a.name, a.epoch)
}
