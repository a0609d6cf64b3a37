package render

import (
	"cmp"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// Changes returns a table of old and new values.
func Changes(list []admin.Change) string {
	var text strings.Builder
	text.WriteString(table("RESOURCE,OLD,NEW", list, func(c admin.Change) []any {
		return []any{c.Resource, *cmp.Or(c.Old, new("(not set)")), *cmp.Or(c.New, new("(deleted)"))}
	}))
	for _, c := range list {
		if c.UsedBy != "" {
			text.WriteString(human.PrintableLines(c.UsedBy) + "\n")
		}
	}
	return text.String()
}

// throttles returns a line for each config that is changed while replicas move.
func throttles(list []admin.ThrottleChange) string {
	return lines(list, func(t admin.ThrottleChange) string { return "throttle: " + t.String() })
}
