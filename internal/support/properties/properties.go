// Package properties parses Java's .properties syntax (java.util.Properties.load), which server.properties uses. It reports
// the line number of each property.
//
//	key=value        "=", ":" or whitespace ends the key; whitespace around the separator is dropped
//	a.list=one,\     a trailing backslash continues the value on the next line,
//	       two       whose leading whitespace is dropped
//	# or !           starts a comment if it is the first non-blank character of a line
//	\t \n \r \f \uXXXX are escapes; a backslash before any other character yields that character
//
// Parse reads ISO-8859-1, as Java does, and is for files that programs write. ParseText is for files that people write,
// after package textfile has decoded them.
package properties

import (
	"errors"
	"fmt"
	"iter"
	"strconv"
	"strings"
	"unicode/utf16"

	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// A Property is one setting. Line is the line on which it starts, counted from 1.
type Property struct {
	Key, Value string
	Line       int
}

// A SyntaxError reports a line that cannot be parsed.
type SyntaxError struct {
	Line   int
	Reason string
}

func (e *SyntaxError) Error() string { return fmt.Sprintf("line %d: %s", e.Line, e.Reason) }

const blanks = " \t\f"

// Parse yields the properties of data, which is in ISO-8859-1, in file order. That includes repeated keys, of which Java
// uses the last. It stops after the first *SyntaxError.
func Parse(data []byte) iter.Seq2[Property, error] {
	return func(yield func(Property, error) bool) {
		for e, err := range ParseText(string(textfile.AppendLatin1(nil, data))) {
			if !yield(e.Property, err) || err != nil {
				return
			}
		}
	}
}

// An Entry is a Property together with the spelling of its value.
type Entry struct {
	Property
	Raw          string // the value before escapes are replaced
	HasSeparator bool   // "=" or ":" follows the key
	LastLine     int    // the line on which the value ends
}

// ParseText is like Parse for text in UTF-8, but it continues after a *SyntaxError.
func ParseText(text string) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for at, line := range logicalLines(text) {
			e, err := parseLine(line)
			e.Line, e.LastLine = at.first, at.last
			if err != nil {
				err = &SyntaxError{at.first, err.Error()}
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

type lineNumbers struct{ first, last int }

// logicalLines yields each line that holds a property, together with its line numbers. It joins continuation lines
// and removes leading whitespace, but leaves escapes in place.
func logicalLines(text string) iter.Seq2[lineNumbers, string] {
	return func(yield func(lineNumbers, string) bool) {
		var joined strings.Builder
		first := 0 // the line on which joined starts, or 0 if joined is unused
		number := 0
		for line := range naturalLines(text) {
			number++
			line = strings.TrimLeft(line, blanks)
			if first == 0 {
				if line == "" || line[0] == '#' || line[0] == '!' {
					continue
				}
				first = number
			}
			if isContinued(line) {
				joined.WriteString(line[:len(line)-1])
				continue
			}
			joined.WriteString(line)
			if joined.Len() > 0 && !yield(lineNumbers{first, number}, joined.String()) {
				return
			}
			joined.Reset()
			first = 0
		}
		if joined.Len() > 0 {
			yield(lineNumbers{first, number}, joined.String())
		}
	}
}

// naturalLines splits at \n, \r and \r\n.
func naturalLines(text string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for text != "" {
			end := strings.IndexAny(text, "\r\n")
			if end < 0 {
				yield(text)
				return
			}
			if !yield(text[:end]) {
				return
			}
			if strings.HasPrefix(text[end:], "\r\n") {
				end++
			}
			text = text[end+1:]
		}
	}
}

// isContinued reports whether line ends in an odd number of backslashes.
func isContinued(line string) bool {
	return (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1
}

func parseLine(line string) (p Entry, err error) {
	end := keyEnd(line)
	rest := strings.TrimLeft(line[end:], blanks)
	if rest != "" && (rest[0] == '=' || rest[0] == ':') {
		p.HasSeparator = true
		rest = strings.TrimLeft(rest[1:], blanks)
	}
	if p.Key, err = unescape(line[:end]); err != nil {
		return p, err
	}
	p.Raw = rest
	p.Value, err = unescape(rest)
	return p, err
}

// keyEnd returns the index of the first unescaped separator, or len(line).
func keyEnd(line string) int {
	for i := 0; i < len(line); i++ {
		switch line[i] {
		case '\\':
			i++
		case '=', ':', ' ', '\t', '\f':
			return i
		}
	}
	return len(line)
}

var escapes = map[rune]uint16{'t': '\t', 'n': '\n', 'r': '\r', 'f': '\f'}

// unescape replaces the escapes in s. Its error does not quote s, which may be a password.
func unescape(s string) (string, error) {
	if !strings.Contains(s, `\`) {
		return s, nil
	}
	chars := make([]uint16, 0, len(s)) // UTF-16, because a \u escape may be half of a surrogate pair
	escaped, next := false, 0
	for i, c := range s {
		switch {
		case i < next: // a digit of a \u escape
		case !escaped && c == '\\':
			escaped = true
			continue
		case escaped && c == 'u':
			next = i + 5
			code, err := strconv.ParseUint(s[i+1:min(next, len(s))], 16, 16)
			if err != nil || len(s) < next {
				return "", errors.New(`\u needs four hexadecimal digits; write \\ for a backslash`)
			}
			chars = append(chars, uint16(code))
		case escaped && escapes[c] != 0:
			chars = append(chars, escapes[c])
		default:
			chars = utf16.AppendRune(chars, c)
		}
		escaped = false
	}
	return string(utf16.Decode(chars)), nil
}

// Escape returns a value in the syntax of a properties file. The result is in ASCII, so that every encoding reads it alike.
func Escape(value string) string {
	var b strings.Builder
	for i, unit := range utf16.Encode([]rune(value)) {
		switch {
		case unit == ' ' && i == 0: // a parser would drop it
			b.WriteString(`\ `)
		case unit == '\\':
			b.WriteString(`\\`)
		case unit < ' ' || unit > '~':
			fmt.Fprintf(&b, `\u%04x`, unit)
		default:
			b.WriteByte(byte(unit))
		}
	}
	return b.String()
}

// EscapeKey is like Escape for a key, in which a separator or the start of a comment also needs a backslash.
func EscapeKey(key string) string {
	var b strings.Builder
	for _, c := range key {
		if strings.ContainsRune("=:#!", c) {
			b.WriteByte('\\')
		}
		b.WriteString(Escape(string(c))) // each space is then a leading one
	}
	return b.String()
}
