package replica

import (
	"errors"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
)

// An ISRChange is a leader's request to the controller for a new ISR. (Kafka's AlterPartition request.)
type ISRChange struct {
	ISR          []int32
	BrokerEpochs []int64 // of the ISR's members; NoBrokerEpoch if unknown
	Expands      bool    // false if the ISR shrinks

	// The epochs on which the change is based. The controller rejects it in any others.
	LeaderEpoch    int32
	PartitionEpoch int32
}

// Errors with which the controller rejects an ISRChange.
var (
	ErrIneligibleReplica     = errors.New("a replica is not eligible to join the ISR")
	ErrOperationNotAttempted = errors.New("the controller did not attempt the ISR change")
	ErrInvalidUpdateVersion  = errors.New("the partition epoch does not match the controller's")
	ErrInvalidRequest        = errors.New("the ISR change is invalid for the partition's state on the controller")
	ErrNewLeaderElected      = errors.New("the ISR change was committed and a new leader was elected")
)

// An ISRResponse is the controller's response to an ISRChange.
type ISRResponse struct {
	Err error // if set, the other fields are meaningless

	ISR            []int32
	LeaderEpoch    int32
	PartitionEpoch int32
}

// ExpandISR returns a state in which the follower's addition to the ISR is pending, or nil if it may not join. The
// follower must have all committed records, which after an election includes everything before the start of the
// leader's epoch. It must also have dropped the records below the leader's log start offset, unless retention is
// suspended (see keepsFront).
func (s *PartitionState) ExpandISR(id int32, v *View) *PartitionState {
	r := s.follower(id)
	switch {
	case r == nil || slices.Contains(s.ISR, id):
		return nil
	case s.Pending != nil:
		// The controller accepts only one change for a partition epoch, and MaximalISR covers only one.
		return nil
	case s.lacksCommitted(r, v):
		// Any member of the ISR may be elected, and the other replicas would then truncate these records.
		return nil
	case r.LogStart < v.LogStart && !v.Suspended:
		// If the follower were elected, it would serve deleted records again. While retention is suspended, it keeps
		// them on purpose, and leaving it out of the ISR would block acks=all producers.
		return nil
	case !s.EnoughInSync(v.MinISR) && r.LogEnd == v.HW && !r.caughtUp(v):
		// The high watermark stands still, so a follower that cannot append also has it. That follower would commit
		// nothing, and producers would time out instead of getting NOT_ENOUGH_REPLICAS.
		return nil
	case !s.eligible(r, v.Brokers):
		return nil
	}
	return s.propose(append(slices.Clone(s.ISR), id), true, v)
}

// lacksCommitted reports whether a follower lacks records that this leader or an earlier one may have committed.
func (s *PartitionState) lacksCommitted(r *ReplicaState, v *View) bool {
	// A new leader's high watermark can trail that of the previous leader, so any record from before this epoch may be
	// committed.
	return r.LogEnd < v.HW || r.LogEnd < s.leadership.epochStart.Load()
}

// ShrinkISR returns a state in which the removal of lagging followers from the ISR is pending, or nil if none lags.
func (s *PartitionState) ShrinkISR(v *View) *PartitionState {
	if s.leadership == nil {
		return nil
	}
	if s.Pending != nil {
		// A second change would replace the pending one, although the controller may still commit that.
		return nil
	}
	isr := slices.DeleteFunc(slices.Clone(s.ISR), func(id int32) bool {
		r := s.follower(id)
		inSync := id == s.Leader || r != nil && r.caughtUp(v) // the leader has no follower state
		return !inSync
	})
	if len(isr) == len(s.ISR) {
		return nil
	}
	return s.propose(isr, false, v)
}

func (s *PartitionState) propose(isr []int32, expands bool, v *View) *PartitionState {
	c := &ISRChange{
		ISR:            isr,
		Expands:        expands,
		LeaderEpoch:    s.LeaderEpoch,
		PartitionEpoch: s.PartitionEpoch,
	}
	for _, id := range isr {
		c.BrokerEpochs = append(c.BrokerEpochs, s.brokerEpochOf(id, v))
	}
	next := *s
	next.Pending = c
	return &next
}

// checkProposal returns an error if the pending change of next, which replaces s, is not safe. o has the current
// offsets of the log. The caller must hold Partition.followers. The invariants are:
//
//   - At most one change is pending.
//   - An expansion removes no member, because MaximalISR then returns only the pending ISR.
//   - No change removes the leader.
//   - A new member has all committed records, and counts for the high watermark from now on.
func (s *PartitionState) checkProposal(next *PartitionState, o *commitlog.Offsets) error {
	c := next.Pending
	if s.Pending != nil {
		return fmt.Errorf("the ISR change %+v replaces the pending change %+v", *c, *s.Pending)
	}
	for _, id := range s.ISR {
		mustStay := c.Expands || id == s.Leader
		if mustStay && !slices.Contains(c.ISR, id) {
			return fmt.Errorf("the ISR change %+v of leader %d removes broker %d", *c, s.Leader, id)
		}
	}
	for _, id := range c.ISR {
		if slices.Contains(s.ISR, id) {
			continue
		}
		r := s.follower(id)
		// A mirror's leader can restart its log at a higher offset at any time. No record is committed then.
		noneCommitted := o.HighWatermark == o.LogStart
		hasCommitted := r != nil && (r.LogEnd >= o.HighWatermark || noneCommitted)
		if !hasCommitted || !slices.Contains(next.MaximalISR(), id) {
			return fmt.Errorf("the ISR change %+v adds broker %d with the state %+v at the high watermark %d",
				*c, id, r, o.HighWatermark)
		}
	}
	return nil
}

// brokerEpochOf returns the broker epoch of an ISR member. A member that has not fetched needs none: if it restarts,
// the controller removes it from the ISR, which invalidates the change.
func (s *PartitionState) brokerEpochOf(id int32, v *View) int64 {
	if id == s.Leader {
		if b := v.Brokers.Broker(id); b != nil {
			return b.Epoch
		}
	} else if r := s.follower(id); r != nil {
		return max(r.BrokerEpoch, NoBrokerEpoch) // the controller does not know unknownBrokerEpoch
	}
	return NoBrokerEpoch
}

// ApplyISRResponse returns the state after the controller's response to c, and whether to send c again. It ignores the
// response if c is no longer pending.
func (s *PartitionState) ApplyISRResponse(c *ISRChange, a *ISRResponse) (next *PartitionState, again bool) {
	committed := *s
	committed.Pending = nil
	switch {
	case s.Pending != c:
		return s, false
	case a.Err == nil && (a.LeaderEpoch != s.LeaderEpoch || a.PartitionEpoch < s.PartitionEpoch):
		// The response describes another leader epoch or an older ISR. The change stays pending until newer metadata
		// replaces it.
		return s, false
	case a.Err == nil:
		committed.ISR = a.ISR
		committed.PartitionEpoch = a.PartitionEpoch
		return &committed, false
	case isOneOf(a.Err, ErrIneligibleReplica, ErrOperationNotAttempted):
		return &committed, false // the epochs were current, and the change will never be committed
	case isOneOf(a.Err, ErrFencedLeaderEpoch, ErrInvalidUpdateVersion, ErrInvalidRequest, ErrNewLeaderElected,
		ErrUnknownTopicOrPartition, ErrUnknownTopicID):
		// Newer metadata is about to arrive. The change stays pending until then, because an earlier attempt may have
		// committed it.
		return s, false
	}
	// The outcome is unknown. Dropping an addition could let the high watermark pass a member of the ISR.
	return s, true
}

func isOneOf(err error, list ...error) bool {
	return slices.ContainsFunc(list, func(e error) bool { return errors.Is(err, e) })
}
