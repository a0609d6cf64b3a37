package api

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// serveShareRepairs answers extension.ShareRepairsTag.
func (s *Server) serveShareRepairs(_ context.Context, r *Request, id []byte) ([]byte, error) {
	if s.Shares == nil {
		return nil, errNotServed
	}
	list := slices.DeleteFunc(s.Shares.Repairs().RecentRepairs(string(id)), func(repair extension.ShareRepair) bool {
		return !s.canSeeTopic(r, repair.Topic) || !s.authorizeSilently(r, acl.Describe, acl.Group, repair.Group)
	})
	return json.Marshal(list)
}
