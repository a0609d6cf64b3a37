package bundle

import (
	"bytes"
	"regexp"
	"strings"
	"sync"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// hideSecrets replaces the values of configs that can hold a secret. It also shortens URLs and commands, because an archive goes to outsiders.
func hideSecrets(c *admin.Configs) {
	scope, _ := c.Resource.Kind.Scope()
	for i := range c.Configs {
		entry := &c.Configs[i]
		for _, value := range []**string{&entry.Value, &entry.Default} {
			if *value != nil {
				*value = new(shownValue(scope, entry.Key, **value))
			}
		}
	}
}

// shownValue returns what the archive may have of a config's value.
func shownValue(scope config.Scope, name, value string) string {
	key, _ := config.Lookup(scope, name)
	scheme, rest, isURL := strings.Cut(value, "://")
	switch {
	case value == "", value == "true", value == "false":
		return value
	case config.MayBeSecret(scope, name, scheme), strings.HasSuffix(key.Name, ".cmd") && value != key.Default:
		return security.Hidden
	case !isURL:
		return value
	}
	// A password may have characters that are not escaped, so the URL is not parsed.
	at, query := strings.LastIndexByte(rest, '@'), strings.IndexAny(rest, "?#")
	if query >= 0 && query < at {
		return scheme + "://" + security.Hidden
	}
	if query >= 0 {
		rest = rest[:query+1] + security.Hidden
	}
	if at >= 0 {
		rest = security.Hidden + rest[at:]
	}
	if host, path, _ := strings.Cut(rest, "/"); path != "" && strings.HasSuffix(key.Name, ".url") { // a path can be a token too
		rest = host + "/" + security.Hidden
	}
	return scheme + "://" + rest
}

// The patterns end at white space and at a quote, and include whole escape sequences, so that JSON and metrics stay valid.
var urlParts = sync.OnceValues(func() (user, query *regexp.Regexp) {
	return regexp.MustCompile(`://(?:[^\s"\\]|\\[^"])*@`), regexp.MustCompile(`(://[^\s"?#]*[?#])(?:[^\s"\\]|\\[^"])+`)
})

// redact hides the user information and the query of each URL in a text, because the text of an error can quote a config.
func redact(text []byte) []byte {
	if !bytes.Contains(text, []byte("://")) {
		return text
	}
	user, query := urlParts()
	text = user.ReplaceAll(text, []byte("://"+security.Hidden+"@"))
	return query.ReplaceAll(text, []byte("${1}"+security.Hidden))
}
