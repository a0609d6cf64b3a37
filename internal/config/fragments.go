package config

import (
	"errors"
	"iter"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/lazy"
	"github.com/gregor-kafka/gregor/internal/support/properties"
)

// In a properties file, a line break without a backslash ends a value. If that value is a secret, its remaining lines become
// keys, which this file calls fragments. Two rules keep them out of logs and messages:
//
//   - A file is rejected at the first line that evidently continues a secret.
//   - Not every fragment is evident, so a message quotes an unknown key only if it has the form of a key.

var (
	keyForm      = lazy.Regexp(`^([A-Za-z][\w-]*(\.[\w-]+)+|[A-Z]+(_[A-Z0-9]+)+)$`) // base64 has no dots
	quotedOption = lazy.Regexp(`"(\\.|[^"\\])*"`)
)

const (
	pemBegin    = "-----BEGIN"
	pemEnd      = "-----END"
	loginModule = "LoginModule"
)

// ParseProperties is properties.ParseText for a file that may have secrets. At a line that continues the secret before it,
// it yields an empty entry with a *properties.SyntaxError, and stops. No error contains text of the file.
func ParseProperties(text string) iter.Seq2[properties.Entry, error] {
	return func(yield func(properties.Entry, error) bool) {
		var previous properties.Entry
		for e, err := range properties.ParseText(text) {
			if reason := continuesSecret(previous, e); reason != "" {
				yield(properties.Entry{}, &properties.SyntaxError{Line: e.Line, Reason: reason})
				return
			}
			if !yield(e, err) {
				return
			}
			previous = e
		}
	}
}

// continuesSecret explains why e is the rest of the value before it. It returns "" if e may be a setting of its own.
func continuesSecret(previous, e properties.Entry) (reason string) {
	const remedy = "; end every line of the value except the last with a backslash, and put no space after it"
	_, known := Lookup(ScopeBroker, e.Key)
	startsModule := strings.HasSuffix(e.Key, loginModule) && !e.HasSeparator
	isWord := !e.HasSeparator && e.Value == ""
	isPadded := e.HasSeparator && e.Value == "=" // base64
	followsSecret := e.Line == previous.LastLine+1 && IsSecretKey(previous.Key)
	switch {
	case known:
		return ""
	case startsModule, isOpenJAAS(previous.Value) && !looksLikeKey(e):
		return "this line is part of a JAAS entry, but is read as a key" + remedy
	case strings.HasPrefix(e.Key, pemBegin), isOpenPEM(previous.Value) && !looksLikeKey(e):
		return "this line is part of a PEM key or certificate, but is read as a key" + remedy
	case followsSecret && (isWord || isPadded):
		return "this line is not a setting, and seems to continue the secret on the line before; join the two lines, or remove this one"
	}
	return ""
}

func isOpenPEM(value string) bool {
	return strings.Count(value, pemBegin) > strings.Count(value, pemEnd)
}

func isOpenJAAS(value string) bool {
	return strings.Contains(value, loginModule+" ") && !strings.Contains(quotedOption().ReplaceAllString(value, ""), ";")
}

func looksLikeKey(e properties.Entry) bool {
	isAssigned := e.HasSeparator || e.Value != ""
	return isAssigned && keyForm().MatchString(e.Key)
}

// notShown stands in a message for text that may be secret.
const notShown = "(not shown, because it may be part of a secret)"

// MayBeFragment reports whether the key of an entry neither has the form of a key nor resembles one of Kafka's. A message
// must then name the line instead.
func MayBeFragment(e properties.Entry) bool {
	if _, known := Lookup(ScopeBroker, e.Key); known || looksLikeKey(e) {
		return false
	}
	return !slices.ContainsFunc(Keys(ScopeBroker), func(k *Key) bool { return human.Typos(e.Key, k.Name) <= typosMax })
}

// addFragment reports an unknown key by its line alone.
func (r *Report) addFragment(s *setting) {
	p := s.problem(SeverityWarning, errors.New("unknown configuration key "+notShown))
	p.Key, p.group, p.item = "", "unknown configuration keys, ignored "+notShown, p.Where()
	r.add(p)
}

// leadingKey shortens a malformed setting to its first word, because the rest may be a secret.
func leadingKey(text string) string {
	if end := strings.IndexAny(text, ": \t\r\n="); end >= 0 {
		return text[:end+1] + "..."
	}
	return text
}
