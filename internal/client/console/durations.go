package console

import (
	"fmt"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/lazy"
)

// formatDuration writes a duration in its largest unit and the next one, as in "7 days" or "1 minute 30 seconds".
func formatDuration(d time.Duration) string {
	if ms := d.Round(time.Millisecond).Milliseconds(); ms > 0 && ms < 1000 {
		return fmt.Sprintf("%d ms", ms)
	}
	d = max(d, 0).Round(time.Second)
	units := []struct {
		name   string
		length time.Duration
	}{{"day", 24 * time.Hour}, {"hour", time.Hour}, {"minute", time.Minute}, {"second", time.Second}}
	for len(units) > 1 && d < units[0].length {
		units = units[1:]
	}
	text, rest := plural(int64(d/units[0].length), units[0].name), d%units[0].length
	if len(units) > 1 && rest >= units[1].length {
		text += " " + plural(int64(rest/units[1].length), units[1].name)
	}
	return text
}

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
