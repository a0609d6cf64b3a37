package group

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/consumer"
	"github.com/gregor-kafka/gregor/internal/coordinator/sharegroup"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

const (
	// shareHoldMax limits how long a heartbeat waits for the initialization of share partitions. Kafka does not wait,
	// which costs a new group a whole heartbeat interval without an assignment.
	shareHoldMax = 2 * time.Second
	// shareIntervalMin is the shortest heartbeat interval for a member whose assignment is still to come.
	shareIntervalMin = 100 * time.Millisecond
)

// A ShareHeartbeatRequest is a ShareGroupHeartbeat request. A nil field is unchanged since the previous heartbeat, and
// in a join it means none. The shard retains the request's strings.
type ShareHeartbeatRequest struct {
	Group      string
	MemberID   string
	Epoch      int32
	Rack       *string
	ClientID   string
	ClientHost string
	Principal  security.Principal
	Topics     []string
}

// invalidReason runs the checks that do not depend on the group. It returns why the request is invalid, or "" if it is
// valid.
func (r *ShareHeartbeatRequest) invalidReason() string {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	switch {
	case blank(&r.MemberID), blank(&r.Group), blank(r.Rack):
		return "the member ID, group ID and rack ID must not be empty"
	case tooLong(r.MemberID, orBlank(r.Rack)), tooLong(r.Topics...):
		return textTooLong
	case r.Epoch == consumer.EpochJoin && len(r.Topics) == 0:
		return "a joining member must subscribe to at least one topic"
	case r.Epoch < consumer.EpochLeave:
		return "the member epoch must be -1 or greater"
	}
	return ""
}

// applyTo returns the member metadata m, updated with the fields that the request sets. A join states the whole member.
func (r *ShareHeartbeatRequest) applyTo(m sharegroup.Metadata) sharegroup.Metadata {
	if r.Epoch == consumer.EpochJoin {
		m = sharegroup.Metadata{}
	}
	m.Rack, m.ClientID, m.ClientHost = cmp.Or(r.Rack, m.Rack), r.ClientID, r.ClientHost
	if r.Topics != nil {
		m.Topics = consumer.TopicSet(r.Topics)
	}
	return m
}

// A shareReply is the response to a heartbeat, unless wait is set. The heartbeat must then be repeated once wait is
// closed or hold has passed.
type shareReply struct {
	HeartbeatResponse
	wait <-chan struct{}
	hold time.Duration
}

// ShareHeartbeat handles ShareGroupHeartbeat. If share partitions of the group are being initialized, it waits briefly,
// so that the response can already assign them.
func (c *Coordinator) ShareHeartbeat(ctx context.Context, r *ShareHeartbeatRequest) HeartbeatResponse {
	if why := r.invalidReason(); why != "" {
		return HeartbeatResponse{Err: fmt.Errorf("%w: %s", ErrInvalidRequest, why)}
	}
	run := func(mayWait bool) shareReply {
		resp, err := callGroup(ctx, c, r.Group, heartbeatMode, func(s *Shard, step *coordinator.Step, reply func(shareReply)) {
			if !s.postponeHeartbeat(step, r.Group, r.Epoch) {
				s.shareHeartbeat(step, r, mayWait, reply)
			}
		})
		resp.Err = cmp.Or(err, resp.Err)
		return resp
	}
	resp := run(true)
	if resp.wait == nil {
		return resp.HeartbeatResponse
	}
	timeout := time.NewTimer(resp.hold)
	defer timeout.Stop()
	select {
	case <-resp.wait:
	case <-timeout.C:
	case <-ctx.Done():
		return HeartbeatResponse{Err: coordinator.ErrClosed}
	}
	return run(false).HeartbeatResponse
}

// shareHeartbeat handles a heartbeat with which a member joins, stays in or leaves a share group.
func (s *Shard) shareHeartbeat(step *coordinator.Step, r *ShareHeartbeatRequest, mayWait bool, reply func(shareReply)) {
	joins := r.Epoch == consumer.EpochJoin
	if joins && s.groups[r.Group] == nil && !step.RequireExclusive() {
		return
	}
	g, err := s.findShareGroup(r.Group, joins)
	if r.Epoch > 0 && s.groups[r.Group] == nil {
		err = errGroupGone
	}
	if err != nil {
		reply(shareReply{Err: err})
		return
	}
	change := s.beginShareChange(g)
	change.by = statebudget.Creator{Principal: r.Principal, ClientID: r.ClientID}
	switch m := change.sg.Member(r.MemberID); {
	case m == nil && r.Epoch != consumer.EpochLeave && change.sg.Size() >= s.cfg.ShareMaxSize:
		err = fmt.Errorf("%w; the limit for share groups is group.share.max.size=%d", ErrGroupMaxSizeReached, s.cfg.ShareMaxSize)
	case m == nil && !joins:
		err = ErrUnknownMemberID
	case r.Epoch == consumer.EpochLeave:
		change.Fence("member "+m.ID+" left", m.ID)
		s.writeShareChange(step, change, func(_ *coordinator.Step, err error) {
			reply(shareReply{Err: err, MemberID: r.MemberID, Epoch: r.Epoch})
		})
		return
	case m == nil:
		s.applyShareHeartbeat(step, change, &sharegroup.Member{}, r, mayWait, reply)
		return
	case !m.Accepts(r.Epoch):
		err = fmt.Errorf("%w (expected epoch %d, got %d)", ErrFencedMemberEpoch, m.Epoch, r.Epoch)
	default:
		s.applyShareHeartbeat(step, change, m, r, mayWait, reply)
		return
	}
	s.undo(change.applied())
	reply(shareReply{Err: err})
}

// applyShareHeartbeat handles a valid heartbeat of a member whose state was before.
func (s *Shard) applyShareHeartbeat(step *coordinator.Step, change shareChange, before *sharegroup.Member, r *ShareHeartbeatRequest, mayWait bool, reply func(shareReply)) {
	sg, settings := change.sg, s.o.ShareSettings(r.Group)
	change.Subscribe(r.MemberID, r.applyTo(before.Metadata))
	initialize := s.maybeInitialize(step, change)

	var resp shareReply
	if t := sg.task; mayWait && t != nil && sg.initErr == nil && step.Now.Sub(t.began) < shareHoldMax {
		resp.wait, resp.hold = t.done, min(shareHoldMax-step.Now.Sub(t.began), settings.HeartbeatInterval)
	} else {
		delay := change.Assign(step.NowMs(), settings.AssignmentInterval)
		m := change.Reconcile(r.MemberID)
		resp.HeartbeatResponse = HeartbeatResponse{MemberID: m.ID, Epoch: m.Epoch, Interval: settings.HeartbeatInterval}
		if r.Topics != nil || r.Epoch != before.Epoch || !m.Assigned.SamePartitions(before.Assigned) {
			resp.Assignment = &m.Assigned
		}
		if len(m.Assigned) == 0 && (delay > 0 || sg.Incomplete()) { // the member returns as soon as it can get partitions
			resp.Interval = min(resp.Interval, max(shareIntervalMin, delay, sg.retryAt.Sub(step.Now), sg.task.age(step.Now)/4))
		}
	}
	s.writeShareChange(step, change, func(step *coordinator.Step, err error) {
		if initialize != nil {
			initialize(step, err)
		}
		if err != nil {
			reply(shareReply{Err: err})
			return
		}
		s.restartSession(step, change.g, r.MemberID, settings.SessionTimeout)
		s.maybeVerifyShares(step, r.Group, sg)
		reply(resp)
	})
}
