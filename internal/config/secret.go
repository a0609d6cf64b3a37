package config

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// This file decides which configs are secret. The rules are regular expressions, because the Helm chart's copy is generated from them.

const (
	// secretEndings match the secrets that keys.tsv lacks: those of storage plugins, of clients and of other vendors.
	secretEndings = `passwords?|passphrase|secret|\.token|\.key|\.key\.pem|(jaas|oauthbearer)\.config|user\.info|credentials\.json|connection\.string`

	// secretValues matches a value that is secret under any key.
	secretValues = `(?i)PRIVATE KEY-----` +
		`|://[^/?#\s,;]*@` + // a URL with credentials
		`|://[^/\s:\[,;]*:\d*[^\d/\s,;?&].*@` + // the same with a password that is not escaped
		`|(password|secret|token|accountkey|sharedaccesssignature|^sig|\suser_[^\s=]+|[?&][\w.-]*(key|sig|signature))\s*=\s*["']?[^\s"';&=]` // a JAAS option, a URL's parameter, or one of Azure's secrets

	// publicSettings matches KEY=VALUE if the key can hold a secret but this value has none.
	publicSettings = `(?s)^[^=]*(=\s*$|\.url=\s*https?://|\.certificate(s|\.chain)=.*CERTIFICATE-----|jaas\.config=\s*[\w.]+LoginModule\s+required\s*;\s*$)`
)

// secretKeys returns the expression for the keys that can hold a secret, with any prefix.
func secretKeys() string {
	var names []string
	for name, k := range loadTable().byName[ScopeBroker] {
		if k.Sensitive() {
			names = append(names, regexp.QuoteMeta(name))
		}
	}
	slices.Sort(names)
	return "(" + strings.Join(names, "|") + "|" + secretEndings + ")$"
}

var (
	secretKeyPattern     = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(secretKeys()) })
	secretValuePattern   = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(secretValues) })
	publicSettingPattern = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(publicSettings) })
)

// IsSecretKey reports whether a key of a broker or a client is meant for secrets. It may be written like an environment variable.
func IsSecretKey(name string) bool { return secretKeyPattern().MatchString(dotted(name)) }

// IsSecret reports whether a setting is known to have a secret, so that it must not be stored where others can read it.
func IsSecret(name, value string) bool {
	return containsSecret(value) || IsSecretKey(name) && !publicSettingPattern().MatchString(dotted(name)+"="+value)
}

// MayBeSecret reports whether a value must not be shown. As in Kafka, that includes unknown keys and all keys of the type password.
func MayBeSecret(scope Scope, name, value string) bool {
	k, known := Lookup(scope, name)
	return !known || k.Sensitive() || containsSecret(value)
}

func containsSecret(value string) bool {
	return strings.ContainsAny(value, " @=") && secretValuePattern().MatchString(value) // most values need no search
}

// containsSecretSetting reports whether a value includes KEY=VALUE for a key that is meant for secrets.
func containsSecretSetting(value string) bool {
	parts := strings.Split(value, "=")
	return slices.ContainsFunc(parts[:len(parts)-1], func(before string) bool { return IsSecretKey(strings.TrimSpace(before)) })
}

// dotted returns the key that a name in the style of an environment variable stands for.
func dotted(name string) string { return strings.ReplaceAll(strings.ToLower(name), "_", ".") }
