package render

import (
	"fmt"
	"strings"

	"github.com/gregor-kafka/gregor/internal/hold"
)

// Holds returns a paragraph for each hold.
func Holds(list []hold.Hold) string {
	if len(list) == 0 {
		return "there are no holds\n"
	}
	var text []string
	for _, h := range list {
		nodes := strings.ReplaceAll(strings.Trim(fmt.Sprint(h.Nodes), "[]"), " ", ", ")
		text = append(text, fmt.Sprintf("%s  %s, on node %s [%s]", h.ID, h.Scope(), nodes, h.Code), "  cause: "+h.Cause)
		for _, line := range h.Details() {
			text = append(text, "  "+line)
		}
	}
	return lines(text, func(line string) string { return line })
}

// AcceptedHolds returns a line for each hold.
func AcceptedHolds(list []hold.Hold) string {
	return lines(list, func(h hold.Hold) string { return fmt.Sprintf("accepted %s of %s: %s", h.ID, h.Scope(), h.Cost) })
}
