package web

import (
	"fmt"
	"strings"

	"github.com/gregor-kafka/gregor/internal/coordinator/group"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A GroupReport explains why a group is rebalancing and which members block the rebalance.
type GroupReport group.Explanation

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
