// Package jaas parses the value of sasl.jaas.config, and JAAS files. The error messages for the value match those of
// Kafka's class JaasConfig.
//
//	LoginModule flag key=value key="another value" ;
//
// Words, quotes and comments follow Java's StreamTokenizer: a value must be quoted if it starts with a digit or
// contains punctuation other than . - _ $.
package jaas

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// An Entry is a login module with its options. The control flag is not stored, because it has no effect with a single
// module.
type Entry struct {
	Module   string
	Options  map[string]security.Secret
	Position string // FILE:LINE for an entry of a file
}

// Origin returns where the entry is set, for error messages: its position in a file, or else the configuration key.
func (e Entry) Origin(key string) string { return cmp.Or(e.Position, key) }

// With returns a copy of e that has some options of another entry.
func (e Entry) With(other Entry, keys ...string) Entry {
	options := map[string]security.Secret{}
	maps.Copy(options, e.Options)
	for _, key := range keys {
		options[key] = other.Options[key]
	}
	e.Options = options
	return e
}

// Option returns the value of an option, or "" if it is not set.
func (e Entry) Option(key string) string { return e.Options[key].Reveal() }

// WithPrefix returns the options whose keys start with prefix, with the prefix removed from the keys.
func (e Entry) WithPrefix(prefix string) map[string]string {
	found := map[string]string{}
	for key, value := range e.Options {
		if rest, ok := strings.CutPrefix(key, prefix); ok {
			found[rest] = value.Reveal()
		}
	}
	return found
}

// A syntaxError is an error whose text matches Kafka's.
type syntaxError string

func (e syntaxError) Error() string { return string(e) }

// Parse parses exactly one entry. Errors never include option values.
func Parse(text string) (entry Entry, err error) {
	s, count := scanner{rest: text}, 0
	for t := s.next(); t.kind != end; t = s.next() {
		if entry, err = s.entry(t.text); err != nil {
			return Entry{}, err
		}
		count++
	}
	switch {
	case count > 1:
		return Entry{}, fmt.Errorf("JAAS config property contains %d login modules, should be 1 module", count)
	case entry.Module == "":
		return Entry{}, syntaxError("Login module not specified in JAAS config")
	}
	return entry, nil
}

// entry parses the control flag and the options that follow the module name.
func (s *scanner) entry(module string) (Entry, error) {
	switch flag := s.next(); {
	case flag.kind == end:
		return Entry{}, syntaxError("Login module control flag not specified in JAAS config")
	case flag.kind != word:
		return Entry{}, syntaxError("Login module control flag is not available in the JAAS config")
	case !isControlFlag(flag.text):
		return Entry{}, syntaxError("Invalid login module control flag '" + flag.text + "' in JAAS config")
	}
	e := Entry{Module: module, Options: map[string]security.Secret{}}
	for key := s.next(); key.kind != semicolon; key = s.next() {
		if key.kind == end {
			return Entry{}, syntaxError("JAAS config entry not terminated by semi-colon")
		}
		sign, value := s.next(), s.next()
		if key.kind != word || sign.kind != equals || value.kind != word {
			if !key.apart || key.kind != word || sign.kind != equals {
				key.text = security.Hidden // probably the rest of a badly quoted password
			}
			return Entry{}, syntaxError("Value not specified for key '" + key.text + "' in JAAS config")
		}
		e.Options[key.text] = security.Hide(value.text)
	}
	return e, nil
}

func isControlFlag(text string) bool {
	return slices.Contains([]string{"REQUIRED", "REQUISITE", "SUFFICIENT", "OPTIONAL"}, strings.ToUpper(text))
}

type kind int

const (
	end  kind = iota
	word      // quoted or not
	equals
	semicolon
	openBrace
	closeBrace
	other // a number or other punctuation, which is never valid
)

type token struct {
	kind  kind
	text  string // set only for a word
	apart bool   // preceded by white space or a comment

	problem string // why a word is probably not what its author meant; Java accepts it
}

type scanner struct {
	rest   string
	inFile bool // * is a letter; unlike in Java, # after white space starts a comment, and a non-breaking space is white space
}

func (s *scanner) next() token {
	t := token{apart: s.skip()}
	if s.rest == "" {
		return t
	}
	isStar := func(r rune) bool { return s.inFile && r == '*' }
	if first, _ := utf8.DecodeRuneInString(s.rest); isLetter(first) || isStar(first) {
		if unicode.Is(unicode.Quotation_Mark, first) {
			t.problem = `the value is in typographic quotes; use "`
		}
		t.kind, t.text = word, s.take(func(r rune) bool { return inWord(r) && !s.isSpace(r) || isStar(r) })
		return t
	}
	switch c := s.byte(); c {
	case '"', '\'':
		var closed bool
		t.kind = word
		if t.text, closed = s.quoted(c); !closed {
			t.problem = "the value has no closing quote"
		}
	case '{':
		t.kind = openBrace
	case '}':
		t.kind = closeBrace
	case '=':
		t.kind = equals
	case ';':
		t.kind = semicolon
	default:
		t.kind = other
	}
	return t
}

func (s *scanner) isSpace(r rune) bool { return r <= ' ' || s.inFile && r == 0xa0 }

func inWord(r rune) bool { return isLetter(r) || '0' <= r && r <= '9' || r == '.' || r == '-' }

func isLetter(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || r == '_' || r == '$' || r >= 0xa0
}

func (s *scanner) byte() (c byte) {
	c, s.rest = s.rest[0], s.rest[1:]
	return c
}

func (s *scanner) take(fits func(rune) bool) string {
	all := s.rest
	s.rest = strings.TrimLeftFunc(all, fits)
	return all[:len(all)-len(s.rest)]
}

// skip skips white space and comments. As in Java, a single slash starts a comment.
func (s *scanner) skip() (skipped bool) {
	for ; s.rest != ""; skipped = true {
		switch {
		case s.take(s.isSpace) != "":
		case strings.HasPrefix(s.rest, "/*"):
			_, s.rest, _ = strings.Cut(s.rest[2:], "*/")
		case s.rest[0] == '#' && s.inFile && skipped:
			_, s.rest, _ = strings.Cut(s.rest, "\n")
		case s.rest[0] == '/':
			s.rest = s.rest[min(2, len(s.rest)):] // Java skips the next character, even a newline
			s.take(func(r rune) bool { return r != '\n' && r != '\r' })
		default:
			return skipped
		}
	}
	return skipped
}

// quoted reads up to the closing quote or the end of the line.
func (s *scanner) quoted(quote byte) (_ string, closed bool) {
	var text strings.Builder
	for s.rest != "" {
		switch c := s.byte(); {
		case c == quote, c == '\n', c == '\r':
			return text.String(), c == quote
		case c == '\\' && s.rest != "":
			text.WriteString(s.escape())
		default:
			text.WriteByte(c)
		}
	}
	return text.String(), false
}

// escape parses what follows a backslash: an octal number up to 377, a C escape letter, or a literal character.
func (s *scanner) escape() string {
	var r rune
	digits := 0
	for ; digits < 3 && r < 0o40 && s.rest != "" && '0' <= s.rest[0] && s.rest[0] <= '7'; digits++ {
		r = r<<3 | rune(s.byte()-'0')
	}
	if digits > 0 {
		return string(r)
	}
	c := s.byte()
	if i := strings.IndexByte("abfnrtv", c); i >= 0 {
		c = "\a\b\f\n\r\t\v"[i]
	}
	return string([]byte{c})
}
