package config

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// chartSecrets returns the Helm chart's copy of the rules.
func chartSecrets() string {
	text := "{{/* Generated from internal/config/secret.go and keys.tsv by make generate. Do not edit. */}}\n"
	for _, rule := range [][2]string{{"secretKeys", secretKeys()}, {"secretValues", secretValues}, {"publicSettings", publicSettings}} {
		text += fmt.Sprintf("{{- define \"gregor.%s\" }}%s{{ end }}\n", rule[0], rule[1])
	}
	return text
}

func TestSecretKeysAgreeWithTheTable(t *testing.T) {
	for _, scope := range scopeOrder {
		for _, k := range allKeys(scope) {
			for _, name := range []string{k.Name, "listener.name.my_net.plain." + k.Name, "KAFKA_" + strings.ToUpper(strings.ReplaceAll(k.Name, ".", "_"))} {
				if got := IsSecret(name, cmp.Or(k.Default, "x")); got != k.Sensitive() {
					t.Errorf("%s: got %t, want %t", name, got, k.Sensitive())
				}
			}
		}
	}
}

func TestIsSecret(t *testing.T) {
	f := func(want bool, name string, values ...string) {
		t.Helper()
		for _, value := range values {
			if got := IsSecret(name, value); got != want || want && !MayBeSecret(ScopeBroker, name, value) {
				t.Errorf("%s=%s: got %t, want %t", name, value, got, want)
			}
		}
	}
	f(true, "rsm.config.storage.aws.secret.access.key", "x")
	f(true, "rsm.config.storage.aws.session.token", "x")
	f(false, "rsm.config.storage.aws.access.key.id", "x")
	f(false, "rsm.config.encryption.key.pairs.a.private.key.file", "/a.pem")
	for _, name := range []string{"gregor.console.schema.registry.url", "sasl.oauthbearer.jwks.endpoint.url"} {
		f(true, name, "https://u:p@h", "https://token@h", "https://u:p/?# q@h", "https://h/?client_secret=x", "https://h/?a=b&api-key=x")
		f(false, name, "", "https://h", "https://h:443/keys/a@example.org", "https://[::1]:443/a@b?appid=1")
	}
	f(true, TierKey, "s3://id:se/cret@b", "s3://b?endpoint=http://u:p@h")
	f(false, TierKey, "s3://b/p?endpoint=http://h:9000&ca-file=/a@b", "file:///a@b")
	f(false, "super.users", "User:spiffe://a;User:b@EXAMPLE.ORG;User:CN=token,O=secret")
	f(true, "ssl.key.password", "https://h", "a=", "a.url=https://h")
	f(false, "ssl.keystore.certificate.chain", "-----BEGIN CERTIFICATE-----\nAA==")
	f(true, "ssl.keystore.certificate.chain", "-----END CERTIFICATE-----\n-----BEGIN EC PRIVATE KEY-----")
	f(false, "sasl.jaas.config", "a.OAuthBearerLoginModule required;")
	f(true, "sasl.jaas.config", `a.PlainLoginModule required user_a="b";`)
}

func TestURLWithPasswordIsNotDescribed(t *testing.T) {
	const key = "sasl.oauthbearer.token.endpoint.url"
	b, _, err := Parse(nil, "", []string{key + "=https://u:hush@h", "listener.name.plaintext.oauthbearer." + key + "=https://public"})
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(b.Describe())
	if err != nil || bytes.Contains(text, []byte("hush")) || !bytes.Contains(text, []byte("https://public")) {
		t.Errorf("got %s, %v", text, err)
	}
}
