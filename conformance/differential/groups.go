package main

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A troupe is four clients of one group, two of them static. They avoid what Kafka leaves to chance: they never ask who
// leads, and their ids sort as their names do.
type troupe struct {
	*stage
	actors  []*actor
	state   string          // as it was last described
	classic bool            // or without members
	modern  string          // names of the members that speak the consumer protocol
	present map[string]bool // names of the members
}

type actor struct {
	name     string
	instance *string
	id       string
	epoch    int32
	previous int32
	owned    []int32
	joining  <-chan kmsg.Response
}

func groups(s *stage) func() string {
	g := &troupe{stage: s, state: "Dead", classic: true, actors: []*actor{{name: "a"}, {name: "b"}, {name: "c", instance: new("c")}, {name: "d", instance: new("d")}}}
	type move = func(*actor) string
	classic, consumer := []move{g.join, g.join, g.join, g.sync, g.sync, g.heartbeat}, slices.Repeat([]move{g.beat}, 6)
	moves := slices.Concat(pick(s, classic, consumer, slices.Concat(classic, consumer[:2])), []move{g.commit})
	return func() string {
		a := pick(s, g.actors...)
		what := mostly(s, pick(s, moves...), g.leave, g.leave, g.fetchAs, g.delete, g.deleteOffset)(a)
		state := g.describe()
		for _, o := range g.actors {
			what += g.joined(o)
		}
		return fmt.Sprintf("%s %s | %s offsets=%v", a.name, what, state, g.offsets())
	}
}

// describe names a static member by its instance, another by the first letter of its id.
func (g *troupe) describe() string {
	var members []string
	g.present, g.modern = map[string]bool{}, ""
	note := func(id string, instance *string, more ...any) {
		name := (*cmp.Or(instance, &id))[:1]
		g.present[name], members = true, append(members, name+"("+fmt.Sprint(more...)+")")
	}
	c := ask[*kmsg.DescribeGroupsResponse](g.stage, 6, &kmsg.DescribeGroupsRequest{Groups: []string{g.name}}).Groups[0]
	for _, m := range c.Members {
		note(m.MemberID, m.InstanceID, assigned(m.MemberAssignment))
	}
	d := ask[*kmsg.ConsumerGroupDescribeResponse](g.stage, 1, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{g.name}}).Groups[0]
	for _, m := range d.Members {
		g.modern += (*cmp.Or(m.InstanceID, &m.MemberID))[:m.MemberType]
		note(m.MemberID, m.InstanceID, m.MemberType, m.MemberEpoch, len(m.SubscribedTopics), described(m.Assignment), described(m.TargetAssignment))
	}
	slices.Sort(members)
	g.state, g.classic = c.State, len(d.Members) == 0
	return fmt.Sprintf("%s/%s/%s %s/%d/%d %v", c.State, c.ProtocolType, c.Protocol, d.State, d.Epoch, d.AssignmentEpoch, members)
}

// isDeserted reports whether the group waits only for ids that were handed out.
func (g *troupe) isDeserted() bool { return g.state == "PreparingRebalance" && len(g.present) == 0 }

func described(a kmsg.Assignment) (list []int32) {
	for _, t := range a.TopicPartitions {
		list = append(list, t.Partitions...)
	}
	slices.Sort(list)
	return list
}

func assigned(b []byte) []int32 {
	var a kmsg.ConsumerMemberAssignment
	if a.ReadFrom(b) != nil || len(a.Topics) == 0 {
		return nil
	}
	return slices.Sorted(slices.Values(a.Topics[0].Partitions))
}

// claim returns who an actor says that it is, and that in words.
func (g *troupe) claim(a *actor) (id string, instance *string, epoch int32, text string) {
	id, instance = mostly(g.stage, a.id, a.id, "stranger", ""), mostly(g.stage, a.instance, a.instance, nil, new("c"))
	epoch = mostly(g.stage, a.epoch, a.previous, a.previous, a.epoch+1, -1)
	return id, instance, epoch, fmt.Sprintf("own=%t empty=%t instance=%s epoch=%d", id == a.id, id == "", *cmp.Or(instance, new("")), epoch)
}

func (a *actor) enter(epoch int32) {
	if epoch != a.epoch {
		a.previous, a.epoch = a.epoch, epoch
	}
}

func (g *troupe) topics() []string {
	return mostly(g.stage, []string{g.name}, []string{"none"}, []string{"none", g.name})
}

func (g *troupe) beat(a *actor) string {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	var text string
	req.MemberID, req.InstanceID, req.MemberEpoch, text = g.claim(a)
	req.Group, req.MemberEpoch, req.ServerAssignor = g.name, mostly(g.stage, req.MemberEpoch, 0, -1, -2), mostly(g.stage, nil, nil, new("range"), new("none"))
	owned := mostly(g.stage, a.owned, []int32{0, 1, 2, 3})
	if !g.present[a.name] || req.MemberEpoch == 0 {
		req.MemberID, req.InstanceID, req.MemberEpoch, owned, text = cmp.Or(a.id, a.name), a.instance, 0, nil, "joins"
		if a.instance != nil {
			req.MemberID = fmt.Sprint(a.name, g.IntN(3))
		}
	}
	says := pick(g.stage, "nothing", "owned", "owned", "all")
	if says == "all" || req.MemberEpoch == 0 {
		req.RebalanceTimeoutMillis, req.SubscribedTopicNames = 600_000, g.topics()
	}
	if says != "nothing" {
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: g.topicID, Partitions: owned}}[:min(1, len(owned))]
	}
	resp := ask[*kmsg.ConsumerGroupHeartbeatResponse](g.stage, 1, req)
	a.hear(resp)
	return fmt.Sprintf("beat %s as=%d says=%s%v topics=%d: %s %d %t %v", text, req.MemberEpoch, says, owned, len(req.SubscribedTopicNames),
		nameOf(resp.ErrorCode), resp.MemberEpoch, resp.Assignment != nil, a.owned)
}

func (a *actor) hear(resp *kmsg.ConsumerGroupHeartbeatResponse) {
	if resp.ErrorCode == 0 {
		a.id = *resp.MemberID
		a.enter(max(resp.MemberEpoch, 0))
	}
	if resp.Assignment != nil {
		a.owned = nil
		for _, t := range resp.Assignment.Topics {
			a.owned = slices.Sorted(slices.Values(t.Partitions))
		}
	}
}

// send sends what may wait, on a connection of its own.
func (g *troupe) send(a *actor, version int16, req kmsg.Request) <-chan kmsg.Response {
	answer := make(chan kmsg.Response, 1)
	go func() {
		c := g.connect(a.name)
		defer c.Close()
		if resp, err := c.Request(g.ctx, req, version); err == nil {
			answer <- resp
		}
	}()
	return answer
}

func (g *troupe) join(a *actor) string {
	if a.joining != nil {
		return "waits"
	}
	id := a.id
	if a.instance != nil {
		id = mostly(g.stage, a.id, "")
	}
	sub := kmsg.ConsumerMemberMetadata{Version: 1, Topics: g.topics(), UserData: fmt.Append(nil, g.Uint64())}
	sub.OwnedPartitions = []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: g.name, Partitions: a.owned}}[:g.IntN(2)]
	req := &kmsg.JoinGroupRequest{
		Group: g.name, MemberID: id, InstanceID: a.instance, SessionTimeoutMillis: mostly[int32](g.stage, 600_000, 600_000, 1), RebalanceTimeoutMillis: 600_000,
		ProtocolType: mostly(g.stage, "consumer", "consumer", "consumer", "other", ""),
		Protocols:    []kmsg.JoinGroupRequestProtocol{{Name: mostly(g.stage, "range", "range", "other"), Metadata: sub.AppendTo(nil)}},
	}
	creates := g.state == "Dead" && g.classic
	g.onPurpose = creates && (req.ProtocolType == "" || id != "") || a.instance != nil && g.modern == a.name || g.isDeserted()
	a.joining = g.send(a, 9, req)
	for began := time.Now(); (len(a.joining) == 0 || creates) && time.Since(began) < g.patience; { // Kafka answers before it has the group
		time.Sleep(time.Millisecond)
	}
	return fmt.Sprintf("join empty=%t %s/%s topics=%d owned=%d", id == "", req.ProtocolType, req.Protocols[0].Name, len(sub.Topics), len(sub.OwnedPartitions))
}

// comes waits for an answer that is due.
func (g *troupe) comes(answer <-chan kmsg.Response) bool {
	for began := time.Now(); len(answer) == 0 && time.Since(began) < 20*g.patience; {
		time.Sleep(time.Millisecond)
	}
	return len(answer) > 0
}

// joined takes the answer to a join, unless that may still wait.
func (g *troupe) joined(a *actor) string {
	if a.joining == nil || len(a.joining) == 0 && g.state == "PreparingRebalance" && g.present[a.name] {
		return ""
	}
	if !g.comes(a.joining) {
		return "; no answer to " + a.name
	}
	resp := (<-a.joining).(*kmsg.JoinGroupResponse)
	switch a.joining = nil; {
	case resp.ErrorCode == 0:
		a.id = resp.MemberID
		a.enter(resp.Generation)
	case resp.ErrorCode == kerr.MemberIDRequired.Code && g.classic:
		a.id = resp.MemberID
	case resp.ErrorCode == kerr.MemberIDRequired.Code:
		a.id = a.name
	case resp.ErrorCode == kerr.UnknownMemberID.Code, resp.ErrorCode == kerr.FencedInstanceID.Code:
		a.id = ""
	}
	return fmt.Sprintf("; %s joined: %s %d", a.name, nameOf(resp.ErrorCode), resp.Generation)
}

// sync is that of all where the leader's is due.
func (g *troupe) sync(a *actor) (text string) {
	if g.state != "CompletingRebalance" {
		req := &kmsg.SyncGroupRequest{Group: g.name, ProtocolType: new("consumer"), Protocol: new("range")}
		req.MemberID, req.InstanceID, req.Generation, text = g.claim(a)
		return "sync " + text + a.synced(ask[kmsg.Response](g.stage, 5, req))
	}
	var all []kmsg.SyncGroupRequestGroupAssignment
	for i, o := range g.actors {
		own := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: g.name, Partitions: []int32{int32(i)}}}}
		all = append(all, kmsg.SyncGroupRequestGroupAssignment{MemberID: o.id, MemberAssignment: own.AppendTo(nil)})
	}
	var answers []<-chan kmsg.Response
	for _, o := range g.actors {
		answers = append(answers, g.send(o, 4, &kmsg.SyncGroupRequest{Group: g.name, MemberID: o.id, Generation: o.epoch, GroupAssignment: all}))
	}
	for i, o := range g.actors {
		if g.comes(answers[i]) {
			text += o.synced(<-answers[i])
		}
	}
	return "and all sync" + text
}

func (a *actor) synced(answer kmsg.Response) string {
	resp := answer.(*kmsg.SyncGroupResponse)
	if resp.ErrorCode == 0 {
		a.owned = assigned(resp.MemberAssignment)
	}
	return fmt.Sprintf(": %s %v", nameOf(resp.ErrorCode), a.owned)
}

func (g *troupe) heartbeat(a *actor) string {
	id, instance, epoch, text := g.claim(a)
	return "heartbeat " + text + ": " + nameOf(ask[*kmsg.HeartbeatResponse](g.stage, 4, &kmsg.HeartbeatRequest{Group: g.name, MemberID: id, InstanceID: instance, Generation: epoch}).ErrorCode)
}

func (g *troupe) leave(a *actor) string {
	id, instance, _, text := g.claim(a)
	resp := ask[*kmsg.LeaveGroupResponse](g.stage, 5, &kmsg.LeaveGroupRequest{Group: g.name, Members: []kmsg.LeaveGroupRequestMember{{MemberID: id, InstanceID: instance}}})
	text += ": " + nameOf(resp.ErrorCode)
	for _, m := range resp.Members {
		text += " " + nameOf(m.ErrorCode)
		g.onPurpose = m.ErrorCode == 0 && id == a.id && !g.present[a.name] // Kafka rebalances for one that had only an id
	}
	return "leave " + text
}

func (g *troupe) commit(a *actor) string {
	id, instance, epoch, text := g.claim(a)
	v, p := mostly[int16](g.stage, 9, 8), g.Int32N(partitions)
	return fmt.Sprintf("commit v%d %d %s: %s", v, p, text, nameOf(ask[*kmsg.OffsetCommitResponse](g.stage, v, &kmsg.OffsetCommitRequest{
		Group: g.name, MemberID: id, InstanceID: instance, Generation: epoch,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: g.name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: p, Offset: 1 + g.Int64N(99)}}}},
	}).Topics[0].Partitions[0].ErrorCode))
}

func (g *troupe) fetchAs(a *actor) string {
	id, _, epoch, text := g.claim(a)
	return "fetch " + text + ": " + nameOf(g.fetch(&id, epoch).ErrorCode)
}

func (g *troupe) delete(*actor) string {
	return "delete: " + nameOf(ask[*kmsg.DeleteGroupsResponse](g.stage, 2, &kmsg.DeleteGroupsRequest{Groups: []string{g.name}}).Groups[0].ErrorCode)
}

func (g *troupe) deleteOffset(*actor) string {
	g.onPurpose = g.state == "PreparingRebalance" // Kafka goes by the members of the generation before
	resp := ask[*kmsg.OffsetDeleteResponse](g.stage, 0, &kmsg.OffsetDeleteRequest{Group: g.name, Topics: []kmsg.OffsetDeleteRequestTopic{
		{Topic: g.name, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: g.Int32N(partitions)}}},
	}})
	if resp.ErrorCode != 0 {
		return "delete offset: " + nameOf(resp.ErrorCode)
	}
	return "delete offset: partition " + nameOf(resp.Topics[0].Partitions[0].ErrorCode)
}
