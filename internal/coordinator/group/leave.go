package group

import (
	"cmp"
	"slices"

	"github.com/gregor-kafka/gregor/internal/coordinator"
)

// A LeavingMember identifies a member in a LeaveGroup request. A static member may be identified by its instance ID
// alone.
type LeavingMember struct {
	MemberID   string
	InstanceID *string
	Reason     string // why the client leaves (KIP-800)
}

// Leave removes members from a group, and replies with one error per member. If the group does not exist, each member
// gets ErrUnknownMemberID.
func (s *Shard) Leave(step *coordinator.Step, groupID string, leaving []LeavingMember, reply func(errs []error, err error)) {
	if g := s.groups[groupID]; g != nil {
		g.leave(s, step, g, leaving, reply)
	} else {
		reply(slices.Repeat([]error{ErrUnknownMemberID}, len(leaving)), nil)
	}
}

func (classicGroup) leave(s *Shard, step *coordinator.Step, g *group, leaving []LeavingMember, reply func([]error, error)) {
	var errs []error
	count := len(g.members)
	for _, l := range leaving {
		errs = append(errs, s.leave(g, l))
	}
	if len(g.members) < count {
		l := leaving[slices.Index(errs, nil)]
		s.memberLeft(step, g, rebalanceReason(cmp.Or(l.MemberID, orBlank(l.InstanceID)), "left", l.Reason))
	} else {
		s.completeJoinIfReady(step, g)
	}
	s.recount(g)
	reply(errs, nil)
}

func (s *Shard) leave(g *group, l LeavingMember) error {
	if _, ok := g.pendingJoinMembers[l.MemberID]; ok {
		s.removePendingJoinMember(g, l.MemberID)
		return nil
	}
	if l.MemberID == "" && l.InstanceID != nil {
		m := g.static[*l.InstanceID]
		if m == nil {
			return ErrUnknownMemberID
		}
		s.dropMember(g, m)
		return nil
	}
	m, err := g.validateMember(l.MemberID, l.InstanceID)
	if err == nil {
		s.dropMember(g, m)
	}
	return err
}
