package registry

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension/audit"
)

// describe returns the entry in the history for a call that has changed the registry. It has no schema, because other
// ACLs protect those.
func (c *call) describe() audit.Change {
	change := audit.Change{Schema: c.subject}
	resource, _, _ := strings.Cut(c.route.pattern[1:], "/")
	isSetting := resource == "config" || resource == "mode"
	if !strings.Contains(c.route.pattern, "{subject}") {
		change = audit.Change{Item: strings.TrimSpace("registry " + c.context + c.id)}
	}
	if c.number > 0 {
		change.Item = fmt.Sprint("version ", c.number)
	}
	switch {
	case isSetting:
		change.Action = "schema " + resource + " changed"
		change.Old = audit.Unknown
		if c.route.method == http.MethodPut {
			change.New = string(c.json)
		}
	case c.route.flags&endsLoss != 0:
		change.Action = "loss of schemas accepted"
	case resource == "contexts":
		change.Action = "schema context deleted"
	case c.route.method == http.MethodPost:
		change.Action = "schema registered"
	case c.flag("permanent"):
		change.Action = "schema deleted permanently"
	default:
		change.Action = "schema deleted"
	}
	return change
}
