package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (s *Server) deleteGroups(ctx context.Context, _ *Request, req *kmsg.DeleteGroupsRequest) (*kmsg.DeleteGroupsResponse, error) {
	groups := distinct(req.Groups)
	resp := kmsg.NewPtrDeleteGroupsResponse()
	for i, err := range s.Groups.Delete(ctx, groups) {
		resp.Groups = append(resp.Groups, kmsg.DeleteGroupsResponseGroup{
			Group: groups[i], ErrorCode: groupCode(err), ErrorMessage: message(err),
		})
	}
	return resp, nil
}
