package human

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Printable escapes the characters by which untrusted text could control a terminal or forge a line of output: control
// characters, the characters that change the direction of text, and bytes that are not UTF-8.
func Printable(s string) string { return escape(s, false) }

// PrintableLines is like Printable, but keeps line feeds and tabs.
func PrintableLines(s string) string { return escape(s, true) }

// ErrorLine returns the text of an error as one printable line. Semicolons separate the errors that errors.Join has joined.
func ErrorLine(err error) string { return Printable(strings.ReplaceAll(err.Error(), "\n", "; ")) }

// Unsafe reports whether Printable escapes a character.
func Unsafe(r rune) bool {
	if r < utf8.RuneSelf {
		return r < ' ' || r == 0x7f
	}
	return unicode.IsControl(r) || r >= 0x2028 && r <= 0x202e || r >= 0x2066 && r <= 0x2069
}

func escape(s string, keepLayout bool) string {
	var b strings.Builder
	copied := 0
	for i, size := 0, 0; i < len(s); i += size {
		var r rune
		r, size = utf8.DecodeRuneInString(s[i:])
		invalid := r == utf8.RuneError && size == 1
		if !invalid && (!Unsafe(r) || keepLayout && (r == '\n' || r == '\t')) {
			continue
		}
		b.WriteString(s[copied:i])
		copied = i + size
		switch {
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\r':
			b.WriteString(`\r`)
		case r == '\t':
			b.WriteString(`\t`)
		case size == 1:
			fmt.Fprintf(&b, `\x%02x`, s[i])
		default:
			fmt.Fprintf(&b, `\u%04x`, r)
		}
	}
	if copied == 0 {
		return s
	}
	return b.String() + s[copied:]
}
