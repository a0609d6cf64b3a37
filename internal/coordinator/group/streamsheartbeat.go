package group

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/streams"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A StreamsRequest is a StreamsGroupHeartbeat request.
type StreamsRequest struct {
	Group     string
	Principal security.Principal
	streams.Heartbeat
	CanDescribe bool // the client can send a topology description

	// Creator checks whether the client may create the missing internal topics. It returns either a function that
	// creates them, or the reason why the client may not. The shard calls it, so it must not block.
	Creator func(missing []streams.InternalTopic) (create TopicCreator, denied string)
}

// A StreamsResponse is a StreamsGroupHeartbeat response. For a member that leaves, it is the zero value.
type StreamsResponse struct {
	Err error
	streams.Result
	Settings        streams.Settings
	NeedDescription bool
}

// StreamsHeartbeat handles StreamsGroupHeartbeat.
func (c *Coordinator) StreamsHeartbeat(ctx context.Context, r *StreamsRequest) StreamsResponse {
	if err := r.validate(); err != nil {
		return StreamsResponse{Err: err}
	}
	resp, err := callGroup(ctx, c, r.Group, heartbeatMode, func(s *Shard, step *coordinator.Step, reply func(StreamsResponse)) {
		if !s.postponeHeartbeat(step, r.Group, r.Epoch) {
			s.StreamsHeartbeat(step, r, reply)
		}
	})
	resp.Err = cmp.Or(err, resp.Err)
	return resp
}

func (r *StreamsRequest) validate() error {
	switch {
	case strings.TrimSpace(r.Group) == "":
		return fmt.Errorf("%w: the group ID must not be empty", ErrInvalidRequest)
	case tooLong(r.Texts()...):
		return fmt.Errorf("%w: %s", ErrInvalidRequest, textTooLong)
	}
	return r.Validate()
}

// StreamsHeartbeat handles a validated heartbeat with which a member joins, stays in or leaves a streams group.
func (s *Shard) StreamsHeartbeat(step *coordinator.Step, r *StreamsRequest, reply func(StreamsResponse)) {
	switch g := s.groups[r.Group]; {
	case g != nil && g.kind() == typeStreams && r.Epoch < 0:
		s.streamsLeave(step, s.beginStreamsChange(step, g), r, reply)
	case g != nil && g.kind() == typeStreams:
		s.applyStreamsHeartbeat(step, s.beginStreamsChange(step, g), r, reply)
	case r.Epoch > 0 && (g == nil || g.kind() == typeClassic && g.state == Empty):
		reply(StreamsResponse{Err: errGroupGone})
	case r.Epoch != streams.EpochJoin || g != nil && g.kind() != typeClassic:
		reply(StreamsResponse{Err: errWrongType(g, typeStreams)})
	case g == nil && !s.makeRoom(1):
		reply(StreamsResponse{Err: ErrTooManyGroups})
	case g == nil:
		s.applyStreamsHeartbeat(step, s.beginStreamsChange(step, s.groupFor(r.Group)), r, reply)
	case g.state != Empty:
		reply(StreamsResponse{Err: fmt.Errorf("%w with members; stop all of them before you switch to group.protocol=streams", errWrongType(g, typeStreams))})
	case step.RequireExclusive(): // the empty classic group becomes a streams group, and keeps its offsets
		tombstones := g.tombstones()
		change := s.beginStreamsChange(step, g)
		change.Records = tombstones
		s.applyStreamsHeartbeat(step, change, r, reply)
	}
}

func (s *Shard) applyStreamsHeartbeat(step *coordinator.Step, change *streamsChange, r *StreamsRequest, reply func(StreamsResponse)) {
	g, sg := change.g, change.sg
	change.by = statebudget.Creator{Principal: r.Principal, ClientID: r.ClientID}
	var result streams.Result
	before, err := s.streamsMember(change, r)
	if err == nil {
		result, err = change.Heartbeat(before, &r.Heartbeat)
	}
	if err == nil && change.creates && !coordinator.Fits(change.Records, s.o.Codec, s.o.MaxBatch()) {
		err = fmt.Errorf("%w: the records of the new group exceed max.message.bytes=%d of %s", streams.ErrInvalidTopology, s.o.MaxBatch(), topic.ConsumerOffsets)
	}
	if err != nil {
		s.undo(change.applied())
		reply(StreamsResponse{Err: err})
		return
	}
	s.write(step, sg, change.applied(), func(step *coordinator.Step, err error) {
		if err != nil {
			reply(StreamsResponse{Err: err})
			return
		}
		if !slices.Equal(before.Revoking, result.Member.Revoking) { // a new revocation gets a new deadline
			s.cancelTimeouts(g, r.MemberID)
		}
		s.scheduleStreamsTimeouts(step, g, result.Member, change.settings.SessionTimeout)
		if wait := sg.DelayedToMs - step.NowMs(); wait > 0 {
			s.timers.SetIfAbsent(initialDelayTimer(g), step.Now.Add(time.Duration(wait)*time.Millisecond))
		}
		s.createMissingTopics(step, change, r, &result)
		sg.lastStatus = result.Status
		needed := s.o.Streams.StoreDescriptions && r.CanDescribe && sg.requestDescription(step.Now, &result)
		reply(StreamsResponse{Result: result, Settings: change.settings, NeedDescription: needed})
	})
}

// streamsMember validates the member ID and epoch of a heartbeat, and returns its member, which may be new.
func (s *Shard) streamsMember(change *streamsChange, r *StreamsRequest) (*streams.Member, error) {
	sg := change.sg
	if r.Epoch != streams.EpochJoin {
		m, err := sg.find(r.MemberID, r.InstanceID)
		if err == nil && !m.Accepts(r.Epoch, r.Owned) {
			err = fmt.Errorf("%w (expected epoch %d, got %d)", ErrFencedMemberEpoch, m.Epoch, r.Epoch)
		}
		return m, err
	}
	switch static, m := sg.Static(r.InstanceID), sg.Member(r.MemberID); {
	case static != nil && static.Epoch == streams.EpochStaticLeave:
		return change.Replace(static, r.MemberID), nil
	case static != nil && static != m:
		return nil, ErrUnreleasedInstanceID
	case m != nil: // the member has missed a response or has been fenced
		return m, nil
	case sg.Size() >= s.o.Streams.MaxSize:
		return nil, fmt.Errorf("%w; for a streams group, the limit is group.streams.max.size=%d", ErrGroupMaxSizeReached, s.o.Streams.MaxSize)
	}
	return streams.NewMember(r.MemberID), nil
}

// find returns the member that a request names.
func (sg *streamsGroup) find(id string, instanceID *string) (*streams.Member, error) {
	m := sg.Member(id)
	if instanceID != nil {
		m = sg.Static(instanceID)
	}
	switch {
	case m == nil:
		return nil, ErrUnknownMemberID
	case m.ID != id:
		return nil, ErrFencedInstanceID
	}
	return m, nil
}

func (s *Shard) streamsLeave(step *coordinator.Step, change *streamsChange, r *StreamsRequest, reply func(StreamsResponse)) {
	m, err := change.sg.find(r.MemberID, r.InstanceID)
	if err != nil {
		reply(StreamsResponse{Err: err})
		return
	}
	if r.Shutdown {
		change.RequestShutdown(m.ID)
	}
	if r.Epoch == streams.EpochStaticLeave {
		change.LeaveStatic(m)
	} else {
		change.Fence("member "+m.ID+" left", m)
	}
	s.write(step, change.sg, change.applied(), func(_ *coordinator.Step, err error) {
		if err == nil { // the session timer of a static member that leaves temporarily keeps running
			s.timers.Cancel(timerKey{timerMemberRebalance, r.Group, m.ID})
		}
		reply(StreamsResponse{Err: err})
	})
}
