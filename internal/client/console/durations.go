package console

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// formatAge writes the age of an event, as in "5 minutes ago".
func formatAge(d time.Duration) string {
	switch {
	case d < 0:
		return "in the future"
	case d < time.Second:
		return "just now"
	}
	return human.DurationInWords(d.Truncate(time.Second)) + " ago"
}
