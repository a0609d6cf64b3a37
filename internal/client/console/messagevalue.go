package console

import (
	"bytes"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/client/decode"
	"github.com/gregor-kafka/gregor/internal/client/typed"
	"github.com/gregor-kafka/gregor/internal/support/human"
)

// maxIndentedDepth is the depth from which JSON stays on one line, so that indentation cannot outgrow the data.
const maxIndentedDepth = 12

// valueLimits say how much of a key or value a page shows.
type valueLimits struct {
	preview int // bytes
	text    int // bytes of text, or of JSON with its indentation
	pieces  int // of JSON that are colored, because each one costs markup
	hex     int // bytes of binary data
}

// A shownValue is a key or value, prepared for the template "value".
type shownValue struct {
	Format, Schema string
	Error, Warning string
	Preview        string // the beginning on one line; "" for null and for empty data
	Size           int    // before decoding
	Pieces         []valuePiece
	Hex            bool // the pieces are a hex dump
	Cut            bool // the pieces leave out a part
}

// A valuePiece is text of one color.
type valuePiece struct{ Class, Text string }

// showValue prepares a key or value. A search finds all text that it shows, so a change here needs one in filter.search.
func showValue(r decode.Result, raw []byte, limits valueLimits) shownValue {
	s := shownValue{Format: r.Format, Schema: r.Schema, Error: r.Error, Warning: r.Warning, Size: len(raw)}
	switch data := r.Value.Data(); {
	case r.Structured():
		data = r.Value.AppendJSON(nil, typed.Readable)
		s.Preview = previewText(data, limits.preview)
		s.Pieces, s.Cut = indentJSON(data, limits)
	case len(data) == 0:
	case r.Value.Kind() == typed.Bytes:
		s.Preview, s.Hex, s.Cut = previewHex(data, limits.preview), true, len(data) > limits.hex
		s.Pieces = []valuePiece{{Text: hexDump(data[:min(len(data), limits.hex)])}}
	default:
		s.Preview, s.Cut = previewText(data, limits.preview), len(data) > limits.text
		s.Pieces = []valuePiece{{Text: human.PrintableLines(shortenMiddle(limits.text, data))}} // html/template would replace NUL
	}
	return s
}

// shortenMiddle keeps about limit bytes of the beginning and the end of text, because a stack trace ends with its cause.
func shortenMiddle(limit int, text []byte) string {
	if len(text) <= limit {
		return string(text)
	}
	end := text[len(text)-limit/2:]
	for len(end) > 0 && !utf8.RuneStart(end[0]) {
		end = end[1:]
	}
	return shorten(limit/2, string(text[:limit/2+1])) + string(end)
}

// previewText returns the beginning of text as one line.
func previewText(data []byte, limit int) string {
	return human.Printable(shorten(limit, string(data[:min(len(data), limit+1)])))
}

// previewHex returns the beginning of binary data in hexadecimal.
func previewHex(data []byte, limit int) string {
	return shorten(limit, fmt.Sprintf("% x", data[:min(len(data), limit/3+2)]))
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
	for previous := byte(0); len(token) > 0; {
		if size >= limits.text {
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
			room := limits.text - size
			room = max(room-min(room/8, len(rest))*4, 32) // the later fields keep up to half, and a 64-bit number is never cut
			text, class := shortenMiddle(room, token), jsonTokenClass(token, next)
			for text != "" && len(pieces) < limits.pieces {
				flush()
				piece := firstJSONLine(text, class)
				pieces, size, text = append(pieces, piece), size+len(piece.Text), text[len(piece.Text):]
			}
			write(text)
			cut = cut || len(token) > room
		}
		previous, token, rest = c, next, after
	}
	flush()
	return pieces, cut
}

// firstJSONLine returns a token up to its first escaped line feed. The style sheet breaks the line there, so that a stack
// trace is readable and a copy of the text is still JSON.
func firstJSONLine(token, class string) valuePiece {
	for i := 0; i+3 < len(token); i++ {
		if token[i] != '\\' {
			continue
		}
		i++
		if token[i] == 'n' {
			return valuePiece{class + " j-break", token[:i+1]}
		}
	}
	return valuePiece{class, token}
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
