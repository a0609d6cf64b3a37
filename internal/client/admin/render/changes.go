package render

import (
	"cmp"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// Changes returns a table of old and new values.
func Changes(list []admin.Change) string {
	return table("RESOURCE,OLD,NEW", list, func(c admin.Change) []any {
		return []any{c.Resource, *cmp.Or(c.Old, new("(not set)")), *cmp.Or(c.New, new("(deleted)"))}
	})
}

// throttles returns a line for each config that is changed while replicas move.
func throttles(list []admin.ThrottleChange) string {
	return lines(list, func(t admin.ThrottleChange) string { return "throttle: " + t.String() })
}
