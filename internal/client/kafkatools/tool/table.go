package tool

import (
	"bufio"
	"fmt"
	"unicode/utf8"
)

// PrintTable writes a table to standard output. Each cell is padded to the width of its column and followed by a tab.
// (Kafka: ToolsUtils.prettyPrintTable.)
func (e *Env) PrintTable(header []any, rows ...[]any) {
	widths := make([]int, len(header))
	texts := make([]string, 0, len(header)*(1+len(rows)))
	for _, row := range append([][]any{header}, rows...) {
		for i, cell := range row {
			text := fmt.Sprint(cell)
			texts, widths[i] = append(texts, text), max(widths[i], utf8.RuneCountInString(text))
		}
	}
	w := bufio.NewWriter(e.Stdout)
	for i, text := range texts {
		fmt.Fprintf(w, "%-*s\t", widths[i%len(header)], text)
		if (i+1)%len(header) == 0 {
			fmt.Fprintln(w)
		}
	}
	_ = w.Flush() // as with Printf, a closed output is not an error
}
