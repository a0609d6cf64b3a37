package console

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/human"
)

// maxIndentedDepth is the depth from which JSON stays on one line, so that indentation cannot outgrow the data.
const maxIndentedDepth = 12

// valueLimits say how much of a key or value a page shows.
type valueLimits struct {
	text   int // bytes of text, or of JSON with its indentation
	pieces int // of JSON, because each one costs markup
	hex    int // bytes of binary data
}

// A shownValue is a key or value, prepared for the template "value".
type shownValue struct {
	Format, Schema, Error string
	Size                  int // before decoding
	Pieces                []valuePiece
	Hex                   bool // the pieces are a hex dump
	Cut                   bool // the pieces are only the beginning
}

// A valuePiece is text of one color.
type valuePiece struct{ Class, Text string }

func showValue(v decode.Value, raw []byte, limits valueLimits) shownValue {
	s := shownValue{Format: v.Format, Schema: v.Schema, Error: v.Error, Size: len(raw)}
	switch {
	case len(v.JSON) > 0:
		s.Pieces, s.Cut = indentJSON(v.JSON, limits)
	case len(v.Bytes) > 0:
		s.Hex, s.Cut = true, len(v.Bytes) > limits.hex
		s.Pieces = []valuePiece{{Text: hexDump(v.Bytes[:min(len(v.Bytes), limits.hex)])}}
	case v.Text != "":
		s.Cut = len(v.Text) > limits.text
		s.Pieces = []valuePiece{{Text: human.PrintableLines(shorten(limits.text, v.Text))}} // html/template would replace NUL
	}
	return s
}

// previewValue returns the beginning of a key or value as one line. It returns "" for null and for empty data.
func previewValue(v decode.Value, limit int) string {
	switch {
	case len(v.JSON) > 0:
		var line []byte
		for token, rest := nextJSONToken(v.JSON); len(token) > 0 && len(line) <= limit; token, rest = nextJSONToken(rest) {
			line = append(line, token[:min(len(token), limit+1)]...)
		}
		return shorten(limit, string(line))
	case len(v.Bytes) > 0:
		return shorten(limit, fmt.Sprintf("% x", v.Bytes[:min(len(v.Bytes), limit/3+2)]))
	}
	return human.Printable(shorten(limit, v.Text))
}

// nextJSONToken splits valid JSON after its first token, and skips white space. The token is empty at the end.
func nextJSONToken(data []byte) (token, rest []byte) {
	data = bytes.TrimLeft(data, " \t\r\n")
	n := min(1, len(data))
	switch {
	case n == 0 || strings.IndexByte("{}[],:", data[0]) >= 0:
	case data[0] == '"':
		for ; n < len(data) && data[n] != '"'; n++ {
			if data[n] == '\\' {
				n++
			}
		}
		n = min(n+1, len(data))
	default:
		if n = bytes.IndexAny(data, "}], \t\r\n"); n < 0 {
			n = len(data)
		}
	}
	return data[:n], data[n:]
}

// indentJSON indents and colors valid JSON. It copies the text of each token, so numbers stay exact, and it does not
// recurse, so any depth is safe.
func indentJSON(data []byte, limits valueLimits) (pieces []valuePiece, cut bool) {
	var plain []byte // punctuation and white space after the last piece
	depth, size := 0, 0
	write := func(s string) { plain, size = append(plain, s...), size+len(s) }
	breakLine := func(indent int) {
		if depth <= maxIndentedDepth {
			write("\n" + strings.Repeat("  ", indent))
		}
	}
	flush := func() {
		if len(plain) > 0 {
			pieces, plain = append(pieces, valuePiece{Text: string(plain)}), plain[:0]
		}
	}
	token, rest := nextJSONToken(data)
	for previous := byte(0); len(token) > 0 && !cut; {
		if size >= limits.text || len(pieces) >= limits.pieces {
			write("…")
			cut = true
			break
		}
		c, opened := token[0], previous == '{' || previous == '['
		next, after := nextJSONToken(rest)
		if closes := c == '}' || c == ']'; closes && !opened {
			breakLine(max(depth-1, 0))
		} else if !closes && (opened || previous == ',') {
			breakLine(depth)
		}
		switch c {
		case '{', '[':
			depth++
			write(string(c))
		case '}', ']':
			depth = max(depth-1, 0)
			write(string(c))
		case ',':
			write(",")
		case ':':
			write(": ")
		default:
			room := max(limits.text-size, 32) // a 64-bit number is never cut
			flush()
			pieces = append(pieces, valuePiece{jsonTokenClass(token, next), shorten(room, string(token[:min(len(token), room+1)]))})
			size, cut = size+len(token), len(token) > room
		}
		previous, token, rest = c, next, after
	}
	flush()
	return pieces, cut
}

// jsonTokenClass returns the CSS class of a string, a number, true, false or null.
func jsonTokenClass(token, next []byte) string {
	switch {
	case token[0] != '"':
		return "j-literal"
	case len(next) > 0 && next[0] == ':':
		return "j-name"
	}
	return "j-string"
}

// hexDump formats 16 bytes on each line: their position, their hexadecimal values, and those that are printable ASCII.
func hexDump(data []byte) string {
	var b []byte
	for at := 0; at < len(data); at += 16 {
		line := data[at:min(at+16, len(data))]
		half := min(8, len(line))
		b = fmt.Appendf(b, "%04x  % -23x  % -23x  ", at, line[:half], line[half:])
		for _, c := range line {
			if c < ' ' || c > '~' {
				c = '.'
			}
			b = append(b, c)
		}
		b = append(b, '\n')
	}
	return strings.TrimSuffix(string(b), "\n")
}
