package admin

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/support/textfile"
)

// Properties are the security settings of a command line. Unlike a client properties file, which other programs share, they have no
// key without an effect.
type Properties map[string]string

// The keys of Properties that Java's clients lack.
const (
	UserKey         = "sasl.username"
	PasswordKey     = "sasl.password"
	PasswordFileKey = "sasl.password.file"
	TLSKey          = "tls.enabled"

	caKey          = "ssl.ca.location"
	certificateKey = "ssl.certificate.location"
	privateKeyKey  = "ssl.key.location"
	verifyKey      = "enable.ssl.certificate.verification"
	skipVerifyKey  = "tls.insecure_skip_verify"
)

const (
	protocolKey       = "security.protocol"
	mechanismKey      = "sasl.mechanism"
	jaasKey           = "sasl.jaas.config"
	identificationKey = "ssl.endpoint.identification.algorithm"
)

// PropertyNames returns each key of Properties, followed by its other names in librdkafka and rpk.
func PropertyNames() [][]string {
	return [][]string{
		{"client.id"}, {protocolKey}, {mechanismKey, "sasl.mechanisms"}, {UserKey, "user"}, {PasswordKey, "pass"}, {PasswordFileKey}, {jaasKey},
		{"sasl.kerberos.service.name"}, {"sasl.login.callback.handler.class"}, {"sasl.oauthbearer.token.endpoint.url"}, {"sasl.oauthbearer.scope"},
		{"sasl.oauthbearer.client.credentials.client.id", "sasl.oauthbearer.client.id"},
		{"sasl.oauthbearer.client.credentials.client.secret", "sasl.oauthbearer.client.secret"},
		{TLSKey}, {caKey, "tls.ca"}, {certificateKey, "tls.cert"}, {privateKeyKey, "tls.key"}, {"ssl.key.password"},
		{"ssl.truststore.location"}, {"ssl.truststore.type"}, {"ssl.truststore.password"}, {"ssl.truststore.certificates"},
		{"ssl.keystore.location"}, {"ssl.keystore.type"}, {"ssl.keystore.password"}, {"ssl.keystore.key"}, {"ssl.keystore.certificate.chain"},
		{identificationKey}, {"ssl.enabled.protocols"}, {"ssl.cipher.suites"},
	}
}

// Set stores a property under the first of its names. An error never contains a secret.
func (p Properties) Set(name, value string) error {
	on, notBool := strconv.ParseBool(value)
	if name == verifyKey || name == skipVerifyKey {
		if notBool == nil && on == (name == verifyKey) {
			return nil
		}
		return fmt.Errorf("%s: certificates are always verified; name the CA with %s, or skip only the host name with %s=none", name, caKey, identificationKey)
	}
	all := PropertyNames()
	i := slices.IndexFunc(all, func(names []string) bool { return slices.Contains(names, name) })
	if i < 0 {
		if near, ok := human.Nearest(name, slices.Concat(all...)); ok {
			return fmt.Errorf("unknown property %s; did you mean %s?", name, near)
		}
		return fmt.Errorf("property %s would have no effect on this command; -X help lists the keys", name)
	}
	key := all[i][0]
	switch {
	case key == TLSKey && notBool != nil:
		return fmt.Errorf("%s=%s: want true or false", name, value)
	case key == TLSKey:
		value = strconv.FormatBool(on)
	case key == identificationKey && (value == "none" || value == ""):
		value = ""
	case value == "":
		return fmt.Errorf("%s is empty: give a value, or leave it out", name)
	case key == mechanismKey, key == protocolKey:
		value = strings.ToUpper(value)
	}
	if old, ok := p[key]; ok && old != value {
		return fmt.Errorf("%s is given twice, with different values", key)
	}
	p[key] = value
	return nil
}

// IsSecretProperty reports whether the value of a key of Properties must not be stored or shown.
func IsSecretProperty(key string) bool {
	return endsWithAny(key, ".password", ".secret", ".keystore.key", jaasKey)
}

// IsPathProperty reports whether the value of a key of Properties names a file.
func IsPathProperty(key string) bool { return endsWithAny(key, ".location", ".file") }

// first returns the first key with a prefix, or "".
func (p Properties) first(prefix string) string {
	for _, key := range slices.Sorted(maps.Keys(p)) {
		if strings.HasPrefix(key, prefix) {
			return key
		}
	}
	return ""
}

// protocol adds TLS and SASL to the protocol of the file if a property needs them. It never takes them away.
func (p Properties) protocol(configured security.Protocol) (security.Protocol, error) {
	withTLS := configured.TLS() || p[TLSKey] == "true" || p.first("ssl.") != ""
	withSASL := configured.SASL() || p.first("sasl.") != ""
	needed := configured
	switch {
	case withTLS && withSASL:
		needed = security.SASLSSL
	case withTLS:
		needed = security.SSL
	case withSASL:
		needed = security.SASLPlaintext
	}
	switch {
	case p[protocolKey] != "" && needed != configured:
		return needed, fmt.Errorf("%s is %v, but the other settings need %v", protocolKey, configured, needed)
	case p[TLSKey] == "false" && withTLS:
		return needed, fmt.Errorf("%s is false, but the other settings need %v", TLSKey, needed)
	}
	return needed, nil
}

// checkMechanism returns an error for a property that a SASL mechanism would ignore. The mechanism is "" if none is configured.
func (p Properties) checkMechanism(mechanism string) error {
	for prefix, owner := range map[string]string{"sasl.oauthbearer.": "OAUTHBEARER", "sasl.login.": "OAUTHBEARER", "sasl.kerberos.": "GSSAPI"} {
		if key := p.first(prefix); key != "" && mechanism != owner {
			return fmt.Errorf("%s needs %s=%s", key, mechanismKey, owner)
		}
	}
	switch {
	case p[UserKey] == "" && p.first(PasswordKey) != "":
		return fmt.Errorf("a password needs --user or %s", UserKey)
	case p[UserKey] == "":
	case p[jaasKey] != "":
		return fmt.Errorf("%s cannot be combined with --user or %s", jaasKey, UserKey)
	case mechanism != "" && !slices.Contains(passwordMechanisms(true), mechanism):
		return fmt.Errorf("%s=%s: a user with a password needs one of %s", mechanismKey, mechanism, strings.Join(passwordMechanisms(true), ", "))
	case p[PasswordKey] == "":
		return fmt.Errorf("user %q has no password", p[UserKey])
	}
	return nil
}

// inJavaKeys returns the properties with Java's stores in place of PEM files, and without the user's credentials.
func (p Properties) inJavaKeys() (Properties, error) {
	java := maps.Clone(p)
	for store, key := range map[string]string{"ssl.truststore.": p.first(caKey), "ssl.keystore.": cmp.Or(p.first(certificateKey), p.first(privateKeyKey))} {
		if key == "" {
			continue
		}
		if other := p.first(store); other != "" {
			return nil, fmt.Errorf("%s cannot be combined with %s", key, other)
		}
		java[store+"type"], java[store+"location"], java[store+"password"] = "PEM", "", ""
	}
	if (p[certificateKey] == "") != (p[privateKeyKey] == "") {
		return nil, fmt.Errorf("a client certificate needs both %s and %s", certificateKey, privateKeyKey)
	}
	for key, inline := range map[string]string{caKey: "ssl.truststore.certificates", certificateKey: "ssl.keystore.certificate.chain", privateKeyKey: "ssl.keystore.key"} {
		if p[key] == "" {
			continue
		}
		text, err := textfile.ReadFile(p[key])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
		}
		if !strings.Contains(string(text), "-----BEGIN") {
			return nil, fmt.Errorf("%s: %s is not a PEM file", key, p[key])
		}
		java[inline] = string(text)
	}
	if file := p[privateKeyKey]; file != "" && file == p[certificateKey] { // one file has both
		java["ssl.keystore.location"], java["ssl.keystore.key"], java["ssl.keystore.certificate.chain"] = file, "", ""
	}
	for _, key := range []string{UserKey, PasswordKey, PasswordFileKey, TLSKey, caKey, certificateKey, privateKeyKey} {
		delete(java, key)
	}
	_, err := config.NewClient(java, "-X") // reports a mistake without the line numbers of a file
	return java, err
}
