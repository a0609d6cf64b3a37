package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A groupScenario drives four clients of one group, two of which are static members. It avoids what is nondeterministic
// in Kafka: it never compares which member is the leader, and member IDs sort in the same order as the clients' names.
type groupScenario struct {
	*target
	actors  []*actor
	state   string          // from the last describe
	classic bool            // the group is classic, or has no members
	modern  string          // names of the members that use the consumer protocol
	present map[string]bool // names of all members

	assigning bool // the target assignment of the consumer group is outdated
}

type actor struct {
	name     string
	instance *string
	id       string
	epoch    int32
	previous int32
	owned    []int32
	joining  <-chan kmsg.Response

	offer, pendingOffer string // the topics and the protocol of its last successful join, and of its latest one
}

func groups(s *target) func() string {
	g := &groupScenario{target: s, state: "Dead", classic: true, actors: []*actor{{name: "a"}, {name: "b"}, {name: "c", instance: new("c")}, {name: "d", instance: new("d")}}}
	type move = func(*actor) string
	classic, consumer := []move{g.join, g.join, g.join, g.sync, g.sync, g.heartbeat}, slices.Repeat([]move{g.beat}, 6)
	moves := slices.Concat(pick(s, classic, consumer, slices.Concat(classic, consumer[:2])), []move{g.commit})
	return func() string {
		a := pick(s, g.actors...)
		var what strings.Builder
		what.WriteString(mostly(s, pick(s, moves...), g.leave, g.leave, g.fetchAs, g.delete, g.deleteOffset)(a))
		state := g.describeSettled()
		for _, o := range g.actors {
			what.WriteString(g.joined(o))
		}
		return fmt.Sprintf("%s %s | %s offsets=%v", a.name, what.String(), state, g.offsets())
	}
}

// describeSettled is describe after a step. If the last member has just left a group with pending members, Kafka begins a
// rebalance whose timeout is zero, and its timer thread ends that rebalance a moment after the response.
func (g *groupScenario) describeSettled() string {
	wasRebalancing := g.state == "PreparingRebalance"
	state := g.describe()
	for began := time.Now(); !wasRebalancing && g.isDeserted() && time.Since(began) < 20*g.patience; state = g.describe() {
		time.Sleep(time.Millisecond)
	}
	return state
}

// describe returns the state of the group. It identifies a static member by its instance ID, and any other member by
// the first letter of its member ID.
func (g *groupScenario) describe() string {
	var members []string
	g.present, g.modern = map[string]bool{}, ""
	record := func(id string, instance *string, more ...any) {
		name := (*cmp.Or(instance, &id))[:1]
		g.present[name], members = true, append(members, name+"("+fmt.Sprint(more...)+")")
	}
	c := call[*kmsg.DescribeGroupsResponse](g.target, 6, &kmsg.DescribeGroupsRequest{Groups: []string{g.name}}).Groups[0]
	for _, m := range c.Members {
		if c.State != "Stable" {
			m.MemberAssignment = nil // KAFKA-21648
		}
		record(m.MemberID, m.InstanceID, assigned(m.MemberAssignment))
	}
	d := call[*kmsg.ConsumerGroupDescribeResponse](g.target, 1, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{g.name}}).Groups[0]
	for _, m := range d.Members {
		g.modern += (*cmp.Or(m.InstanceID, &m.MemberID))[:m.MemberType]
		record(m.MemberID, m.InstanceID, m.MemberType, m.MemberEpoch, len(m.SubscribedTopics), described(m.Assignment), described(m.TargetAssignment))
	}
	slices.Sort(members)
	g.state, g.classic, g.assigning = c.State, len(d.Members) == 0, d.Epoch > d.AssignmentEpoch
	return fmt.Sprintf("%s/%s/%s %s/%d/%d %v", c.State, c.ProtocolType, c.Protocol, d.State, d.Epoch, d.AssignmentEpoch, members)
}

// isDeserted reports whether the group is waiting only for pending members, which have received an ID but have not
// joined.
func (g *groupScenario) isDeserted() bool {
	return g.state == "PreparingRebalance" && len(g.present) == 0
}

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

// identity returns the member ID, instance ID and epoch for a client's next request, which are sometimes wrong on
// purpose, and a description of them.
func (g *groupScenario) identity(a *actor) (id string, instance *string, epoch int32, text string) {
	id, instance = mostly(g.target, a.id, a.id, "stranger", ""), mostly(g.target, a.instance, a.instance, nil, new("c"))
	epoch = mostly(g.target, a.epoch, a.previous, a.previous, a.epoch+1, -1)
	return id, instance, epoch, fmt.Sprintf("own=%t empty=%t instance=%s epoch=%d", id == a.id, id == "", *cmp.Or(instance, new("")), epoch)
}

func (a *actor) enter(epoch int32) {
	if epoch != a.epoch {
		a.previous, a.epoch = a.epoch, epoch
	}
}

func (g *groupScenario) topics() []string {
	return mostly(g.target, []string{g.name}, []string{"none"}, []string{"none", g.name})
}

func (g *groupScenario) beat(a *actor) string {
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	var text string
	req.MemberID, req.InstanceID, req.MemberEpoch, text = g.identity(a)
	req.Group, req.MemberEpoch, req.ServerAssignor = g.name, mostly(g.target, req.MemberEpoch, 0, -1, -2), mostly(g.target, nil, nil, new("range"), new("none"))
	owned := mostly(g.target, a.owned, []int32{0, 1, 2, 3})
	if !g.present[a.name] || req.MemberEpoch == 0 {
		req.MemberID, req.InstanceID, req.MemberEpoch, owned, text = cmp.Or(a.id, a.name), a.instance, 0, nil, "joins"
		if a.instance != nil {
			req.MemberID = fmt.Sprint(a.name, g.IntN(3))
		}
	}
	sends := pick(g.target, "nothing", "owned", "owned", "all")
	if sends == "all" || req.MemberEpoch == 0 {
		req.RebalanceTimeoutMillis, req.SubscribedTopicNames = 600_000, g.topics()
	}
	if sends != "nothing" {
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{TopicID: g.topicID, Partitions: owned}}[:min(1, len(owned))]
	}
	resp := call[*kmsg.ConsumerGroupHeartbeatResponse](g.target, 1, req)
	repeatsJoin := resp.ErrorCode == kerr.UnreleasedInstanceID.Code && req.MemberID == a.id // gregor lets a static member do that
	upgrades := resp.ErrorCode == 0 && g.classic && len(g.present) > 0                      // gregor keeps what members report, and always rebalances
	g.intentional = repeatsJoin || upgrades
	if resp.ErrorCode == kerr.GroupIDNotFound.Code && req.MemberEpoch > 0 {
		resp.ErrorCode = kerr.UnknownMemberID.Code // gregor lets the client join again
	}
	a.handleHeartbeat(resp)
	return fmt.Sprintf("beat %s as=%d sends=%s%v topics=%d: %s %d %t %v", text, req.MemberEpoch, sends, owned, len(req.SubscribedTopicNames),
		nameOf(resp.ErrorCode), resp.MemberEpoch, resp.Assignment != nil, a.owned)
}

func (a *actor) handleHeartbeat(resp *kmsg.ConsumerGroupHeartbeatResponse) {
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

// send sends a request that may block, on its own connection.
func (g *groupScenario) send(a *actor, version int16, req kmsg.Request) <-chan kmsg.Response {
	response := make(chan kmsg.Response, 1)
	go func() {
		c := g.connect(a.name)
		defer c.Close()
		if resp, err := c.Request(g.ctx, req, version); err == nil {
			response <- resp
		}
	}()
	return response
}

func (g *groupScenario) join(a *actor) string {
	if a.joining != nil {
		return "waits"
	}
	id := a.id
	if a.instance != nil {
		id = mostly(g.target, a.id, "")
	}
	sub := kmsg.ConsumerMemberMetadata{Version: 1, Topics: g.topics(), UserData: fmt.Append(nil, g.Uint64())}
	sub.OwnedPartitions = []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: g.name, Partitions: a.owned}}[:g.IntN(2)]
	req := &kmsg.JoinGroupRequest{
		Group: g.name, MemberID: id, InstanceID: a.instance, SessionTimeoutMillis: mostly[int32](g.target, 600_000, 600_000, 1), RebalanceTimeoutMillis: 600_000,
		ProtocolType: mostly(g.target, "consumer", "consumer", "consumer", "other", ""),
		Protocols:    []kmsg.JoinGroupRequestProtocol{{Name: mostly(g.target, "range", "range", "other"), Metadata: sub.AppendTo(nil)}},
	}
	creates := g.state == "Dead" && g.classic
	downgrades := a.instance != nil && g.modern == a.name
	offer := fmt.Sprint(sub.Topics, req.Protocols[0].Name)
	restartsChanged := a.instance != nil && id == "" && g.classic && g.present[a.name] && offer != a.offer
	g.intentional = creates && (req.ProtocolType == "" || id != "") || downgrades || restartsChanged || g.isDeserted()
	a.pendingOffer = offer
	a.joining = g.send(a, 9, req)
	for began := time.Now(); (len(a.joining) == 0 || creates) && time.Since(began) < g.patience; { // Kafka responds before the group exists
		time.Sleep(time.Millisecond)
	}
	return fmt.Sprintf("join empty=%t %s/%s topics=%d owned=%d", id == "", req.ProtocolType, req.Protocols[0].Name, len(sub.Topics), len(sub.OwnedPartitions))
}

// arrives waits for a response that is due, and reports whether it arrived.
func (g *groupScenario) arrives(response <-chan kmsg.Response) bool {
	for began := time.Now(); len(response) == 0 && time.Since(began) < 20*g.patience; {
		time.Sleep(time.Millisecond)
	}
	return len(response) > 0
}

// joined processes the response to a client's JoinGroup, unless the join may legitimately still be pending.
func (g *groupScenario) joined(a *actor) string {
	if a.joining == nil || len(a.joining) == 0 && g.state == "PreparingRebalance" && g.present[a.name] {
		return ""
	}
	if !g.arrives(a.joining) {
		return "; no response to " + a.name
	}
	resp := (<-a.joining).(*kmsg.JoinGroupResponse)
	a.joining = nil
	if resp.ErrorCode == kerr.CoordinatorLoadInProgress.Code && !g.classic {
		resp.ErrorCode = kerr.InconsistentGroupProtocol.Code // gregor returns it once the converted members have rejoined
	}
	switch {
	case resp.ErrorCode == 0:
		a.id, a.offer = resp.MemberID, a.pendingOffer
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

// sync sends a SyncGroup. If the group is waiting for the leader's assignment, every client sends one.
func (g *groupScenario) sync(a *actor) (text string) {
	if g.state != "CompletingRebalance" {
		req := &kmsg.SyncGroupRequest{Group: g.name, ProtocolType: new("consumer"), Protocol: new("range")}
		req.MemberID, req.InstanceID, req.Generation, text = g.identity(a)
		resp := call[*kmsg.SyncGroupResponse](g.target, 5, req)
		g.intentional = resp.ErrorCode == kerr.InconsistentGroupProtocol.Code && g.state != "Stable" // gregor asks the member to rejoin
		return "sync " + text + a.synced(resp)
	}
	members := slices.DeleteFunc(slices.Clone(g.actors), func(o *actor) bool { return !g.present[o.name] })
	var all []kmsg.SyncGroupRequestGroupAssignment
	for i, o := range members {
		own := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: g.name}}}
		for p := i; p < partitions; p += len(members) {
			own.Topics[0].Partitions = append(own.Topics[0].Partitions, int32(p))
		}
		all = append(all, kmsg.SyncGroupRequestGroupAssignment{MemberID: o.id, MemberAssignment: own.AppendTo(nil)})
	}
	var responses []<-chan kmsg.Response
	for _, o := range g.actors {
		responses = append(responses, g.send(o, 4, &kmsg.SyncGroupRequest{Group: g.name, MemberID: o.id, Generation: o.epoch, GroupAssignment: all}))
	}
	for i, o := range g.actors {
		if g.arrives(responses[i]) {
			text += o.synced(<-responses[i])
		}
	}
	return "and all sync" + text
}

func (a *actor) synced(response kmsg.Response) string {
	resp := response.(*kmsg.SyncGroupResponse)
	if resp.ErrorCode == 0 {
		a.owned = assigned(resp.MemberAssignment)
	}
	return fmt.Sprintf(": %s %v", nameOf(resp.ErrorCode), a.owned)
}

func (g *groupScenario) heartbeat(a *actor) string {
	id, instance, epoch, text := g.identity(a)
	g.intentional = g.assigning // KAFKA-21431
	return "heartbeat " + text + ": " + nameOf(call[*kmsg.HeartbeatResponse](g.target, 4, &kmsg.HeartbeatRequest{Group: g.name, MemberID: id, InstanceID: instance, Generation: epoch}).ErrorCode)
}

func (g *groupScenario) leave(a *actor) string {
	id, instance, _, text := g.identity(a)
	resp := call[*kmsg.LeaveGroupResponse](g.target, 5, &kmsg.LeaveGroupRequest{Group: g.name, Members: []kmsg.LeaveGroupRequestMember{{MemberID: id, InstanceID: instance}}})
	text += ": " + nameOf(resp.ErrorCode)
	for _, m := range resp.Members {
		text += " " + nameOf(m.ErrorCode)
		g.intentional = m.ErrorCode == 0 && id == a.id && !g.present[a.name] // Kafka rebalances when a pending member leaves
	}
	return "leave " + text
}

func (g *groupScenario) commit(a *actor) string {
	id, instance, epoch, text := g.identity(a)
	v, p := mostly[int16](g.target, 9, 8), g.Int32N(partitions)
	return fmt.Sprintf("commit v%d %d %s: %s", v, p, text, nameOf(call[*kmsg.OffsetCommitResponse](g.target, v, &kmsg.OffsetCommitRequest{
		Group: g.name, MemberID: id, InstanceID: instance, Generation: epoch,
		Topics: []kmsg.OffsetCommitRequestTopic{{Topic: g.name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: p, Offset: 1 + g.Int64N(99)}}}},
	}).Topics[0].Partitions[0].ErrorCode))
}

func (g *groupScenario) fetchAs(a *actor) string {
	id, _, epoch, text := g.identity(a)
	return "fetch " + text + ": " + nameOf(g.fetch(&id, epoch).ErrorCode)
}

func (g *groupScenario) delete(*actor) string {
	return "delete: " + nameOf(call[*kmsg.DeleteGroupsResponse](g.target, 2, &kmsg.DeleteGroupsRequest{Groups: []string{g.name}}).Groups[0].ErrorCode)
}

func (g *groupScenario) deleteOffset(*actor) string {
	g.intentional = g.state == "PreparingRebalance" // Kafka uses the members of the previous generation
	resp := call[*kmsg.OffsetDeleteResponse](g.target, 0, &kmsg.OffsetDeleteRequest{Group: g.name, Topics: []kmsg.OffsetDeleteRequestTopic{
		{Topic: g.name, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{Partition: g.Int32N(partitions)}}},
	}})
	if resp.ErrorCode != 0 {
		return "delete offset: " + nameOf(resp.ErrorCode)
	}
	return "delete offset: partition " + nameOf(resp.Topics[0].Partitions[0].ErrorCode)
}
