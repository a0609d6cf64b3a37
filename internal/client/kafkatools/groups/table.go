package groups

import (
	"fmt"
	"strings"
	"unicode/utf16"

	"github.com/gregor-kafka/gregor/internal/support/human"
)

// A column has a fixed width, or with grows at least that width. A width of 0 means no padding.
type column struct {
	title  string
	width  int
	grows  bool
	hidden bool
}

const missing = "-"

// table returns the line of titles and one line for each row, without line ends. Control characters are escaped,
// because any client can choose the name of a group or member.
func table(columns []column, rows [][]string) []string {
	rows = append([][]string{each(columns, func(c column) string { return c.title })}, rows...)
	lines := make([][]string, len(rows))
	for i, c := range columns {
		if c.hidden {
			continue
		}
		cells := each(rows, func(row []string) string { return human.Printable(row[i]) })
		for _, cell := range cells {
			if c.grows {
				c.width = max(c.width, length(cell))
			}
		}
		for j, cell := range cells {
			lines[j] = append(lines[j], cell+strings.Repeat(" ", max(c.width-length(cell), 0)))
		}
	}
	return each(lines, func(cells []string) string { return strings.Join(cells, " ") })
}

// printTable prints a blank line and a table.
func (c *command) printTable(columns []column, rows [][]string) {
	c.env.Println("\n" + strings.Join(table(columns, rows), "\n"))
}

// length is Java's String.length.
func length(s string) (n int) {
	for _, r := range s {
		n += utf16.RuneLen(r)
	}
	return n
}

func optional[T any](value *T) string {
	if value == nil {
		return missing
	}
	return fmt.Sprint(*value)
}

// cell formats a value that may be unknown.
func cell(known bool, value any) string {
	if !known {
		return missing
	}
	return fmt.Sprint(value)
}

// printRows prints a table without a blank line before it.
func (c *command) printRows(columns []column, rows [][]string) {
	c.env.Println(strings.Join(table(columns, rows), "\n"))
}
