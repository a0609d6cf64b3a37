package web

import (
	"context"
	"net/http"
	"net/url"

	"github.com/gregor-kafka/gregor/internal/share"
)

// HandleShares registers the route with which `gregor explain GROUP` finds a share group's records in flight:
//
//	GET /shares?id=GROUP   returns a share.Explanation
func (s *Server) HandleShares(m *share.Manager) {
	s.Handle("GET /shares", JSON(func(r *http.Request) (any, error) { return m.Explain(r.URL.Query().Get("id")), nil }))
}

// ExplainShares returns the records that a share group has in flight on the partitions that the broker leads.
func (c *Client) ExplainShares(ctx context.Context, group string) (*share.Explanation, error) {
	e := new(share.Explanation)
	return e, c.Get(ctx, "/shares?id="+url.QueryEscape(group), e)
}
