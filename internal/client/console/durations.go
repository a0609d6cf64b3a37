package console

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/lazy"
)

// formatDuration writes a duration in its largest unit and the next one, as in "7 days" or "1 minute 30 seconds".
func formatDuration(d time.Duration) string { return human.DurationInWords(d) }

// formatAge writes the age of an event, as in "5 minutes ago".
func formatAge(d time.Duration) string {
	switch {
	case d < 0:
		return "in the future"
	case d < time.Second:
		return "just now"
	}
	return formatDuration(d.Truncate(time.Second)) + " ago"
}

// compactDuration matches a result of human.Duration that stands as a word.
var compactDuration = lazy.Regexp(`\b(\d+d\d+h|\d+h\d+m(0s)?|(\d+m)?\d+s|\d+ms)\b`)

// spellDurations applies formatDuration to the durations in a broker's sentence, such as "in 7d0h". The command line prints the
// same sentences, and its format is stable.
func spellDurations(sentence string) string {
	return compactDuration().ReplaceAllStringFunc(sentence, func(word string) string {
		if d, ok := admin.ParseAge(word); ok {
			return formatDuration(d)
		}
		return word
	})
}
