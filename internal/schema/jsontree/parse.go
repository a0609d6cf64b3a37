package jsontree

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// ValueSize is the memory of a Value, with its place in an object.
const ValueSize = 160

// savedInArray returns the part of ValueSize that v does not need as an item of an array.
func (v *Value) savedInArray() int {
	if v.Kind() >= Array {
		return 0
	}
	return 56
}

// valuesMax limits the nodes of a tree.
const valuesMax = 500_000

// Parse parses one JSON value. If an object repeats a name, the last value counts. Strings of the result may share memory
// with text. An error names the line and the column.
func Parse(text string) (*Value, error) { return (&parser{text: text}).document() }

// ParseWithin is like Parse, and charges the tree, but not the text, to a budget.
func ParseWithin(text string, budget *schema.Budget) (*Value, error) {
	return (&parser{text: text, budget: budget}).document()
}

// ParseWithComments is like ParseWithin, but skips the comments that Java's Avro library allows.
func ParseWithComments(text string, budget *schema.Budget) (*Value, error) {
	return (&parser{text: text, budget: budget, comments: true}).document()
}

// deepNestingMax allows 1,000 levels of Avro types, of which each takes up to four levels of JSON.
const deepNestingMax = 4000

// ParseDeep is like ParseWithComments, but allows deeper nesting than the registry does. It is for the schemas of existing
// records, which may come from files and other registries.
func ParseDeep(text string) (*Value, error) {
	return (&parser{text: text, comments: true, nestingMax: deepNestingMax}).document()
}

type parser struct {
	nestingMax int // 0 for schema.NestingMax

	text     string
	at       int
	comments bool
	values   int
	budget   *schema.Budget // may be nil
	scratch  []byte         // for strings with escapes
	free     []Value        // see Recycler
}

func (p *parser) document() (*Value, error) {
	if !utf8.ValidString(p.text) {
		return nil, errors.New("invalid JSON: the text is not UTF-8")
	}
	p.accept("\uFEFF")
	v, err := p.value(0)
	p.skipSpace()
	if err == nil && p.at < len(p.text) {
		err = p.want("the end of the text")
	}
	if err == nil {
		return v, nil
	}
	before := p.text[:p.at]
	line, column := strings.Count(before, "\n")+1, utf8.RuneCountInString(before[strings.LastIndexByte(before, '\n')+1:])+1
	return nil, fmt.Errorf("invalid JSON at line %d, column %d: %w", line, column, err)
}

func (p *parser) want(what string) error {
	if p.at >= len(p.text) {
		return fmt.Errorf("want %s, but the text ends", what)
	}
	r, _ := utf8.DecodeRuneInString(p.text[p.at:])
	return fmt.Errorf("want %s, not %q", what, r)
}

func (p *parser) accept(prefix string) bool {
	found := strings.HasPrefix(p.text[p.at:], prefix)
	if found {
		p.at += len(prefix)
	}
	return found
}

// token skips white space, and then c if it is next.
func (p *parser) token(c byte) bool {
	p.skipSpace()
	found := p.at < len(p.text) && p.text[p.at] == c
	if found {
		p.at++
	}
	return found
}

func (p *parser) skipSpace() {
	for p.at < len(p.text) {
		switch c := p.text[p.at]; {
		case c == ' ' || c == '\n' || c == '\t' || c == '\r':
			p.at++
		case c != '/' || !p.comments || !p.skipComment():
			return
		}
	}
}

func (p *parser) skipComment() bool {
	rest := p.text[p.at:]
	if strings.HasPrefix(rest, "//") {
		line, _, _ := strings.Cut(rest, "\n")
		p.at += len(line)
		return true
	}
	body, opened := strings.CutPrefix(rest, "/*")
	body, _, closed := strings.Cut(body, "*/")
	if opened && closed {
		p.at += len(body) + 4
	}
	return opened && closed
}

func (p *parser) value(depth int) (*Value, error) {
	p.values++
	nestingMax := cmp.Or(p.nestingMax, schema.NestingMax)
	switch {
	case depth > nestingMax:
		return nil, fmt.Errorf("%w: more than %d levels of nesting", schema.ErrLimit, nestingMax)
	case p.values > valuesMax:
		return nil, fmt.Errorf("%w: more than %d values", schema.ErrLimit, valuesMax)
	case p.budget != nil && !(p.budget.Spend(1) && p.budget.Take(ValueSize)):
		return nil, p.budget.Err()
	case p.token('"'):
		s, err := p.string()
		return p.node(String, s), err
	case p.token('{'):
		return p.object(depth)
	case p.token('['):
		return p.array(depth)
	case p.accept("null"):
		return &Value{kind: Null}, nil
	case p.accept("true"):
		return p.node(Bool, "true"), nil
	case p.accept("false"):
		return p.node(Bool, "false"), nil
	}
	return p.number()
}

func (p *parser) object(depth int) (*Value, error) {
	v := p.node(Object, "")
	if p.token('}') {
		return v, nil
	}
	v.keys, v.items = slices.Grow(v.keys, 4), slices.Grow(v.items, 4)
	for {
		if !p.token('"') {
			return nil, p.want("a name in quotes")
		}
		key, err := p.string()
		if err != nil {
			return nil, err
		}
		if !p.token(':') {
			return nil, p.want("a colon")
		}
		member, err := p.value(depth + 1)
		if err != nil {
			return nil, err
		}
		v.Set(key, member)
		if p.token('}') {
			return v, nil
		}
		if !p.token(',') {
			return nil, p.want("a comma or }")
		}
	}
}

func (p *parser) array(depth int) (*Value, error) {
	v := NewArray()
	if p.token(']') {
		return v, nil
	}
	for {
		item, err := p.value(depth + 1)
		if err != nil {
			return nil, err
		}
		v.items = append(v.items, item)
		if p.budget != nil {
			p.budget.Free(item.savedInArray())
		}
		if p.token(']') {
			return v, nil
		}
		if !p.token(',') {
			return nil, p.want("a comma or ]")
		}
	}
}

func (p *parser) digits() bool {
	start := p.at
	for p.at < len(p.text) && '0' <= p.text[p.at] && p.text[p.at] <= '9' {
		p.at++
	}
	return p.at > start
}

func (p *parser) number() (*Value, error) {
	start := p.at
	p.accept("-")
	if !p.accept("0") && !p.digits() {
		return nil, p.want("a value")
	}
	if p.accept(".") && !p.digits() {
		return nil, p.want("a digit")
	}
	if p.accept("e") || p.accept("E") {
		_ = p.accept("+") || p.accept("-")
		if !p.digits() {
			return nil, p.want("a digit")
		}
	}
	return p.node(Number, p.text[start:p.at]), nil
}

// string reads the rest of a string after its opening quote.
func (p *parser) string() (string, error) {
	text, start, i := p.text, p.at, p.at
	for i < len(text) && isPlain(text[i]) {
		i++
	}
	if i < len(text) && text[i] == '"' {
		p.at = i + 1
		return text[start:i], nil
	}
	content := append(p.scratch[:0], text[start:i]...)
	for i < len(text) {
		switch c := text[i]; {
		case isPlain(c):
			content, i = append(content, c), i+1
		case strings.HasPrefix(text[i:], `\"`): // a schema in a string has one every few bytes
			content, i = append(content, '"'), i+2
		case c == '"':
			p.at, p.scratch = i+1, content
			return string(content), nil
		case c == '\\':
			p.at = i + 1
			r, ok := p.escape()
			if !ok {
				return "", p.want("an escape sequence")
			}
			content, i = utf8.AppendRune(content, r), p.at
		default:
			p.at = i
			return "", p.want("an escape sequence for a control character")
		}
	}
	p.at = len(text)
	return "", p.want("a closing quote")
}

// isPlain reports whether a byte of a string stands for itself.
func isPlain(c byte) bool { return c >= ' ' && c != '"' && c != '\\' }

// escape reads an escape sequence after its backslash. Half of a surrogate pair becomes U+FFFD when it is appended.
func (p *parser) escape() (r rune, ok bool) {
	if p.at >= len(p.text) {
		return 0, false
	}
	c := p.text[p.at]
	if c == '/' {
		p.at++
		return rune(c), true
	}
	if short := strings.IndexByte(shortEscapes, c); short >= 0 {
		p.at++
		return rune(shortEscaped[short]), true
	}
	r, ok = p.codeUnit("u")
	before := p.at
	if ok && utf16.IsSurrogate(r) {
		low, _ := p.codeUnit(`\u`)
		if r = utf16.DecodeRune(r, low); r == utf8.RuneError {
			p.at = before
		}
	}
	return r, ok
}

func (p *parser) codeUnit(prefix string) (rune, bool) {
	if !p.accept(prefix) || len(p.text)-p.at < 4 {
		return 0, false
	}
	n, err := strconv.ParseUint(p.text[p.at:p.at+4], 16, 16)
	if err != nil {
		return 0, false
	}
	p.at += 4
	return rune(n), true
}
