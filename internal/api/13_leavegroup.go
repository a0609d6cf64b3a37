package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
)

// leaveGroup removes members from a classic group. Versions 0 to 2 remove a single member and return its error at the
// top level.
func (s *Server) leaveGroup(ctx context.Context, r *Request, req *kmsg.LeaveGroupRequest) (*kmsg.LeaveGroupResponse, error) {
	var leavers []group.LeavingMember
	if r.Version < 3 {
		leavers = []group.LeavingMember{{MemberID: req.MemberID}}
	}
	for _, m := range req.Members {
		leavers = append(leavers, group.LeavingMember{MemberID: m.MemberID, InstanceID: m.InstanceID, Reason: textOf(m.Reason)})
	}
	errs, err := s.Groups.Leave(ctx, req.Group, leavers)
	resp := kmsg.NewPtrLeaveGroupResponse()
	resp.ErrorCode = errcode.OfGroup(err)
	if r.Version < 3 && err == nil {
		resp.ErrorCode = errcode.OfGroup(errs[0])
		return resp, nil
	}
	for i, err := range errs {
		resp.Members = append(resp.Members, kmsg.LeaveGroupResponseMember{
			MemberID: leavers[i].MemberID, InstanceID: leavers[i].InstanceID, ErrorCode: errcode.OfGroup(err),
		})
	}
	return resp, nil
}
