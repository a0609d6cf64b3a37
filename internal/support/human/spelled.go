package human

import (
	"fmt"
	"strconv"
	"time"
)

// Grouped writes a number with commas between its thousands.
func Grouped(n int64) string {
	s := strconv.FormatInt(n, 10)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// GroupedCount is Count with a Grouped number.
func GroupedCount(n int64, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return Grouped(n) + " " + noun
}

// DurationInWords writes a duration in its largest unit and the next one, as in "7 days" or "1 minute 30 seconds".
func DurationInWords(d time.Duration) string {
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
	text, rest := GroupedCount(int64(d/units[0].length), units[0].name), d%units[0].length
	if len(units) > 1 && rest >= units[1].length {
		text += " " + GroupedCount(int64(rest/units[1].length), units[1].name)
	}
	return text
}
