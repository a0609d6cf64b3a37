package render

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
)

// KeyExplanations returns one paragraph for each scope of a configuration key.
func KeyExplanations(list []config.Explanation) string {
	var paragraphs []string
	for _, e := range list {
		var b strings.Builder
		fmt.Fprintf(&b, "%s (%s key)\n  %s\n\n", e.Key, e.Scope, e.Description)
		value, used := "none", "yes"
		if e.Default != nil {
			value = cmp.Or(*e.Default, "empty")
		}
		if !e.Used {
			used = "no, because " + e.Reason
		}
		for _, row := range [][2]string{
			{"type", e.Type}, {"default", value}, {"allowed", e.Allowed}, {"dynamic", e.Dynamic}, {"used by gregor", used},
			{"inherited from", e.BrokerKey}, {"topic key", e.TopicKey}, {"precedence", strings.Join(e.Precedence, " > ")},
			{"last in Kafka", e.LastKafka},
		} {
			if row[1] != "" {
				fmt.Fprintf(&b, "  %-15s %s\n", row[0], row[1])
			}
		}
		paragraphs = append(paragraphs, b.String())
	}
	return strings.Join(paragraphs, "\n")
}
