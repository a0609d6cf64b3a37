package replica

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A PartitionState is what a broker knows about a partition of which it has a replica: the metadata and, on the leader,
// the pending ISR change and the followers' positions. Its methods are pure: they use no lock, log or clock. It is
// immutable except for the followers' positions. Methods that modify those say so, and Partition.followers guards them.
// (Kafka classes PartitionState and Partition.)
type PartitionState struct {
	Leading bool // this broker is the leader
	Removed bool // this broker no longer has a replica; implies !Leading
	Leader  int32

	// Invariant: neither epoch decreases from one state of a Partition to the next. Next and ApplyISRResponse ignore
	// older ones.
	LeaderEpoch    int32
	PartitionEpoch int32

	// Invariant: a pending change has the LeaderEpoch and PartitionEpoch of this state. No other change is proposed
	// until it is resolved.
	ISR     []int32    // as committed by the controller
	Pending *ISRChange // sent to the controller and not yet resolved, or nil

	removal    error               // see removalError
	assigned   *metadata.Partition // its ISR and epochs may be older than those above
	leadership *leadership         // nil unless this broker is the leader and has followers
}

// checkAfter returns an error if s breaks an invariant. old is the previous state, or nil.
func (s *PartitionState) checkAfter(old *PartitionState) error {
	c := s.Pending
	epochsGoBack := old != nil && (s.LeaderEpoch < old.LeaderEpoch || s.PartitionEpoch < old.PartitionEpoch)
	pendingIsStale := c != nil && (c.LeaderEpoch != s.LeaderEpoch || c.PartitionEpoch != s.PartitionEpoch)
	leadsWithoutReplica := s.Leading && s.Removed
	tracksFollowersWithoutLeading := !s.Leading && s.leadership != nil
	switch {
	case epochsGoBack:
		return fmt.Errorf("the epochs of a partition go back from %d and %d to %d and %d",
			old.LeaderEpoch, old.PartitionEpoch, s.LeaderEpoch, s.PartitionEpoch)
	case pendingIsStale:
		return fmt.Errorf("the pending ISR change %+v is not for the epochs %d and %d",
			*c, s.LeaderEpoch, s.PartitionEpoch)
	case leadsWithoutReplica || tracksFollowersWithoutLeading:
		return fmt.Errorf("a partition has contradictory roles: %+v", *s)
	}
	return nil
}

// checkElection returns an error if a new leader starts with the position of a follower. old is the previous state, or
// nil. The invariant is that positions are kept only while this broker leads in every leader epoch. Under another
// leader, a follower may have truncated its log, so its earlier position could commit records that it lacks.
//
// The caller must hold Partition.mu for writing.
func (s *PartitionState) checkElection(old *PartitionState) error {
	ledThroughout := old != nil && old.Leading && s.LeaderEpoch-old.LeaderEpoch <= 1
	if s.leadership == nil || ledThroughout {
		return nil
	}
	for _, r := range s.leadership.followers {
		if r.LogStart >= 0 || r.LogEnd >= 0 {
			return fmt.Errorf("the new leader in epoch %d assumes that follower %d has the offsets [%d, %d)",
				s.LeaderEpoch, r.ID, r.LogStart, r.LogEnd)
		}
	}
	return nil
}

// checkMayCommit returns an error if the high watermark must not advance to hw. The invariant is that only a leader
// commits records, and only those that each member of the committed ISR and of a pending ISR has reported. If s has
// followers, the caller must hold Partition.followers.
func (s *PartitionState) checkMayCommit(hw int64) error {
	if !s.Leading {
		return fmt.Errorf("the high watermark advances to %d as if this broker led epoch %d", hw, s.LeaderEpoch)
	}
	members := s.ISR
	if s.Pending != nil {
		members = slices.Concat(members, s.Pending.ISR)
	}
	for _, id := range members {
		if r := s.follower(id); r != nil && r.LogEnd < hw {
			return fmt.Errorf("the high watermark advances to %d, but the log of in-sync follower %d ends at %d",
				hw, id, r.LogEnd)
		}
	}
	return nil
}

// checkDeletedBelow returns an error if DeleteRecords must not be acknowledged up to low. The invariant is that no
// replica that the controller may elect has reported a record below the low watermark. The caller must hold
// Partition.followers.
func (s *PartitionState) checkDeletedBelow(low int64) error {
	for _, id := range slices.Concat(s.MaximalISR(), s.assigned.ISR, s.assigned.ELR) {
		if r := s.follower(id); r != nil && r.LogStart < low {
			return fmt.Errorf("the low watermark is %d, but the log of follower %d, which may be elected, starts at %d",
				low, id, r.LogStart)
		}
	}
	return nil
}

// A View is the other input to a PartitionState's decisions: the current time, settings, log offsets and brokers.
type View struct {
	NowMs        int64
	LagTimeMaxMs int64 // replica.lag.time.max.ms
	MinISR       int   // min.insync.replicas
	LogStart     int64 // LogStart, HW and End are those of the local log
	HW           int64
	End          int64
	Brokers      Brokers
	Suspended    bool // a hold stops hold.AdoptLogStart; set only for ExpandISR of a follower with a lower start
}

// Brokers looks up broker registrations. *metadata.Image implements it.
type Brokers interface {
	Broker(id int32) *metadata.Broker // nil: unknown
}

// Replicas returns the brokers that have a replica, the preferred leader first.
func (s *PartitionState) Replicas() []int32 { return s.assigned.Replicas }

// MaximalISR returns the ISR including a pending addition, but without applying a pending removal. The high watermark
// is therefore safe whether or not the controller commits the change (KIP-497).
func (s *PartitionState) MaximalISR() []int32 {
	if s.Pending != nil && s.Pending.Expands {
		return s.Pending.ISR
	}
	return s.ISR
}

// NoEpoch, as a client's leader epoch, disables the epoch check.
const NoEpoch int32 = -1

// checkEpoch compares a client's leader epoch with the partition's.
func (s *PartitionState) checkEpoch(epoch int32) error {
	switch {
	case epoch == NoEpoch:
		return nil
	case epoch < s.LeaderEpoch:
		return ErrFencedLeaderEpoch
	case epoch > s.LeaderEpoch:
		return ErrUnknownLeaderEpoch
	}
	return nil
}

// removalError returns the error for requests that still refer to a removed replica.
func (s *PartitionState) removalError() error { return cmp.Or(s.removal, ErrUnknownTopicOrPartition) }

// CheckLeader returns an error unless this broker is the leader in the client's leader epoch. An epoch mismatch takes
// precedence, because it tells the client more.
func (s *PartitionState) CheckLeader(epoch int32) error {
	switch err := s.checkEpoch(epoch); {
	case s.Removed:
		// The epochs of a removed replica no longer follow the metadata, so a mismatch would mislead the client.
		return s.removalError()
	case err != nil:
		return err
	case !s.Leading:
		return ErrNotLeaderOrFollower
	}
	return nil
}

// CheckAppend returns an error if a record set may not be appended. allInSync means acks=all.
func (s *PartitionState) CheckAppend(epoch int32, allInSync bool, minISR int) error {
	if err := s.CheckLeader(epoch); err != nil {
		return err
	}
	// With acks=0 or acks=1, the producer has not asked for copies, so a small ISR does not reject its records.
	if allInSync && !s.EnoughInSync(minISR) {
		return ErrNotEnoughReplicas
	}
	return nil
}

// UnderReplicated reports whether the ISR is smaller than the replication factor.
func (s *PartitionState) UnderReplicated() bool {
	return topic.UnderReplicated(s.assigned.Replicas, s.assigned.AddingReplicas, s.ISR)
}

// RequiredISR returns how many in-sync replicas the leader needs to commit records.
func (s *PartitionState) RequiredISR(minISR int) int {
	adding := s.assigned.AddingReplicas
	// A controller of Kafka or of an earlier release counts the adding replicas, and keeps an ELR until the ISR has that
	// size. The ELR's members must have all committed records, so the leader then has to count in the same way.
	if len(adding) > 0 && s.mayHaveELR() {
		adding = nil
	}
	return topic.RequiredISR(minISR, s.assigned.Replicas, adding)
}

// mayHaveELR reports whether the controller may list eligible leader replicas. Its response to an ISR change can
// overtake the metadata, and does not include them.
func (s *PartitionState) mayHaveELR() bool {
	unseenChanges := s.PartitionEpoch - s.assigned.PartitionEpoch
	mayHaveShrunk := unseenChanges > 1 || len(s.ISR) < len(s.assigned.ISR)
	return len(s.assigned.ELR) > 0 || mayHaveShrunk
}

// EnoughInSync reports whether the ISR has at least RequiredISR members.
func (s *PartitionState) EnoughInSync(minISR int) bool { return len(s.ISR) >= s.RequiredISR(minISR) }

// Commits reports whether an append is committed immediately, because the leader is the only replica.
func (s *PartitionState) Commits(minISR int) bool {
	return s.Leading && s.leadership == nil && s.EnoughInSync(minISR)
}

// CheckCommitted reports whether the records below offset are on all in-sync replicas. If done is false, the outcome is
// not known yet.
func (s *PartitionState) CheckCommitted(offset int64, v *View) (done bool, err error) {
	switch {
	case !s.Leading || s.Removed:
		// A former leader cannot tell. Its high watermark may pass offset after the next leader has replaced the
		// records.
		return true, s.CheckLeader(NoEpoch)
	case v.HW < offset:
		return false, nil
	case len(s.MaximalISR()) < s.RequiredISR(v.MinISR):
		// As in Kafka, acks=all requires min.insync.replicas until the response. The ISR may have shrunk since the
		// append.
		return true, ErrNotEnoughReplicasAfterAppend
	}
	return true, nil
}

// HighWatermark returns how far the leader's high watermark may advance, and whether that is above its current value.
// The limit is the lowest log end offset in the maximal ISR. Followers that are about to join the ISR count too,
// because otherwise they might never catch up. The high watermark does not advance while the ISR is below
// min.insync.replicas (KIP-966).
func (s *PartitionState) HighWatermark(v *View) (hw int64, moves bool) {
	if !s.Leading || !s.EnoughInSync(v.MinISR) {
		return v.HW, false
	}
	hw = v.End
	if s.leadership != nil {
		hw = s.minLogEnd(v)
	}
	return hw, hw > v.HW
}

// LowWatermark returns the offset below which records are permanently deleted: the lowest log start offset of the
// replicas that are online or may be elected. It is -1 while one of those is unknown. Any other replica adopts the
// leader's log start offset before it joins the ISR.
func (s *PartitionState) LowWatermark(v *View) int64 {
	low := v.LogStart
	if s.leadership == nil {
		return low
	}
	for _, r := range s.leadership.followers {
		b := v.Brokers.Broker(r.ID)
		// A withdrawn replica may not fetch, so waiting for its log start offset would make DeleteRecords time out.
		online := b != nil && !b.Fenced && !s.withdrawn(r.ID)
		// An offline replica that may be elected would serve the deleted records again.
		if online || s.mayBeElected(r.ID) {
			low = min(low, r.LogStart)
		}
	}
	return low
}

// ReplicatedStart returns the lowest log start offset of the leader, which has start, and of the followers that may be
// elected. It is -1 while one of those is unknown.
func (s *PartitionState) ReplicatedStart(start int64) int64 {
	if s.leadership == nil {
		return start
	}
	for i := range s.leadership.followers {
		if r := &s.leadership.followers[i]; s.mayBeElected(r.ID) {
			start = min(start, r.LogStart)
		}
	}
	return start
}

// mayBeElected reports whether a follower may be in the ISR or the ELR. AlterPartition responses lack the ELR, so a
// follower that has left the ISR counts until the metadata says whether it has joined the ELR.
func (s *PartitionState) mayBeElected(id int32) bool {
	return slices.Contains(s.MaximalISR(), id) ||
		slices.Contains(s.assigned.ISR, id) ||
		slices.Contains(s.assigned.ELR, id)
}

// CheckOffsets returns ErrOffsetNotAvailable while a new leader's high watermark is below the start of its epoch. Until
// then it could report a lower latest offset than the previous leader did (KIP-207).
func (s *PartitionState) CheckOffsets(v *View) error {
	if s.leadership != nil && v.HW < s.leadership.epochStart.Load() {
		return ErrOffsetNotAvailable
	}
	return nil
}

// equal reports whether the state already matches the metadata p. A state that has its partition epoch from an
// AlterPartition response does not, because the response lacks the ELR.
func (s *PartitionState) equal(p *metadata.Partition) bool {
	sameLeader := s.Leader == p.Leader && s.LeaderEpoch == p.LeaderEpoch
	if !sameLeader || s.PartitionEpoch != p.PartitionEpoch {
		return false
	}
	if s.assigned.PartitionEpoch != p.PartitionEpoch {
		// Without the ELR of p, DeleteRecords would not wait for a follower that this leader has just moved there.
		return false
	}
	return slices.Equal(s.Replicas(), p.Replicas) && slices.Equal(s.ISR, p.ISR)
}

// hasLeaderToFollow reports whether the replica is a follower of a partition that has a leader.
func (s *PartitionState) hasLeaderToFollow() bool {
	return !s.Removed && !s.Leading && s.Leader >= 0
}
