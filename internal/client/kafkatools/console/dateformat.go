package console

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/kafkatools/tool"
)

// A dateFormat is a pattern of java.text.SimpleDateFormat, with English names. Each element formats one field or literal.
type dateFormat []func(time.Time) string

func (f dateFormat) format(t time.Time) string {
	var b strings.Builder
	for _, part := range f {
		b.WriteString(part(t))
	}
	return b.String()
}

func parseDateFormat(pattern string) (f dateFormat, _ error) {
	literal := regexp.MustCompile(`^(''|'([^']|'')+'|[^'a-zA-Z]+)`)
	for pattern != "" {
		if text := literal.FindString(pattern); text != "" {
			pattern = pattern[len(text):]
			if text != "''" && text[0] == '\'' {
				text = text[1 : len(text)-1]
			}
			f = append(f, func(time.Time) string { return strings.ReplaceAll(text, "''", "'") })
			continue
		}
		if pattern[0] == '\'' {
			return nil, tool.IllegalArgument("Unterminated quote")
		}
		rest := strings.TrimLeft(pattern, pattern[:1])
		field, err := dateField(pattern[0], len(pattern)-len(rest))
		if err != nil {
			return nil, err
		}
		f, pattern = append(f, field), rest
	}
	return f, nil
}

// dateField returns the formatter for a letter that is repeated count times.
func dateField(letter byte, count int) (func(time.Time) string, error) {
	short := count < 4
	var layout string
	switch {
	case letter == 'y' && count == 2:
		layout = "06"
	case letter == 'M' && count >= 3:
		layout = map[bool]string{true: "Jan", false: "January"}[short]
	case letter == 'E':
		layout = map[bool]string{true: "Mon", false: "Monday"}[short]
	case letter == 'X' && short:
		layout = []string{"Z07", "Z0700", "Z07:00"}[count-1]
	case short || letter != 'z':
		layout = map[byte]string{'a': "PM", 'z': "MST", 'Z': "-0700"}[letter]
	}
	if layout != "" {
		return func(t time.Time) string { return t.Format(layout) }, nil
	}
	number := map[byte]func(time.Time) int{
		'y': time.Time.Year, 'd': time.Time.Day, 'D': time.Time.YearDay, 'H': time.Time.Hour, 'm': time.Time.Minute, 's': time.Time.Second,
		'M': func(t time.Time) int { return int(t.Month()) },
		'h': func(t time.Time) int { return (t.Hour()+11)%12 + 1 },
		'S': func(t time.Time) int { return t.Nanosecond() / 1e6 },
	}[letter]
	switch {
	case number != nil:
		return func(t time.Time) string { return fmt.Sprintf("%0*d", count, number(t)) }, nil
	case strings.IndexByte("GYLwWFukKzX", letter) >= 0:
		return nil, &unsupportedError{"--date-format with " + strings.Repeat(string(letter), count), "use the letters y, M, d, D, E, a, H, h, m, s, S, z, Z and X"}
	}
	return nil, tool.IllegalArgument("Illegal pattern character '%c'", letter)
}
