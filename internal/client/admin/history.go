package admin

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

var errNoHistory = errors.New("the broker keeps no history, because it runs Apache Kafka or an earlier release of gregor")

// History has the changes that users have made in a cluster.
type History struct {
	Since    time.Time     `json:"since,omitzero"` // of the oldest change that the cluster keeps; zero if it has none
	Changes  []audit.Event `json:"changes"`        // oldest first
	Earlier  int           `json:"earlier"`        // the changes that KeepLast has dropped
	Warnings []string      `json:"warnings"`       // why the list may be incomplete
}

// History returns the changes that concern a topic, a group and a user, or that the user has made. Each may be empty. It
// needs the permission Describe on the cluster, and leaves out what the caller may not describe.
func (c *Client) History(ctx context.Context, topic, group, user string) (*History, error) {
	filter := audit.Filter{Topic: topic, Group: group}
	if user != "" {
		filter.User = principalOf(user)
	}
	to, _, err := c.responsiveBroker(ctx)
	if err != nil {
		return nil, err
	}
	var found audit.History
	req := taggedRequest{tag: extension.HistoryTag, body: filter, subject: "the history", unsupported: errNoHistory}
	if err := req.send(ctx, to, &found); err != nil {
		return nil, err
	}
	h := &History{Since: found.Since, Changes: found.Events, Warnings: []string{}}
	warn := func(applies bool, format string, args ...any) {
		if applies {
			h.Warnings = append(h.Warnings, fmt.Sprintf(format, args...))
		}
	}
	warn(found.Stale, "the latest changes may be missing, because the broker does not reach the active controller")
	warn(found.Denied, "changes of what you may not describe are left out")
	warn(found.Omitted > 0, "the history lacks %s of very large requests; see the nodes' logs", human.Count(found.Omitted, "change"))
	warn(found.Unreadable > 0, "the broker cannot read the changes of %s", human.Count(found.Unreadable, "request"))
	return h, nil
}

// KeepLast drops all but the latest changes.
func (h *History) KeepLast(n int) {
	dropped := max(len(h.Changes)-n, 0)
	h.Changes = h.Changes[dropped:]
	h.Earlier += dropped
}
