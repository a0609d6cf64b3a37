package render

import (
	"fmt"

	"github.com/gregor-kafka/gregor/internal/client/schemas"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// findingsShown limits the findings with one remedy.
const findingsShown = 20

// SchemaPreflight describes the result of a comparison before a takeover.
func SchemaPreflight(p *schemas.Preflight) string {
	summary := fmt.Sprintf("compared %s with %s", human.Count(p.Subjects, "subject"), human.Count(p.Versions, "version"))
	if p.Ready {
		summary += "; gregor can take over"
	}
	return schemaFindings("note", p.Notes) + schemaFindings("problem", p.Problems) + summary + "\n"
}

// schemaFindings prints a remedy once for neighbors that share it.
func schemaFindings(label string, list []schemas.Finding) (text string) {
	count := 0
	for i, f := range list {
		count++
		switch {
		case f.Version > 0:
			f.Cause = fmt.Sprintf("version %d of subject %q: %s", f.Version, f.Subject, f.Cause)
		case f.Subject != "":
			f.Cause = fmt.Sprintf("%q: %s", f.Subject, f.Cause)
		}
		if count <= findingsShown {
			text += label + ": " + human.Printable(f.Cause) + "\n"
		}
		if i+1 < len(list) && list[i+1].Remedy == f.Remedy {
			continue
		}
		if count > findingsShown {
			text += fmt.Sprintf("  and %d more, which --json lists\n", count-findingsShown)
		}
		text, count = text+"  "+f.Remedy+"\n", 0
	}
	return text
}
