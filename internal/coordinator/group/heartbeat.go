package group

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// A HeartbeatRequest is a ConsumerGroupHeartbeat request. A nil field is unchanged since the previous heartbeat, except
// in a join. The shard retains the request's strings.
type HeartbeatRequest struct {
	Group            string
	MemberID         string // if empty, the coordinator generates one (version 0)
	Epoch            int32
	InstanceID, Rack *string
	ClientID         string
	ClientHost       string
	Principal        security.Principal
	RebalanceTimeout *time.Duration
	Topics           []string
	Pattern          *string
	Assignor         *string
	Owned            consumer.Assignment
	// Hidden, if not nil, reports which topics must be excluded from the matches of regular expressions. It is called
	// later, on another goroutine.
	Hidden func(topic string) bool

	badPattern error // reported only if the group and the member are valid
}

// A HeartbeatResponse is a ConsumerGroupHeartbeat response.
type HeartbeatResponse struct {
	Err        error
	MemberID   string
	Epoch      int32
	Interval   time.Duration
	Assignment *consumer.Assignment // nil if unchanged
}

// ConsumerHeartbeat handles ConsumerGroupHeartbeat.
func (c *Coordinator) ConsumerHeartbeat(ctx context.Context, r *HeartbeatRequest) HeartbeatResponse {
	if why := r.invalidReason(); why != "" {
		return HeartbeatResponse{Err: fmt.Errorf("%w: %s", ErrInvalidRequest, why)}
	}
	if offered := c.o.Config.Assignors; r.Assignor != nil && !slices.Contains(offered, *r.Assignor) {
		return HeartbeatResponse{Err: fmt.Errorf("%w: %.100q; supported assignors: %s", ErrUnsupportedAssignor, *r.Assignor, strings.Join(offered, ", "))}
	}
	if r.Pattern != nil {
		r.badPattern = consumer.CheckPattern(*r.Pattern)
	}
	resp, err := callGroup(ctx, c, r.Group, heartbeatMode, func(s *Shard, step *coordinator.Step, reply func(HeartbeatResponse)) {
		if !s.postponeHeartbeat(step, r.Group, r.Epoch) {
			s.ConsumerHeartbeat(step, r, reply)
		}
	})
	resp.Err = cmp.Or(err, resp.Err)
	return resp
}

// invalidReason runs the checks that do not depend on the group. It returns why the request is invalid, or "" if it is
// valid.
func (r *HeartbeatRequest) invalidReason() string {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	switch joins := r.Epoch == consumer.EpochJoin; {
	case blank(&r.MemberID) && (r.Epoch > 0 || r.Epoch == consumer.EpochLeave):
		return "the member ID must not be empty"
	case blank(&r.Group), blank(r.InstanceID), blank(r.Rack):
		return "the group ID, instance ID and rack ID must not be empty"
	case tooLong(r.MemberID, orBlank(r.InstanceID), orBlank(r.Rack), orBlank(r.Pattern)), tooLong(r.Topics...):
		return textTooLong
	case joins && (r.RebalanceTimeout == nil || r.Topics == nil && r.Pattern == nil):
		return "a joining member must set a rebalance timeout, and either topic names or a regular expression"
	case joins && (r.Owned == nil || len(r.Owned) > 0):
		return "a joining member must report an empty list of owned partitions"
	case r.Epoch == consumer.EpochStaticLeave && r.InstanceID == nil:
		return "member epoch -2 (temporary leave) requires an instance ID"
	case r.Epoch < consumer.EpochStaticLeave:
		return "the member epoch must be -2 or greater"
	}
	return ""
}

// isFull reports whether the request sets all fields. A client sends a full request when it joins and after an error or
// timeout.
func (r *HeartbeatRequest) isFull() bool {
	return r.RebalanceTimeout != nil && (r.Topics != nil || r.Pattern != nil) && r.Owned != nil
}

// applyTo returns the member metadata m, updated with the fields that the request sets. A join states the whole member,
// so it inherits nothing from the process that it replaces.
func (r *HeartbeatRequest) applyTo(m consumer.Metadata) consumer.Metadata {
	if r.Epoch == consumer.EpochJoin {
		m = consumer.Metadata{InstanceID: m.InstanceID}
	}
	m.ClientID, m.ClientHost, m.Classic = r.ClientID, r.ClientHost, nil
	m.InstanceID, m.Rack, m.Assignor = cmp.Or(r.InstanceID, m.InstanceID), cmp.Or(r.Rack, m.Rack), cmp.Or(r.Assignor, m.Assignor)
	m.RebalanceTimeout, m.Pattern = *cmp.Or(r.RebalanceTimeout, &m.RebalanceTimeout), *cmp.Or(r.Pattern, &m.Pattern)
	if r.Topics != nil {
		m.Topics = consumer.TopicSet(r.Topics)
	}
	return m
}

// ConsumerHeartbeat handles a heartbeat with which a member joins, stays in or leaves a consumer group.
func (s *Shard) ConsumerHeartbeat(step *coordinator.Step, r *HeartbeatRequest, reply func(HeartbeatResponse)) {
	switch g := s.groups[r.Group]; {
	case g.consumer() != nil && r.Epoch < 0:
		s.consumerLeave(step, g, r, reply)
	case g.consumer() != nil:
		s.applyHeartbeat(step, s.beginChange(step, g), r, reply)
	case r.Epoch > 0 && (g == nil || g.kind() == typeClassic):
		reply(HeartbeatResponse{Err: errGroupGone})
	case r.Epoch != consumer.EpochJoin || g != nil && g.kind() != typeClassic:
		reply(HeartbeatResponse{Err: errWrongType(g, typeConsumer)})
	case g == nil && !s.makeRoom(1):
		reply(HeartbeatResponse{Err: ErrTooManyGroups})
	case g == nil:
		s.applyHeartbeat(step, s.beginChange(step, s.groupFor(r.Group)), r, reply)
	case step.RequireExclusive():
		change, err := s.upgrade(step, g, r.InstanceID)
		if err != nil {
			reply(HeartbeatResponse{Err: fmt.Errorf("%w as a consumer group, and the classic group cannot be upgraded: %w", ErrGroupIDNotFound, err)})
			return
		}
		s.applyHeartbeat(step, change, r, reply)
	}
}

func (s *Shard) applyHeartbeat(step *coordinator.Step, change *pendingChange, r *HeartbeatRequest, reply func(HeartbeatResponse)) {
	change.by = statebudget.Creator{Principal: r.Principal, ClientID: r.ClientID}
	before, err := s.heartbeatMember(change, r)
	if err == nil && r.badPattern != nil {
		err = fmt.Errorf("%w: %.200v", ErrInvalidRegularExpression, r.badPattern)
	}
	if err != nil {
		s.undo(change.applied())
		reply(HeartbeatResponse{Err: err})
		return
	}
	m := change.Heartbeat(before, r.applyTo(*before.Metadata), r.Owned)
	s.writeChange(step, change, func(step *coordinator.Step, err error) {
		if err != nil {
			reply(HeartbeatResponse{Err: err})
			return
		}
		resp, changed := HeartbeatResponse{MemberID: m.ID, Epoch: m.Epoch, Interval: change.settings.HeartbeatInterval}, !m.Assigned.SamePartitions(before.Assigned)
		if changed || r.isFull() {
			resp.Assignment = &m.Assigned
		}
		if changed { // a new revocation gets a new deadline
			s.cancelTimeouts(change.g, m.ID)
		}
		s.scheduleTimeouts(step, change.g, m, change.settings.SessionTimeout)
		s.maybeResolve(step, change.g, r.Hidden)
		reply(resp)
	})
}

// heartbeatMember validates the member ID and epoch of a heartbeat, and returns its member, which may be new.
func (s *Shard) heartbeatMember(change *pendingChange, r *HeartbeatRequest) (*consumer.Member, error) {
	c := change.g.consumer()
	if c.isFullFor(r.MemberID, r.InstanceID, s.cfg.ConsumerMaxSize) {
		return nil, ErrGroupMaxSizeReached
	}
	if r.Epoch != consumer.EpochJoin {
		m, err := c.find(r.MemberID, r.InstanceID)
		if err == nil && !m.Accepts(r.Epoch, r.Owned) {
			err = fmt.Errorf("%w (expected epoch %d, got %d)", ErrFencedMemberEpoch, m.Epoch, r.Epoch)
		}
		return m, err
	}
	if old := c.instance(r.InstanceID); old != nil && old.Classic == nil && old.Epoch != consumer.EpochStaticLeave {
		if old.ID == r.MemberID { // the member has missed a response or has been fenced
			return old, nil
		}
		return nil, ErrUnreleasedInstanceID
	}
	if r.MemberID == "" {
		r.MemberID = s.newID()
	}
	return change.joiningMember(r.MemberID, r.InstanceID), nil
}

// joiningMember returns the member for a join: the replacement of a static member, an existing member that rejoins, or
// a new member.
func (change *pendingChange) joiningMember(id string, instanceID *string) *consumer.Member {
	if old := change.g.consumer().instance(instanceID); old != nil {
		return change.Replace(old, id)
	}
	return cmp.Or(change.g.consumer().Member(id), consumer.NewMember(id))
}

func (c *consumerGroup) instance(id *string) *consumer.Member {
	if id == nil {
		return nil
	}
	return c.Static(*id)
}

func (c *consumerGroup) isFullFor(id string, instanceID *string, maxSize int) bool {
	return c.Size() >= maxSize && c.Member(id) == nil && c.instance(instanceID) == nil
}

// find returns the member that a request names.
func (c *consumerGroup) find(id string, instanceID *string) (*consumer.Member, error) {
	m := c.Member(id)
	if instanceID != nil {
		m = c.Static(*instanceID)
	}
	switch {
	case m == nil:
		return nil, ErrUnknownMemberID
	case m.ID != id && m.Classic != nil:
		return nil, errOtherMemberID(*instanceID, id, m.ID)
	case m.ID != id:
		return nil, ErrFencedInstanceID
	}
	return m, nil
}

func (s *Shard) consumerLeave(step *coordinator.Step, g *group, r *HeartbeatRequest, reply func(HeartbeatResponse)) {
	done := func(_ *coordinator.Step, err error) {
		if err == nil { // the session timer of a static member that leaves temporarily keeps running
			s.timers.Cancel(timerKey{timerMemberRebalance, g.id, r.MemberID})
		}
		reply(HeartbeatResponse{Err: err, MemberID: r.MemberID, Epoch: r.Epoch})
	}
	switch m, err := g.consumer().find(r.MemberID, r.InstanceID); {
	case err != nil:
		done(step, err)
	case r.Epoch == consumer.EpochStaticLeave:
		change := s.beginChange(step, g)
		change.LeaveStatic(m)
		s.writeChange(step, change, done)
	default:
		s.fence(step, g, "member "+m.ID+" left", []*consumer.Member{m}, done)
	}
}
