package protobuf

import (
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/schema"
)

// A lexer splits a text into words, string literals and punctuation. As for Wire, a word includes dots and minus signs.
type lexer struct {
	*builder
	token string // empty at the end, and after an error
	start int32  // the position of token
	rest  string // the text after token
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func isWordByte(c byte) bool {
	return isDigit(c) || 'a' <= c|0x20 && c|0x20 <= 'z' || c == '_' || c == '.' || c == '-'
}

func isWord(s string) bool {
	return s != "" && !strings.ContainsFunc(s, func(r rune) bool { return r > 'z' || !isWordByte(byte(r)) })
}

func isNumber(word string) bool {
	word = strings.TrimLeft(word, "-.")
	return word != "" && isDigit(word[0])
}

func (l *lexer) atWord() bool   { return l.token != "" && isWordByte(l.token[0]) }
func (l *lexer) atString() bool { return l.token != "" && (l.token[0] == '"' || l.token[0] == '\'') }

// next returns the current token, and advances.
func (l *lexer) next() string {
	previous := l.token
	l.skipSpace()
	s, end := l.rest, min(1, len(l.rest))
	l.start, l.token = int32(len(l.text)-len(s)), s[:end]
	switch {
	case l.atWord():
		number := isNumber(s)
		for end < len(s) && (isWordByte(s[end]) || number && s[end] == '+' && s[end-1]|0x20 == 'e') {
			end++
		}
	case l.atString():
		for ; end < len(s) && s[end] != s[0]; end++ {
			if s[end] == '\\' {
				end++
			}
		}
		end++
	}
	if end > len(s) || strings.HasPrefix(s, "/*") {
		l.failAt(l.start, "syntax error: the string or comment does not end")
	}
	l.charge(1, 0)
	if l.err != nil {
		s, end = "", 0
	}
	l.token, l.rest = s[:end], s[end:]
	return previous
}

func (l *lexer) skipSpace() {
	for {
		l.rest = strings.TrimLeft(l.rest, " \t\r\n\f\v")
		switch {
		case strings.HasPrefix(l.rest, "//"):
			_, l.rest, _ = strings.Cut(l.rest, "\n")
		case strings.HasPrefix(l.rest, "/*") && strings.Contains(l.rest[2:], "*/"):
			_, l.rest, _ = strings.Cut(l.rest[2:], "*/")
		default:
			return
		}
	}
}

func (l *lexer) unexpected(want string) {
	got := "the end of the text"
	if l.token != "" {
		got = strconv.Quote(l.token[:min(len(l.token), 40)])
	}
	l.failAt(l.start, "syntax error: got %s, want %s", got, want)
	l.next()
}

// accept skips the token if it is the given one.
func (l *lexer) accept(token string) bool {
	found := l.token == token
	if found {
		l.next()
	}
	return found
}

// keyword is accept for a word that a full name or a negative number may follow without a space.
func (l *lexer) keyword(word string) bool {
	rest, ok := strings.CutPrefix(l.token, word)
	if ok && rest != "" && (rest[0] == '.' || rest[0] == '-' && isNumber(rest)) {
		l.token, l.start = rest, l.start+int32(len(word))
		return true
	}
	return l.accept(word)
}

func (l *lexer) expect(token string) {
	if l.token != token {
		l.unexpected(strconv.Quote(token))
	}
	l.next()
}

// until reports whether a list continues. Otherwise it skips the token that ends the list.
func (l *lexer) until(end string) bool { return l.err == nil && !l.accept(end) }

func (l *lexer) word(want string) string {
	if !l.atWord() {
		l.unexpected(want)
	}
	return l.next()
}

// name reads a name, which may have white space around its dots.
func (l *lexer) name() string {
	start := l.start
	parts := []string{l.word("a name")}
	for l.atWord() && (l.token[0] == '.' || strings.HasSuffix(parts[len(parts)-1], ".")) {
		l.charge(1, 32+len(l.token))
		parts, l.needsRepair = append(parts, l.next()), true
	}
	return l.checkName(start, strings.Join(parts, ""))
}

// checkName returns name, which may be qualified.
func (b *builder) checkName(position int32, name string) string {
	for part := range strings.SplitSeq(strings.TrimPrefix(name, "."), ".") {
		if len(part) > nameMax {
			b.nameTooLong(position, part)
		} else if !isWord(part) {
			b.failAt(position, "the name %.200q is invalid", name)
		}
	}
	return name
}

func (b *builder) nameTooLong(position int32, name string) {
	b.failAt(position, "%w: %.20q starts a name of more than %d bytes", schema.ErrLimit, name, nameMax)
}

// signed reads a word together with its sign, in a spelling that Wire can read.
func (l *lexer) signed(want string) string {
	word := l.word(want)
	if word == "-" {
		word, l.needsRepair = word+l.word(want), true
	}
	l.needsRepair = l.needsRepair || strings.Contains(word, "+")
	return strings.ReplaceAll(word, "+", "")
}

func (l *lexer) integer() int32 {
	start := l.start
	word := l.signed("a number")
	n, err := strconv.ParseInt(word, 0, 32)
	if err != nil || hasGoSyntax(word) {
		n, err = strconv.ParseInt(word, 10, 32) // Wire accepts 08
	}
	if err != nil {
		l.failAt(start, "syntax error: %.40q is not an integer of 32 bits", word)
	}
	return int32(n)
}

// literal reads adjacent string literals, and returns their value for protoc and for Wire.
func (l *lexer) literal() (value, forWire string) {
	if !l.atString() {
		l.unexpected("a string")
	}
	var a, b []byte
	for l.atString() && l.charge(len(l.token)/8, literalBytes(l.token)) {
		content := l.token[1 : len(l.token)-1]
		if hasEmptyHexEscape(content) {
			l.failAt(l.start, `syntax error: the string %.40q has \x without a digit`, content)
		}
		a, b = appendUnescaped(a, content, false), appendUnescaped(b, content, true)
		l.next()
	}
	return string(a), string(b)
}
