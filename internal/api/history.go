package api

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metrics"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// addHistory adds extension.HistoryTag to the response if the request has it. It needs the Describe permission on the cluster.
func (s *Server) addHistory(r *Request, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) {
	req.UnknownTags.Each(func(tag uint32, _ []byte) {
		switch {
		case tag != extension.HistoryTag || s.History == nil:
		case !s.authorizeSilently(r, acl.Describe, acl.Cluster, acl.ClusterName):
			resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
		default:
			report, _ := json.Marshal(s.History()) // its types cannot fail
			resp.UnknownTags.Set(extension.HistoryTag, report)
		}
	})
}

// ProduceTimes returns the histogram of the time from the last byte of a Produce request to its response.
func (s *Server) ProduceTimes() *metrics.Histogram { return s.apis[kmsg.Produce].stats.times.total() }
