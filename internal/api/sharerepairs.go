package api

import (
	"encoding/json"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// addShareRepairs serves extension.ShareRepairsTag.
func (s *Server) addShareRepairs(r *Request, req *kmsg.DescribeClusterRequest, resp *kmsg.DescribeClusterResponse) error {
	id, wanted := extension.Find(&req.UnknownTags, extension.ShareRepairsTag)
	if !wanted || s.Shares == nil {
		return nil
	}
	list := slices.DeleteFunc(s.Shares.Repairs().RecentRepairs(string(id)), func(repair extension.ShareRepair) bool {
		return !s.canSeeTopic(r, repair.Topic) || !s.authorizeSilently(r, acl.Describe, acl.Group, repair.Group)
	})
	value, _ := json.Marshal(list) // its types cannot fail
	resp.UnknownTags.Set(extension.ShareRepairsTag, value)
	return r.Reserve(2 * int64(len(value)))
}
