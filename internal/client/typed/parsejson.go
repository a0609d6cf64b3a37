package typed

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// ParseJSON discards the previous value, and parses data as JSON (RFC 8259). Numbers keep their digits. The caller must
// have checked that data is valid UTF-8.
//
// The parser is our own because searches spend their time here: on encoding/json/jsontext, BenchmarkJSON of package
// decode takes twice the CPU time.
func (b *Builder) ParseJSON(data []byte) (Value, error) {
	b.Start(len(data))
	limit := b.limit
	b.limit = math.MaxInt // the tree cannot outgrow its source
	b.source = keep(b, data)
	p := jsonParser{Builder: b, data: data}
	if !p.value() || p.peek() != 0 || p.pos < len(data) {
		b.Fail(&syntaxError{p.pos, string(data[p.pos:min(p.pos+1, len(data))])})
	}
	if b.err == nil {
		b.limit = b.size() + limit // for annotations
	}
	return b.Result()
}

// The characters that JSON has short escape sequences for, and the letters of those sequences.
const (
	escapedCharacters = "\"\\/\b\f\n\r\t"
	escapeLetters     = `"\/bfnrt`
)

// A syntaxError is formatted only on demand, because the format "auto" tries to parse all text as JSON.
type syntaxError struct {
	position int
	found    string // empty at the end of the data
}

func (e *syntaxError) Error() string {
	if e.found == "" {
		return fmt.Sprintf("invalid JSON: unexpected end after %d bytes", e.position)
	}
	return fmt.Sprintf("invalid JSON: unexpected %q at byte %d", e.found, e.position)
}

// A jsonParser adds JSON to a builder whose text starts with a copy of data, so a position in data is also one in the
// text. Its methods return false after a failure. pos is then the position of the unexpected byte.
type jsonParser struct {
	*Builder
	data []byte
	pos  int
}

// peek skips white space and returns the next byte, or 0 at the end.
func (p *jsonParser) peek() byte {
	for ; p.pos < len(p.data); p.pos++ {
		if c := p.data[p.pos]; c > ' ' || c != ' ' && c != '\n' && c != '\r' && c != '\t' {
			return c
		}
	}
	return 0
}

// accept consumes the next byte if it is c.
func (p *jsonParser) accept(c byte) bool {
	if p.pos < len(p.data) && p.data[p.pos] == c {
		p.pos++
		return true
	}
	return false
}

func (p *jsonParser) value() (ok bool) {
	switch c := p.peek(); c {
	case '{':
		return p.container(Object, '}')
	case '[':
		return p.container(Array, ']')
	case '"':
		var content span
		content, ok = p.string()
		p.add(Text, asSpan, uint64(content))
	case 't':
		ok = p.literal("true")
		p.Bool(true)
	case 'f':
		ok = p.literal("false")
		p.Bool(false)
	case 'n':
		ok = p.literal("null")
		p.Null()
	default:
		start := p.pos
		ok = p.number()
		p.add(Number, asSpan, uint64(spanOf(start, p.pos)))
	}
	return ok && p.err == nil
}

// container consumes the object or array that ends with end.
func (p *jsonParser) container(kind Kind, end byte) bool {
	v, start := p.Begin(kind), p.pos
	p.pos++
	for more := p.peek() != end; more; more = p.peek() == ',' && p.accept(',') {
		if p.err != nil || kind == Object && !p.memberName() || !p.value() {
			return false
		}
	}
	if p.err != nil || !p.accept(end) {
		return false
	}
	p.nodes[p.End(v).index].payload = uint64(spanOf(start, p.pos))
	return true
}

func (p *jsonParser) memberName() (ok bool) {
	if p.peek() == '"' {
		p.name, ok = p.string()
	}
	return ok && p.peek() == ':' && p.accept(':')
}

func (p *jsonParser) literal(word string) bool {
	for i := range len(word) {
		if !p.accept(word[i]) {
			return false
		}
	}
	return true
}

// string returns the content of a string. If that has escape sequences, it is appended to the text without them.
func (p *jsonParser) string() (content span, ok bool) {
	p.pos++
	start := p.pos
	p.skipUnescaped()
	if p.accept('"') {
		return spanOf(start, p.pos-1), true
	}
	first := len(p.text)
	for {
		p.text = append(p.text, p.data[start:p.pos]...)
		if !p.accept('\\') {
			return spanOf(first, len(p.text)), p.accept('"')
		}
		r, ok := p.escape()
		if !ok {
			return 0, false
		}
		p.text, start = utf8.AppendRune(p.text, r), p.pos
		p.skipUnescaped()
	}
}

// skipUnescaped consumes the bytes of a string that stand for themselves.
func (p *jsonParser) skipUnescaped() {
	data, i := p.data, p.pos
	for i < len(data) && data[i] >= ' ' && data[i] != '"' && data[i] != '\\' {
		i++
	}
	p.pos = i
}

// escape consumes what follows a backslash. A surrogate without its partner is returned as it is, and encodes as U+FFFD.
func (p *jsonParser) escape() (r rune, ok bool) {
	if p.pos == len(p.data) {
		return 0, false
	}
	if i := strings.IndexByte(escapeLetters, p.data[p.pos]); i >= 0 {
		p.pos++
		return rune(escapedCharacters[i]), true
	}
	if r, ok = p.codeUnit(); !ok || !utf16.IsSurrogate(r) {
		return r, ok
	}
	after := p.pos
	if p.accept('\\') {
		if second, _ := p.codeUnit(); utf16.DecodeRune(r, second) != utf8.RuneError {
			return utf16.DecodeRune(r, second), true
		}
	}
	p.pos = after
	return r, true
}

// codeUnit consumes a "u" and four hexadecimal digits.
func (p *jsonParser) codeUnit() (_ rune, ok bool) {
	if !p.accept('u') || p.pos+4 > len(p.data) {
		return 0, false
	}
	n, err := strconv.ParseUint(string(p.data[p.pos:p.pos+4]), 16, 16)
	if err != nil {
		return 0, false
	}
	p.pos += 4
	return rune(n), true
}

// IsNumber reports whether data is a number in JSON's syntax.
func IsNumber(data []byte) bool {
	p := jsonParser{data: data}
	return p.number() && p.pos == len(data)
}

func (p *jsonParser) number() bool {
	p.accept('-')
	if !p.accept('0') && !p.digits() {
		return false
	}
	if p.accept('.') && !p.digits() {
		return false
	}
	if !p.accept('e') && !p.accept('E') {
		return true
	}
	if !p.accept('+') {
		p.accept('-')
	}
	return p.digits()
}

// digits consumes one or more digits.
func (p *jsonParser) digits() bool {
	data, i := p.data, p.pos
	for i < len(data) && data[i]-'0' < 10 {
		i++
	}
	found := i > p.pos
	p.pos = i
	return found
}
