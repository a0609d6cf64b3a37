package web

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// HandleGroups registers the route that `gregor explain GROUP` uses:
//
//	GET /group?id=GROUP   returns a GroupReport
func (s *Server) HandleGroups(c *group.Coordinator) {
	s.Handle("GET /group", JSON(func(r *http.Request) (any, error) {
		id := r.URL.Query().Get("id")
		switch e, err := c.Explain(r.Context(), id); {
		case errors.Is(err, group.ErrGroupIDNotFound), errors.Is(err, group.ErrCoordinatorNotAvailable):
			return nil, statusErrorf(http.StatusNotFound, "group %q does not exist", id)
		case errors.Is(err, coordinator.ErrNotCoordinator):
			return nil, statusErrorf(http.StatusNotFound, "this broker is not the coordinator of group %q; gregor groups list shows which broker is", id)
		default:
			return e, err
		}
	}))
}

// A GroupReport explains why a group is rebalancing and which members block the rebalance.
type GroupReport group.Explanation

// ExplainGroup returns the report of a group. The broker must be the group's coordinator.
func (c *Client) ExplainGroup(ctx context.Context, id string) (*GroupReport, error) {
	r := new(GroupReport)
	return r, c.Get(ctx, "/group?id="+url.QueryEscape(id), r)
}

// Text returns the report as text.
func (r *GroupReport) Text() string {
	var b strings.Builder
	line := func(format string, args ...any) { b.WriteString(human.Printable(fmt.Sprintf(format, args...)) + "\n") }
	line("group %s: %s, %s, %d members", r.Group, r.Type, r.State, r.Members)
	if r.Waits != "" {
		line("  waiting for %s", r.Waits)
	}
	for _, h := range r.Holdups {
		line("  blocked by %s (client %q at %s): it %s", h.Member, h.ClientID, strings.TrimPrefix(h.ClientHost, "/"), h.Why)
		if !h.Until.IsZero() {
			line("    if it does not respond, the rebalance continues without it in %s", human.Duration(h.Until.Sub(r.Now)))
		}
	}
	if len(r.Rebalances) == 0 {
		line("  no rebalance since this broker became the coordinator")
	}
	for _, e := range r.Rebalances {
		took := "in progress"
		if !e.Ended.IsZero() {
			took = "took " + human.Duration(e.Ended.Sub(e.Began))
		}
		line("  rebalance %d, %s, %s: %s", e.Epoch, human.Ago(r.Now.Sub(e.Began)), took, e.Reason)
	}
	return b.String()
}
