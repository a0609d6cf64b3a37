package harness

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// HistoryLines returns the changes of a history as "ACTION: SUBJECT: OLD -> NEW".
func HistoryLines(h *admin.History) (lines []string) {
	for _, e := range h.Changes {
		lines = append(lines, fmt.Sprintf("%s: %s: %s -> %s", e.Outcome(), e.Subject(), e.Old, e.New))
	}
	return lines
}

// History returns the HistoryLines of a broker.
func (c *TestCluster) History(node int) []string {
	c.Helper()
	client := c.Operator(node)
	defer client.Close()
	h, err := client.History(c.Context(), "", "", "")
	c.Must(err)
	return HistoryLines(h)
}

// WantChanges checks that a broker's history has a line that begins with each of some texts.
func (c *TestCluster) WantChanges(node int, starts ...string) {
	c.Helper()
	lines := c.History(node)
	for _, start := range starts {
		if !slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, start) }) {
			c.Errorf("the history of broker %d lacks %q: %q", node, start, lines)
		}
	}
}
