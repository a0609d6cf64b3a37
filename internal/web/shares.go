package web

import (
	"net/http"

	"github.com/gregor-kafka/gregor/internal/coordinator/share"
)

// HandleShares registers the route with which `gregor explain GROUP` finds a share group's records in flight:
//
//	GET /shares?id=GROUP   returns a share.Explanation
func (s *Server) HandleShares(m *share.Manager) {
	s.Handle("GET /shares", JSON(func(r *http.Request) (any, error) { return m.Explain(r.URL.Query().Get("id")), nil }))
}
