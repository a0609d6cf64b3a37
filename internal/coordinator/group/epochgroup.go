package group

import (
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// An epochGroup holds what consumer, share and streams groups have in common. Unlike the rest of a shard's state, these
// groups are ahead of the log while their records are being written (docs/decisions/0024). Responses and timers wait
// for the commit.
//
// Its methods are defaults: the group stores offsets, and rejects the classic protocol.
type epochGroup struct {
	inFlight int // number of uncommitted writes
}

func (e *epochGroup) base() *epochGroup { return e }

func (*epochGroup) checkDelete() error { return nil }

func (*epochGroup) storesOffsets() bool { return true }

func (*epochGroup) knowsSubscriptions() bool { return true }

func (*epochGroup) memberIDs() []string { return nil }

func (*epochGroup) assignedPartitions(*metadata.Image, *metadata.Topic) int32 { return 0 }

func (*epochGroup) expiryBase() (func(*offset) age, bool) { return sinceCommit, true }

func (*epochGroup) join(_ *Shard, _ *coordinator.Step, _ *group, _ *JoinRequest, reply func(*JoinResponse)) {
	reply(joinFailure("", ErrInconsistentGroupProtocol))
}

func (*epochGroup) sync(_ *Shard, _ *coordinator.Step, g *group, _ *SyncRequest, reply func(*SyncResponse)) {
	if g.size() > 0 {
		reply(&SyncResponse{Err: ErrInconsistentGroupProtocol})
		return
	}
	reply(&SyncResponse{Err: ErrUnknownMemberID})
}

func (*epochGroup) heartbeat(*Shard, *coordinator.Step, *group, string, *string, int32) error {
	return ErrUnknownMemberID
}

func (*epochGroup) leave(_ *Shard, _ *coordinator.Step, _ *group, leaving []LeavingMember, reply func([]error, error)) {
	reply(slices.Repeat([]error{ErrUnknownMemberID}, len(leaving)), nil)
}

// errWrongType returns the error for a request that needs a group of the given type. g is nil or has another type.
func errWrongType(g *group, kind string) error {
	if g == nil {
		return ErrGroupIDNotFound
	}
	return fmt.Errorf("%w as a %s group: it is a %s group", ErrGroupIDNotFound, kind, g.kind())
}

// An appliedChange is a change that one step has made to an epochMembership, and that is not written yet.
type appliedChange struct {
	g *group
	// creates is set if the step has assigned g.membership, in a new or classic group. The classic state stays in place
	// until the change is committed. If the classic group existed, the step must run exclusively, and records must
	// start with its tombstones.
	creates bool
	undoer  interface{ Undo() } // restores the state from before the change

	records []coordinator.Record
	removed []string // IDs of the removed members, whose timers are canceled on commit
	epoch   int32    // the group epoch after the change
	reason  string   // why the group epoch was bumped; "" if it was not

	by     statebudget.Creator // the client that has asked for the change, if any
	exempt bool                // the change is written even if the memory is full
}

// undo reverts a change whose records are not written.
func (s *Shard) undo(c appliedChange) {
	c.undoer.Undo()
	if c.creates {
		c.g.becomeClassic()
		s.removeIfUnused(c.g)
	}
	s.recount(c.g)
}

// write writes the records of a change to m, in one batch. It calls done once this change and all earlier ones are
// committed or undone, or at once if there is no memory for the change.
// In an early step, it undoes a change that has records, and postpones the step without calling done.
func (s *Shard) write(step *coordinator.Step, m epochMembership, c appliedChange, done writeCallback) {
	needsCommit := len(c.records) > 0 || m.base().inFlight > 0
	if step.Postpone(needsCommit) {
		s.undo(c)
		return
	}
	if err := s.admitChange(m, c); err != nil {
		s.undo(c)
		done(step, err)
		return
	}
	if len(c.records) > 0 || m.bytes() != c.g.footprint.membership {
		s.recount(c.g)
	}
	switch {
	case !needsCommit:
		done(step, nil)
	case !coordinator.Fits(c.records, s.o.Codec, s.o.MaxBatch()): // checked here, so that the failure does not roll back other writes
		s.undo(c)
		done(step, c.g.appendError(coordinator.TooLargeError(topic.ConsumerOffsets, s.o.MaxBatch())))
	default:
		s.queueWrite(step, m, c, done)
	}
}

func (s *Shard) queueWrite(step *coordinator.Step, m epochMembership, c appliedChange, done writeCallback) {
	m.base().inFlight++
	state := m.currentState()
	step.Writes = append(step.Writes, coordinator.Write{Records: c.records, Undo: func() { s.undo(c) }, Done: func(step *coordinator.Step, _ int64, err error) {
		m.base().inFlight--
		if err == nil {
			s.changeCommitted(step, m, c, state)
		}
		done(step, c.g.appendError(err))
	}})
}

// changeCommitted updates the timers and the rebalance history after a change is committed. state is that of the group
// right after the change.
func (s *Shard) changeCommitted(step *coordinator.Step, m epochMembership, c appliedChange, state State) {
	if c.creates {
		s.endClassic(c.g)
		m.activate(s, step, c.g)
	}
	for _, id := range c.removed {
		s.cancelTimeouts(c.g, id)
	}
	if len(c.records) > 0 {
		s.scheduleLapse(step, c.g)
	}
	if c.reason != "" {
		s.recordRebalanceStart(step, c.g, c.epoch, c.reason)
	}
	if state == Stable || state == Empty {
		s.recordRebalanceEnd(step, c.g)
	}
	s.recount(c.g)
}

// restartSession restarts the session timer of a member.
func (s *Shard) restartSession(step *coordinator.Step, g *group, memberID string, timeout time.Duration) {
	s.timers.Set(timerKey{timerMemberSession, g.id, memberID}, step.Now.Add(timeout))
}

// cancelTimeouts cancels the session timer and the rebalance timer of a member.
func (s *Shard) cancelTimeouts(g *group, memberID string) {
	s.timers.Cancel(timerKey{timerMemberSession, g.id, memberID})
	s.timers.Cancel(timerKey{timerMemberRebalance, g.id, memberID})
}

// timeoutReason returns the reason for the rebalance that follows when a member's timer expires.
func timeoutReason(key timerKey) string {
	if key.kind == timerMemberRebalance {
		return "member " + key.member + " exceeded its rebalance timeout"
	}
	return "the session of member " + key.member + " expired"
}

// writeRetryBackoff is the delay before the shard retries a failed write that no client requested.
const writeRetryBackoff = time.Second

// retryOnError returns a callback that sets a timer again if the write that the timer caused has failed.
func (s *Shard) retryOnError(key timerKey) writeCallback {
	return func(step *coordinator.Step, err error) {
		if err != nil {
			s.timers.Set(key, step.Now.Add(writeRetryBackoff))
		}
	}
}
