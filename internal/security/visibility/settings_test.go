package visibility

import (
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/security/acl"
)

func TestLoginsInDescribedConfigs(t *testing.T) {
	const named = "listener.security.protocol.map=IN:PLAINTEXT,OUT:SASL_SSL,TLS:SSL,C:PLAINTEXT controller.listener.names=C inter.broker.listener.name=in "
	for text, want := range map[string]acl.Logins{
		"":                                 acl.LoginsUnknown,
		"listeners=UNMAPPED://:1":          acl.LoginsUnknown,
		"listeners=PLAINTEXT://:1":         acl.NoLogins,
		"listeners=SASL_PLAINTEXT://:1":    acl.OnlyLogins,
		named + "listeners=IN://:1,C://:2": acl.NoLogins,

		named + "listeners=IN://:1,out://:2,C://:3":                                                  acl.AllLogins,
		named + "listeners=IN://:1,OUT://:2,TLS://:3":                                                acl.SomeLogins,
		named + "listeners=TLS://:1 ssl.client.auth=requested":                                       acl.NoLogins,
		named + "listeners=TLS://:1 ssl.client.auth=required":                                        acl.OnlyLogins,
		named + "listeners=TLS://:1 ssl.client.auth=none listener.name.tls.ssl.client.auth=required": acl.OnlyLogins,
		named + "listeners=IN://localhost:1,OUT://:2":                                                acl.OnlyLogins,
	} {
		configs := map[string]string{}
		for field := range strings.FieldsSeq(text) {
			key, value, _ := strings.Cut(field, "=")
			configs[key] = value
		}
		if got := loginsIn(configs); got != want {
			t.Errorf("%s: got %d, want %d", text, got, want)
		}
	}
}
