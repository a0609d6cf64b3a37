// Package jaas reads the value of sasl.jaas.config. (Kafka class JaasConfig, whose texts the errors have.)
//
//	LoginModule flag key=value key="another value" ;
//
// Words, quotes and comments are those of Java's StreamTokenizer: a value that begins with a digit, or has a sign
// other than . - _ $ in it, needs quotes.
package jaas

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/gregor-kafka/gregor/internal/security"
)

// An Entry is a login module with its options. The control flag means nothing where there is one module.
type Entry struct {
	Module  string
	Options map[string]security.Secret
}

// Option returns the value of an option, "" if it has none.
func (e Entry) Option(key string) string { return e.Options[key].Reveal() }

// WithPrefix returns the values of the options that begin with prefix, by the rest of their keys.
func (e Entry) WithPrefix(prefix string) map[string]string {
	found := map[string]string{}
	for key, value := range e.Options {
		if rest, ok := strings.CutPrefix(key, prefix); ok {
			found[rest] = value.Reveal()
		}
	}
	return found
}

// A syntaxError has a text of Kafka's.
type syntaxError string

func (e syntaxError) Error() string { return string(e) }

// Parse reads exactly one entry. An error shows no value.
func Parse(text string) (entry Entry, err error) {
	s, count := scanner{text}, 0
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

// entry reads what follows the name of a module.
func (s *scanner) entry(module string) (Entry, error) {
	switch flag := s.next(); {
	case flag.kind == end:
		return Entry{}, syntaxError("Login module control flag not specified in JAAS config")
	case flag.kind != word:
		return Entry{}, syntaxError("Login module control flag is not available in the JAAS config")
	case !slices.Contains([]string{"REQUIRED", "REQUISITE", "SUFFICIENT", "OPTIONAL"}, strings.ToUpper(flag.text)):
		return Entry{}, syntaxError("Invalid login module control flag '" + flag.text + "' in JAAS config")
	}
	e := Entry{module, map[string]security.Secret{}}
	for key := s.next(); key.kind != semicolon; key = s.next() {
		if key.kind == end {
			return Entry{}, syntaxError("JAAS config entry not terminated by semi-colon")
		}
		sign, value := s.next(), s.next()
		if key.kind != word || sign.kind != equals || value.kind != word {
			if !key.apart || key.kind != word || sign.kind != equals {
				key.text = security.Hidden // likely the rest of a password whose quotes are wrong
			}
			return Entry{}, syntaxError("Value not specified for key '" + key.text + "' in JAAS config")
		}
		e.Options[key.text] = security.Hide(value.text)
	}
	return e, nil
}

type kind int

const (
	end  kind = iota
	word      // quoted or not
	equals
	semicolon
	other // a number or another sign, which fit nowhere
)

type token struct {
	kind  kind
	text  string // of a word
	apart bool   // space is in front of it
}

type scanner struct{ rest string }

func (s *scanner) next() token {
	t := token{apart: s.skip()}
	if s.rest == "" {
		return t
	}
	if first, _ := utf8.DecodeRuneInString(s.rest); isLetter(first) {
		return token{word, s.take(inWord), t.apart}
	}
	switch c := s.byte(); c {
	case '"', '\'':
		t.kind, t.text = word, s.quoted(c)
	case '=':
		t.kind = equals
	case ';':
		t.kind = semicolon
	default:
		t.kind = other
	}
	return t
}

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

// skip passes space and comments. One slash is enough to begin a comment.
func (s *scanner) skip() (skipped bool) {
	for ; s.rest != ""; skipped = true {
		switch {
		case s.rest[0] <= ' ':
			s.byte()
		case strings.HasPrefix(s.rest, "/*"):
			_, s.rest, _ = strings.Cut(s.rest[2:], "*/")
		case s.rest[0] == '/':
			s.rest = s.rest[min(2, len(s.rest)):] // Java passes the next character even if it ends the line
			s.take(func(r rune) bool { return r != '\n' && r != '\r' })
		default:
			return skipped
		}
	}
	return skipped
}

// quoted reads up to the closing quote or the end of the line.
func (s *scanner) quoted(quote byte) string {
	var text strings.Builder
	for s.rest != "" {
		switch c := s.byte(); {
		case c == quote, c == '\n', c == '\r':
			return text.String()
		case c == '\\' && s.rest != "":
			text.WriteString(s.escape())
		default:
			text.WriteByte(c)
		}
	}
	return text.String()
}

// escape reads what follows a backslash: an octal number up to 377, a letter of C's, or what stands for itself.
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
