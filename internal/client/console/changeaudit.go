package console

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// The outcomes in audit lines.
const (
	auditApplied  = "applied"
	auditDenied   = "denied"   // by the broker's ACLs
	auditFailed   = "failed"   // a part of the change may have been made
	auditStale    = "stale"    // the old values have changed since the preview
	auditExpired  = "expired"  // the session has no preview with the digest
	auditRepeated = "repeated" // the preview had been confirmed before
)

// auditBytes limits each field of an audit line, before escaping.
const auditBytes = 1000

func auditOutcome(err error) string {
	switch {
	case err == nil:
		return auditApplied
	case admin.Denied(err):
		return auditDenied
	}
	return auditFailed
}

// audit logs an attempt to change the cluster. plan is nil if the attempt ended before there was one.
func (a *changeAction) audit(r *request, plan *changePlan, outcome string, err error, more ...any) {
	fields := []any{"user", auditText(r.session.user), "client", auditText(r.http.RemoteAddr), "action", a.path}
	if plan == nil {
		fields = append(fields, "resource", auditText(a.requested(r)))
	} else {
		fields = append(fields, "resource", auditText(plan.Resource),
			"old", auditValues(plan.Changes, func(c admin.Change) *string { return c.Old }),
			"new", auditValues(plan.Changes, func(c admin.Change) *string { return c.New }))
	}
	fields = append(fields, "outcome", outcome)
	if code, ok := errors.AsType[*kerr.Error](err); ok { // the broker's message may quote a config's value
		fields = append(fields, "err", code.Message)
	} else if err != nil {
		fields = append(fields, "err", auditText(err.Error()))
	} else {
		fields = append(fields, more...)
	}
	// The handler is called directly, so that the line is also written if the log's level is above INFO.
	line := slog.NewRecord(time.Now(), slog.LevelInfo, "console audit", 0)
	line.Add(fields...)
	_ = r.console.options.Logger.Handler().Handle(r.ctx, line) // there is no other log for its error
}

// requested returns the parameters that name a resource, for a request without a plan.
func (a *changeAction) requested(r *request) string {
	var words []string
	for _, name := range []string{"name", "subject", "topic", "to-topic", "id", "principal", "resourceType", "resourceName", "user", "client-id", "ip"} {
		if value := r.param(name); value != "" {
			words = append(words, name+":"+shorten(auditBytes, value))
		}
	}
	return strings.Join(words, " ")
}

// auditValues lists one side of the changes, and counts those that do not fit.
func auditValues(changes []admin.Change, side func(admin.Change) *string) string {
	var words []string
	size := 0
	for i, c := range changes {
		word := shorten(auditBytes, c.Resource+": "+*cmp.Or(side(c), new("none")))
		if size += len(word) + 2; size > auditBytes && i > 0 {
			words = append(words, fmt.Sprintf("and %d more", len(changes)-i))
			break
		}
		words = append(words, word)
	}
	return human.Printable(strings.Join(words, "; "))
}

// auditText makes untrusted text short, and safe for any log handler.
func auditText(text string) string { return human.Printable(shorten(auditBytes, text)) }
