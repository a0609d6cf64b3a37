package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// serveHolds answers extension.HoldsTag.
func (s *Server) serveHolds(ctx context.Context, r *Request, request hold.Request) (none hold.Response, _ error) {
	authorize, operation := s.authorizeSilently, acl.Describe
	if len(request.Accept) > 0 {
		authorize, operation = s.authorize, acl.Alter
	}
	switch {
	case !authorize(r, operation, acl.Cluster, acl.ClusterName):
		return none, kerr.ClusterAuthorizationFailed
	case s.Holds == nil:
		return none, errNotServed
	}
	return s.Holds(ctx, r.Caller, request), nil
}
