package mirroring

import (
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/lazy"
)

// Applies reports whether a mirror uses a key of a Kafka client properties file. Definition.Properties may have no others.
func Applies(key string) bool {
	return key == "security.protocol" || key == "client.id" || strings.HasPrefix(key, "ssl.") || strings.HasPrefix(key, "sasl.")
}

// A Reference takes the place of a secret, because the metadata log is not encrypted.
// It names a value in a file on the brokers, in the syntax of Kafka's config providers: ${file:PATH:KEY} is a key of a
// properties file, and ${directory:DIR:FILE} is the content of a file. The file must be inside gregor.mirror.secrets.dirs.
type Reference struct {
	Directory  bool
	Path, Name string
}

var referenceSyntax = lazy.Regexp(`^\$\{(file|directory):([^{}\n]+):([^{}:\n]+)\}$`)

// ParseReference parses a value that consists of one reference.
func ParseReference(value string) (Reference, bool) {
	m := referenceSyntax().FindStringSubmatch(strings.TrimSpace(value))
	if m == nil {
		return Reference{}, false
	}
	return Reference{Directory: m[1] == "directory", Path: m[2], Name: m[3]}, true
}

// IsReference reports whether the whole value is one Reference.
func IsReference(value string) bool {
	_, ok := ParseReference(value)
	return ok
}
