package api

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// addGroupView adds extension.GroupViewTag to the response if the request has it. Only other brokers may request it.
func (s *Server) addGroupView(ctx context.Context, r *Request, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	req.UnknownTags.Each(func(tag uint32, id []byte) {
		switch {
		case tag != extension.GroupViewTag:
		case !s.authorizeSilently(r, acl.ClusterAction, acl.Cluster, acl.ClusterName):
			resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		default:
			view, _ := json.Marshal(rpc.ViewGroup(ctx, s.Groups, s.Shares, string(id))) // its types cannot fail
			resp.UnknownTags.Set(extension.GroupViewTag, view)
		}
	})
}
