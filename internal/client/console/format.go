package console

import (
	"fmt"
	"html/template"
	"reflect"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// unknown is shown for a value that the cluster did not report.
const unknown = "–"

// templateFuncs returns the functions that all templates may call. Those for integers accept any signed type.
func templateFuncs() template.FuncMap {
	return template.FuncMap{
		"count":    known(human.Grouped),
		"total":    formatTotal,
		"offset":   known(func(n int64) string { return strconv.FormatInt(n, 10) }),
		"bytes":    known(human.Bytes),
		"seconds":  known(func(n int64) string { return human.DurationInWords(time.Duration(min(n, 1<<33)) * time.Second) }),
		"plural":   func(n any, noun string) string { return plural(reflect.ValueOf(n).Int(), noun) },
		"duration": human.DurationInWords,
		"time":     formatTime,
		"instant":  func(t time.Time) string { return t.UTC().Format(time.RFC3339) },
		"ago":      func(t time.Time) string { return formatAge(time.Since(t).Truncate(time.Second)) },
		"rate":     formatRate,
		"percent": func(part, whole any) float64 {
			return percent(reflect.ValueOf(part).Int(), reflect.ValueOf(whole).Int())
		},
		"ids":   joinIDs,
		"join":  strings.Join,
		"short": shorten,
		"shell": human.ShellWord,
	}
}

// known adapts a format to all integer types, and to admin.Unknown.
func known(format func(int64) string) func(any) string {
	return func(value any) string {
		if n := reflect.ValueOf(value).Int(); n != admin.Unknown {
			return format(n)
		}
		return unknown
	}
}

// formatTotal formats a count that is only a lower bound if it is incomplete.
func formatTotal(n int, incomplete bool) string {
	switch {
	case !incomplete:
		return human.Grouped(int64(n))
	case n == 0:
		return unknown
	}
	return "≥ " + human.Grouped(int64(n))
}

// plural returns a number with a noun whose plural ends in s.
func plural(n int64, noun string) string { return human.GroupedCount(n, noun) }

// formatTime formats a time in UTC, because the server does not know the reader's time zone. In an element with the
// attribute data-times, times.js converts it.
func formatTime(t time.Time) string {
	if t.IsZero() {
		return unknown
	}
	return t.UTC().Format("2006-01-02 15:04:05 UTC")
}

// formatRate formats a number of events per second. A negative rate is unknown.
func formatRate(x float64) string {
	switch {
	case x < 0:
		return unknown
	case x > 0 && x < 0.05:
		return "<0.1"
	case x > 0 && x < 10:
		return strconv.FormatFloat(x, 'f', 1, 64)
	}
	return human.Grouped(int64(x + 0.5))
}

// percent returns part as a percentage of whole, from 0 to 100 and with one decimal.
func percent(part, whole int64) float64 {
	if part <= 0 || whole <= 0 {
		return 0
	}
	return float64(int(min(float64(part)/float64(whole), 1)*1000+0.5)) / 10
}

func joinIDs(ids []int32) string {
	words := make([]string, len(ids))
	for i, id := range ids {
		words[i] = fmt.Sprint(id)
	}
	return strings.Join(words, ", ")
}

// shorten cuts text to at most limit bytes, followed by an ellipsis.
func shorten(limit int, text string) string {
	if len(text) <= limit {
		return text
	}
	for i := 1; i < utf8.UTFMax && limit > 0 && !utf8.RuneStart(text[limit]); i++ {
		limit--
	}
	return text[:limit] + "…"
}
