package human

import (
	"strings"
	"unicode"
)

// Printable returns a text that others chose without what would command a terminal.
func Printable(s string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return unicode.ReplacementChar
		}
		return r
	}, s)
}
