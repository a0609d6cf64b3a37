package group

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"pgregory.net/rapid"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
)

// This file has the clients of TestConsumerModel. They follow their protocol as Java's consumer does.

const (
	modelSessionTimeout   = 45 * time.Second
	modelRebalanceTimeout = 20 * time.Second
)

// A modelInstance is a deployment of a consumer, whose process is restarted now and then.
type modelInstance struct {
	id *string // group.instance.id
	// unreleased is set while the coordinator may have a member of the consumer protocol for the instance that has not left.
	unreleased bool
	*modelClient
}

// A modelClient is one process of a consumer.
type modelClient struct {
	name      string
	protocols []string // empty if it uses the consumer protocol
	topics    []string
	pattern   string
	rack      *string
	assignor  *string

	memberID string
	epoch    int32 // or the generation
	// reading has the partitions that the client consumes. The value is false for those that it had when it missed a
	// timeout: no protocol can keep a stalled process from reading them.
	reading    map[consumer.Partition]bool
	isExpelled bool // it has missed a timeout, and has not sent a join since

	request  *int   // identifies the request whose response the client waits for
	response func() // handles a response that has arrived

	// These belong to the consumer protocol.
	target    *consumer.Assignment // received, and not applied yet
	sent      HeartbeatRequest     // the values that the coordinator has got
	sendAll   bool
	hasJoined bool

	// These belong to the classic protocol.
	mustJoin     bool
	sync         *SyncRequest         // to be sent next
	revoking     []consumer.Partition // to be given up before the next join
	joinedTopics []string
	leaderOf     []string // the topics of the group, if the client has been told that it is the leader
	snapshot     string   // their partition counts at that time
}

func (r *modelClient) isClassic() bool { return len(r.protocols) > 0 }

func (r *modelClient) isCooperative() bool {
	return slices.Equal(r.protocols, []string{cooperativeSticky})
}

func (r *modelClient) subscribes(topic string) bool {
	return slices.Contains(r.topics, topic) || r.pattern != "" && regexp.MustCompile("^"+r.pattern+"$").MatchString(topic)
}

func (r *modelClient) owned() consumer.Assignment {
	owned := consumer.Assignment{}
	for p := range r.reading {
		owned = owned.With(p.Topic, []int32{p.Index})
	}
	return owned.Sorted()
}

// expel records that the client has missed a timeout.
func (r *modelClient) expel() {
	r.isExpelled = true
	for p := range r.reading {
		r.reading[p] = false
	}
}

// disconnect loses the response to the current request.
func (r *modelClient) disconnect() {
	if r.request != nil || r.response != nil {
		r.request, r.response, r.sendAll = nil, nil, true
	}
}

// await returns the function with which the coordinator responds. The client handles the response in a later action.
func await[R any](r *modelClient, handle func(R)) func(R) {
	request := new(0)
	r.request = request
	return func(resp R) {
		if r.request == request {
			r.request, r.response = nil, func() { handle(resp) }
		}
	}
}

func isRetriable(err error) bool {
	_, isUnwritten := errors.AsType[*AppendError](err)
	return isUnwritten || errors.Is(err, coordinator.ErrLoading)
}

// act lets a client take its next step.
func (c *consumerModel) act(t *rapid.T, r *modelInstance) {
	switch {
	case r.response != nil:
		handle := r.response
		r.response = nil
		handle()
	case r.request != nil:
	case r.isClassic():
		c.actClassic(t, r)
	case r.target != nil:
		clear(r.reading)
		for _, p := range *r.target {
			r.reading[p.Partition] = !r.isExpelled
		}
		r.target = nil
		t.Logf("%s reads %s", r.name, textOf(r.owned()))
	default:
		c.sendHeartbeat(t, r)
	}
}

// sendHeartbeat sends a ConsumerGroupHeartbeat with the fields that have changed, or with all after an error.
func (c *consumerModel) sendHeartbeat(t *rapid.T, r *modelInstance) {
	req := &HeartbeatRequest{Group: "g", MemberID: r.memberID, Epoch: r.epoch, InstanceID: r.id}
	all := r.sendAll || r.epoch == consumer.EpochJoin
	if all {
		req.RebalanceTimeout, req.Rack, req.Assignor = new(modelRebalanceTimeout), r.rack, r.assignor
	}
	if all || !slices.Equal(r.topics, r.sent.Topics) {
		req.Topics = append([]string{}, r.topics...)
	}
	if all && r.pattern != "" || r.pattern != orBlank(r.sent.Pattern) || all && r.epoch > 0 && r.sent.Pattern != nil {
		req.Pattern, r.sent.Pattern = new(r.pattern), new(r.pattern)
	}
	if all || !r.owned().SamePartitions(r.sent.Owned) {
		req.Owned = r.owned()
	}
	r.sent.Topics, r.sent.Owned, r.sendAll = r.topics, r.owned(), false
	if why := req.invalidReason(); why != "" {
		t.Fatalf("the model has sent an invalid request: %s", why)
	}
	wasUnreleased := r.unreleased
	r.unreleased = true
	r.isExpelled = r.isExpelled && r.epoch != consumer.EpochJoin
	reply := await(r.modelClient, func(resp HeartbeatResponse) {
		t.Logf("%s: heartbeat: epoch %d, %v", r.name, resp.Epoch, resp.Err)
		switch {
		case resp.Err == nil:
			r.epoch, r.target = resp.Epoch, resp.Assignment
			if r.epoch <= 0 {
				t.Fatalf("%s was given epoch %d", r.name, r.epoch)
			}
		case isRetriable(resp.Err):
			r.sendAll = true
		case errors.Is(resp.Err, ErrFencedMemberEpoch), errors.Is(resp.Err, ErrUnknownMemberID):
			r.epoch = consumer.EpochJoin
			clear(r.reading)
		case resp.Err == ErrUnreleasedInstanceID && wasUnreleased && !r.hasJoined:
			// KIP-848 rejects the successor of a process that has crashed, until its session expires.
		default:
			t.Fatalf("%s got the fatal error %v", r.name, resp.Err)
		}
		r.hasJoined = r.hasJoined || resp.Err == nil
	})
	c.step(func(step *coordinator.Step) { c.shard.ConsumerHeartbeat(step, req, reply) })
}

func (c *consumerModel) actClassic(t *rapid.T, r *modelInstance) {
	switch {
	case r.revoking != nil:
		for _, p := range r.revoking {
			delete(r.reading, p)
		}
		r.revoking, r.mustJoin = nil, true
	case r.sync != nil:
		c.sendSync(t, r)
	case r.mustJoin, !slices.Equal(r.topics, r.joinedTopics), c.snapshot(r.leaderOf) != r.snapshot:
		c.sendJoin(t, r)
	default:
		reply := await(r.modelClient, func(err error) {
			if err != nil && !isRetriable(err) {
				r.failed(t, "Heartbeat", err)
			}
		})
		var err error
		c.step(func(step *coordinator.Step) { err = c.shard.Heartbeat(step, "g", r.memberID, r.id, r.epoch) })
		reply(err)
	}
}

// failed handles an error of the classic protocol.
func (r *modelClient) failed(t *rapid.T, api string, err error) {
	t.Logf("%s: %s: %v", r.name, api, err)
	r.mustJoin = true
	switch {
	case err == ErrUnknownMemberID:
		r.memberID = ""
		clear(r.reading)
	case err == ErrIllegalGeneration:
		clear(r.reading)
	case err != ErrRebalanceInProgress && !isRetriable(err):
		t.Fatalf("%s got the fatal error %v from %s", r.name, err, api)
	}
}

func (c *consumerModel) sendJoin(t *rapid.T, r *modelInstance) {
	maps.DeleteFunc(r.reading, func(p consumer.Partition, _ bool) bool { return !r.isCooperative() || !r.subscribes(nameOf(p)) })
	sub := kmsg.ConsumerMemberMetadata{Version: 3, Topics: r.topics, Generation: r.epoch, Rack: r.rack}
	for id, part := range r.owned().Topics() {
		sub.OwnedPartitions = append(sub.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition{Topic: string(id[15:]), Partitions: part.Indexes()})
	}
	req := &JoinRequest{
		Group: "g", MemberID: r.memberID, InstanceID: r.id, ClientID: r.name, NeedKnownID: true, CanSkipAssignment: true,
		SessionTimeout: modelSessionTimeout, RebalanceTimeout: modelRebalanceTimeout, ProtocolType: consumerType,
	}
	for _, name := range r.protocols {
		req.Protocols = append(req.Protocols, Protocol{Name: name, Metadata: sub.AppendTo(nil)})
	}
	r.mustJoin, r.joinedTopics = true, r.topics
	t.Logf("%s joins as %q with %v, and owns %s", r.name, r.memberID, r.topics, textOf(r.owned()))
	r.isExpelled = false
	reply := await(r.modelClient, func(resp *JoinResponse) {
		switch resp.Err {
		case ErrMemberIDRequired:
			r.memberID = resp.MemberID
		case nil:
			t.Logf("%s is %s in generation %d, led by %q", r.name, resp.MemberID, resp.Generation, resp.Leader)
			r.memberID = resp.MemberID
			r.sync = &SyncRequest{Group: "g", MemberID: resp.MemberID, InstanceID: r.id, Generation: resp.Generation, ProtocolType: new(consumerType), Protocol: &resp.Protocol}
			r.sync.Assignments, r.leaderOf = c.lead(t, resp)
			r.snapshot = c.snapshot(r.leaderOf)
		default:
			r.failed(t, "JoinGroup", resp.Err)
		}
	})
	c.step(func(step *coordinator.Step) { c.shard.Join(step, req, reply) })
}

func nameOf(p consumer.Partition) string { return string(p.Topic[15:]) }

// snapshot returns what a classic leader watches in the metadata.
func (c *consumerModel) snapshot(topics []string) (text string) {
	for _, name := range topics {
		if t := c.img.Topic(name); t != nil {
			text += fmt.Sprint(name, len(t.Partitions))
		}
	}
	return text
}

// lead computes the assignments if resp is for the leader. A partition that another member reports is left out, and is
// assigned in the next round.
func (c *consumerModel) lead(t *rapid.T, resp *JoinResponse) (assignments map[string][]byte, topics []string) {
	members := slices.SortedFunc(slices.Values(resp.Members), func(a, b JoinMember) int { return cmp.Compare(a.ID, b.ID) })
	subscribers, owners := map[string][]string{}, map[consumer.Partition][]string{}
	for _, m := range members {
		var sub kmsg.ConsumerMemberMetadata
		if err := sub.ReadFrom(m.Metadata); err != nil {
			t.Fatalf("the leader cannot decode the subscription of %s: %v", m.ID, err)
		}
		for _, name := range sub.Topics {
			subscribers[name] = append(subscribers[name], m.ID)
		}
		for _, p := range ownedBy(&sub, c.img) {
			owners[p.Partition] = append(owners[p.Partition], m.ID)
		}
	}
	topics = slices.Sorted(maps.Keys(subscribers))
	if resp.SkipAssignment {
		return nil, topics
	}
	plan := map[string]consumer.Assignment{}
	for topic := range c.img.Topics() {
		for i := 0; i < len(topic.Partitions) && subscribers[topic.Name] != nil; i++ {
			to := subscribers[topic.Name][i%len(subscribers[topic.Name])]
			if !slices.ContainsFunc(owners[consumer.Partition{Topic: topic.ID, Index: int32(i)}], func(id string) bool { return id != to }) {
				plan[to] = plan[to].With(topic.ID, []int32{int32(i)})
			}
		}
	}
	assignments = map[string][]byte{}
	for _, m := range members {
		assignments[m.ID] = encodeAssignment(plan[m.ID].Sorted(), &consumer.Classic{Protocols: []Protocol{{Metadata: m.Metadata}}}, c.img)
	}
	return assignments, topics
}

func (c *consumerModel) sendSync(t *rapid.T, r *modelInstance) {
	req := r.sync
	r.sync = nil
	var assigned consumer.Assignment
	reply := await(r.modelClient, func(resp *SyncResponse) {
		if resp.Err != nil {
			r.failed(t, "SyncGroup", resp.Err)
			return
		}
		t.Logf("%s is assigned %s", r.name, textOf(assigned))
		if slices.ContainsFunc(assigned, func(p consumer.AssignedPartition) bool { return !slices.Contains(r.joinedTopics, nameOf(p.Partition)) }) {
			return // it joins again
		}
		r.epoch, r.mustJoin = req.Generation, false
		// The classic protocol names topics, so the client keeps a partition of a topic that was created again.
		maps.DeleteFunc(r.reading, func(p consumer.Partition, _ bool) bool {
			kept := slices.ContainsFunc(assigned, func(a consumer.AssignedPartition) bool { return nameOf(a.Partition) == nameOf(p) && a.Index == p.Index })
			if !kept {
				r.revoking = append(r.revoking, p)
			}
			return kept
		})
		for _, p := range assigned {
			r.reading[p.Partition] = !r.isExpelled
		}
	})
	c.step(func(step *coordinator.Step) {
		c.shard.Sync(step, req, func(resp *SyncResponse) {
			assigned, _, _ = parseAssignment(resp.Assignment, c.img)
			reply(resp)
		})
	})
}

// leave sends the request with which a process says that it stops.
func (c *consumerModel) leave(r *modelInstance) {
	switch id := r.memberID; {
	case !r.isClassic():
		req := &HeartbeatRequest{Group: "g", MemberID: id, InstanceID: r.id, Epoch: consumer.EpochLeave}
		if r.id != nil {
			req.Epoch = consumer.EpochStaticLeave
		}
		process := r.modelClient
		c.step(func(step *coordinator.Step) {
			c.shard.ConsumerHeartbeat(step, req, func(resp HeartbeatResponse) {
				r.unreleased = r.unreleased && (resp.Err != nil || r.modelClient != process)
			})
		})
	case r.id == nil && id != "":
		c.step(func(step *coordinator.Step) {
			c.shard.Leave(step, "g", []LeavingMember{{MemberID: id}}, func([]error, error) {})
		})
	}
}
