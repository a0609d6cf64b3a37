package render

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// table returns aligned columns with one row per item. The header lists the column titles, separated by commas. An empty
// string and an unknown int64 appear as "-". Control characters are replaced, because clients choose many of the values.
func table[T any](header string, items []T, row func(T) []any) string {
	titles := strings.Split(header, ",")
	rows := append(make([][]string, 0, len(items)+1), titles)
	for _, item := range items {
		values := row(item)
		cells := make([]string, len(values))
		for i, v := range values {
			cells[i] = cell(v)
		}
		rows = append(rows, cells)
	}
	return Align(rows)
}

func cell(v any) string {
	switch v := v.(type) {
	case string:
		return human.Printable(cmp.Or(v, "-"))
	case int64:
		if v == admin.Unknown {
			return "-"
		}
		return strconv.FormatInt(v, 10)
	case int32:
		return strconv.Itoa(int(v))
	}
	return human.Printable(fmt.Sprint(v))
}

// Align pads each cell but the last of its row to the width of its column. text/tabwriter is several times slower.
func Align(rows [][]string) string {
	const gap = 2
	var widths []int
	for _, cells := range rows {
		for i, text := range cells {
			if i == len(widths) {
				widths = append(widths, 0)
			}
			widths[i] = max(widths[i], utf8.RuneCountInString(text))
		}
	}
	var b strings.Builder
	for _, cells := range rows {
		for i, text := range cells {
			b.WriteString(text)
			if i < len(cells)-1 {
				b.WriteString(strings.Repeat(" ", widths[i]+gap-utf8.RuneCountInString(text)))
			}
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// indent indents every line by two spaces.
func indent(text string) string {
	var b strings.Builder
	for line := range strings.Lines(text) {
		b.WriteString("  " + line)
	}
	return b.String()
}

// lines returns the text of each item, followed by a newline.
func lines[T any](items []T, text func(T) string) string {
	var b strings.Builder
	for _, item := range items {
		b.WriteString(text(item) + "\n")
	}
	return b.String()
}
