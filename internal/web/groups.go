package web

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"

	"github.com/gregor-kafka/gregor/internal/coordinator"
	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/human"
)

// HandleGroups adds what `gregor explain GROUP` asks for:
//
//	GET /group?id=   GroupReport
func (s *Server) HandleGroups(c *group.Coordinator) {
	s.Handle("GET /group", JSON(func(r *http.Request) (any, error) {
		id := r.URL.Query().Get("id")
		switch e, err := c.Explain(r.Context(), id); {
		case errors.Is(err, group.ErrGroupIDNotFound), errors.Is(err, group.ErrCoordinatorNotAvailable):
			return nil, Refuse(http.StatusNotFound, "there is no group %q", id)
		case errors.Is(err, coordinator.ErrNotCoordinator):
			return nil, Refuse(http.StatusNotFound, "a group %q is another broker's; gregor groups list names it", id)
		default:
			return e, err
		}
	}))
}

// A GroupReport says why a group rebalances, and who holds it up.
type GroupReport group.Explanation

// ExplainGroup asks the group's coordinator.
func (c *Client) ExplainGroup(ctx context.Context, id string) (*GroupReport, error) {
	r := new(GroupReport)
	return r, c.Get(ctx, "/group?id="+url.QueryEscape(id), r)
}

// WriteText writes the report for people.
func (r *GroupReport) WriteText(w io.Writer) error {
	var b strings.Builder
	line := func(format string, args ...any) { b.WriteString(human.Printable(fmt.Sprintf(format, args...)) + "\n") }
	line("group %s: %s, %s, %d members", r.Group, r.Type, r.State, r.Members)
	if r.Waits != "" {
		line("  waits for %s", r.Waits)
	}
	for _, h := range r.Holdups {
		line("  held up by %s (client %q at %s): it %s", h.Member, h.ClientID, strings.TrimPrefix(h.ClientHost, "/"), h.Why)
		if !h.Until.IsZero() {
			line("    if it stays silent the group goes on in %s", human.Duration(h.Until.Sub(r.Now)))
		}
	}
	if len(r.Rebalances) == 0 {
		line("  no rebalance under this coordinator")
	}
	for _, e := range r.Rebalances {
		took := "under way"
		if !e.Ended.IsZero() {
			took = "took " + human.Duration(e.Ended.Sub(e.Began))
		}
		line("  rebalance %d, %s, %s: %s", e.Epoch, human.Ago(r.Now.Sub(e.Began)), took, e.Reason)
	}
	_, err := io.WriteString(w, b.String())
	return err
}
