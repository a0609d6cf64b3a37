package jaas

import (
	"fmt"
	"maps"
	"net/url"
	"os"
	"strings"
	"sync"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// OptionsVariable is the environment variable from which Kafka's scripts take options for Java.
const OptionsVariable = "KAFKA_OPTS"

// A Runtime stands in for the parts of the Java runtime that SASL depends on: the system properties, and JAAS files,
// which are read only once. The zero value has no properties. It is safe for concurrent use.
type Runtime struct {
	properties map[string]security.Secret
	files      sync.Map // path -> File
}

// NewRuntime returns a Runtime with the -Dkey=value options in a value of OptionsVariable. It ignores other options.
func NewRuntime(options string) *Runtime {
	r := &Runtime{properties: map[string]security.Secret{}}
	for _, option := range splitOptions(options) {
		if property, ok := strings.CutPrefix(option, "-D"); ok {
			key, value, _ := strings.Cut(property, "=")
			r.properties[key] = security.Hide(value)
		}
	}
	return r
}

// splitOptions splits at white space. It also removes the quotes that compose files and env files leave in a variable,
// whether they enclose a value or several options.
func splitOptions(text string) (options []string) {
	const space = " \t\r\n"
	for text = strings.TrimLeft(text, space); text != ""; text = strings.TrimLeft(text, space) {
		size := strings.IndexAny(text+" ", space)
		option, rest := text[:size], text[size:]
		i := strings.IndexByte(option, '=') + 1
		if isQuote(option[0]) {
			if inside, after, closed := strings.Cut(text[1:], text[:1]); closed {
				text = inside + " " + after
				continue
			}
		} else if i > 0 && i < size && isQuote(option[i]) {
			if inside, after, closed := strings.Cut(text[i+1:], text[i:i+1]); closed {
				option, rest = option[:i]+inside, after
			}
		}
		options, text = append(options, option), rest
	}
	return options
}

func isQuote(c byte) bool { return c == '"' || c == '\'' }

// Path returns the file that a system property names, or "". As in Java, the value can be a file: URL, and can start
// with an equals sign.
func (r *Runtime) Path(property string) string {
	path := strings.TrimPrefix(r.properties[property].Reveal(), "=")
	if expanded, ok := r.expand(path); ok {
		path = expanded
	}
	if u, err := url.Parse(path); err == nil && u.Scheme == "file" {
		return u.Opaque + u.Path
	}
	return path
}

// File returns the JAAS file at path. After the first success it does not read the file again, so an edit takes effect
// at a restart, and not at whichever configuration change comes next.
func (r *Runtime) File(path string, readFile func(string) ([]byte, error)) (File, error) {
	if f, ok := r.files.Load(path); ok {
		return f.(File), nil
	}
	data, err := readFile(path)
	if err != nil {
		return nil, err
	}
	f, err := ParseFile(path, data)
	if err == nil {
		r.files.Store(path, f)
	}
	return f, err
}

// Expand returns an entry of a file with each ${key} in its values replaced by that system property.
func (r *Runtime) Expand(e Entry) (Entry, error) {
	e.Options = maps.Clone(e.Options)
	for key, value := range e.Options {
		expanded, ok := r.expand(value.Reveal())
		if !ok {
			return e, fmt.Errorf("%s: the option %q has a ${NAME} that is not defined; add -DNAME=VALUE to %s", e.Position, key, OptionsVariable)
		}
		e.Options[key] = security.Hide(expanded)
	}
	return e, nil
}

func (r *Runtime) expand(text string) (expanded string, ok bool) {
	for {
		before, rest, _ := strings.Cut(text, "${")
		key, after, closed := strings.Cut(rest, "}")
		if !closed {
			return expanded + text, true
		}
		value, ok := r.property(key)
		if !ok {
			return "", false
		}
		expanded, text = expanded+before+value, after
	}
}

func (r *Runtime) property(key string) (value string, ok bool) {
	if value, ok := r.properties[key]; ok {
		return value.Reveal(), true
	}
	switch key {
	case "/", "file.separator":
		value = string(os.PathSeparator)
	case "user.home":
		value, _ = os.UserHomeDir()
	case "user.dir":
		value, _ = os.Getwd()
	}
	return value, value != ""
}
