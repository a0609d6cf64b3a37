package render

import (
	"fmt"
	"strings"

	"github.com/gregor-kafka/gregor/internal/extension/logview"
)

// explanationWidth is the number of columns after which the text of a reason wraps.
const explanationWidth = 92

// Explanation returns the summary of a record's explanation, followed by the reasons under their subjects.
func Explanation(e *logview.Explanation) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s-%d@%d: %s\n", e.Topic, e.Partition, e.Offset, e.Summary)
	if times := e.Times(); times != "" {
		fmt.Fprintf(&b, "That is %s, if nothing more is written.\n", times)
	}
	subject := ""
	for _, r := range e.Reasons {
		if r.Subject != subject {
			subject = r.Subject
			fmt.Fprintf(&b, "\n%s\n", subject)
		}
		line := "  -"
		for word := range strings.FieldsSeq(r.Text) {
			if len(line)+1+len(word) > explanationWidth {
				b.WriteString(line + "\n")
				line = "   "
			}
			line += " " + word
		}
		b.WriteString(line + "\n")
	}
	return b.String()
}
