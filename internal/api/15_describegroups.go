package api

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/rpc/errcode"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// describeGroups describes classic groups. A group that does not exist is reported as Dead; version 6 and later also
// get GROUP_ID_NOT_FOUND.
func (s *Server) describeGroups(ctx context.Context, r *Request, req *kmsg.DescribeGroupsRequest) (*kmsg.DescribeGroupsResponse, error) {
	resp := kmsg.NewPtrDescribeGroupsResponse()
	resp.Groups = slices.Grow(resp.Groups, len(req.Groups))
	for _, id := range req.Groups {
		d, err := gather(r, func() (group.Description, error) { return s.Groups.Describe(ctx, id), nil },
			func(d group.Description) int { return len(d.Members) })
		if err != nil {
			return nil, err
		}
		a := kmsg.DescribeGroupsResponseGroup{
			Group: id, State: d.State, ProtocolType: d.ProtocolType, Protocol: d.Protocol,
			AuthorizedOperations: s.authorizedOperations(r, req.IncludeAuthorizedOperations, acl.Group, id),
		}
		if d.Err != nil && (r.Version >= 6 || !errors.Is(d.Err, group.ErrGroupIDNotFound)) {
			a.ErrorCode, a.ErrorMessage, a.AuthorizedOperations = errcode.OfGroup(d.Err), errcode.Message(d.Err), operationsUnknown
		}
		a.Members = mapList(d.Members, describeMember)
		resp.Groups = append(resp.Groups, a)
	}
	return resp, nil
}

func describeMember(m group.MemberDescription) kmsg.DescribeGroupsResponseGroupMember {
	return kmsg.DescribeGroupsResponseGroupMember{
		MemberID: m.ID, InstanceID: m.InstanceID, ClientID: m.ClientID, ClientHost: m.ClientHost,
		ProtocolMetadata: m.Metadata, MemberAssignment: m.Assignment,
	}
}
