package api

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// serveTierRebuild serves extension.TierRebuildTag, whose value is body.
func (s *Server) serveTierRebuild(ctx context.Context, r *Request, body []byte, resp *kmsg.DescribeClusterResponse) error {
	var order extension.RebuildOrder
	switch {
	case !s.authorize(r, acl.Alter, acl.Cluster, acl.ClusterName):
		resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
	case json.Unmarshal(body, &order) != nil:
		resp.ErrorCode = kerr.InvalidRequest.Code
	case s.RebuildTier != nil:
		report, err := json.Marshal(s.RebuildTier(ctx, order))
		resp.UnknownTags.Set(extension.TierRebuildTag, report)
		return err
	}
	return nil
}
