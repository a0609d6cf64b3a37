package render

import (
	"cmp"
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// History returns a table of changes, and says how far the history goes back.
func History(h *admin.History) string {
	if h.Since.IsZero() {
		return warnings(h.Warnings) + "the cluster has recorded no changes\n"
	}
	since := h.Since.Format(time.RFC3339)
	if len(h.Changes) == 0 {
		return warnings(h.Warnings) + "no such change since " + since + "\n"
	}
	text := table("TIME,USER,ADDRESS,ACTION,SUBJECT,VALUE", h.Changes, func(e audit.Event) []any {
		return []any{e.Time.Format(time.RFC3339), e.Name(), e.Host(), e.Outcome(), e.Subject(), changedValue(&e.Change)}
	})
	text += warnings(h.Warnings)
	if h.Earlier > 0 {
		text += fmt.Sprintf("%s not shown; add --all\n", human.Count(h.Earlier, "earlier change"))
	}
	return text + "the history begins at " + since + "\n"
}

// changedValue returns the old and the new value. It has no arrow if something was only created or removed.
func changedValue(c *audit.Change) string {
	isSetting := c.Action == audit.ConfigChanged || c.Action == audit.QuotaChanged
	if !isSetting && (c.Old == "" || c.New == "") {
		return c.Old + c.New
	}
	return cmp.Or(c.Old, "(not set)") + " -> " + cmp.Or(c.New, "(not set)")
}
