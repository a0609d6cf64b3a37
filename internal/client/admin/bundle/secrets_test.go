package bundle

import (
	"encoding/json"
	"testing"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

func TestHideSecrets(t *testing.T) {
	f := func(key, value, want string) {
		t.Helper()
		c := &admin.Configs{
			Resource: admin.ConfigResource{Kind: admin.BrokerConfigs, Name: "1"},
			Configs:  []admin.Config{{Key: key, Value: &value, Default: &value}},
		}
		hideSecrets(c)
		if got := c.Configs[0]; *got.Value != want || *got.Default != want {
			t.Errorf("%s=%s: got %q and %q, want %q", key, value, *got.Value, *got.Default, want)
		}
	}
	const url = "sasl.oauthbearer.token.endpoint.url"
	f("listeners", "A://h:1,B://[::1]:2", "A://h:1,B://[::1]:2")
	f("controller.quorum.voters", "1@h:9093", "1@h:9093")
	f("gregor.tier", "s3://logs/prod", "s3://logs/prod")
	f("gregor.tier", "s3://id:se/cr@et @logs/prod?endpoint=x", "s3://[hidden]@logs/prod?[hidden]")
	f("gregor.tier", "s3://logs?endpoint=https://id:secret@host", "s3://[hidden]")
	f(url, "https://id:sec?ret@host", "https://[hidden]")
	f(url, "https://host/secret#secret", "https://host/[hidden]")
	f("listener.name.a.oauthbearer."+url, "https://id:secret@host", "https://[hidden]@host")
	f("sasl.kerberos.kinit.cmd", "/usr/bin/kinit", "/usr/bin/kinit")
	f("sasl.kerberos.kinit.cmd", "login -p secret", "[hidden]")
	f("ssl.key.password", "123", "[hidden]") // even if a broker has not withheld it
	f("vendor.api.key", "123", "[hidden]")
	f("vendor.enable", "true", "true")
}

func TestRedactKeepsJSONValid(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		line, _ := json.Marshal([]string{text, "a@b?c"})
		var got []string
		if err := json.Unmarshal(redact(line), &got); err != nil || got[0] != want || got[1] != "a@b?c" {
			t.Errorf("%s: got %q and %v, want %q", text, got, err, want)
		}
	}
	f("s3://logs/prod is full", "s3://logs/prod is full")
	f(`Get "https://id:p&<@ss@host/x?a=1&b=2": refused`, `Get "https://[hidden]@host/x?[hidden]": refused`)
	f(`http://h?token=a\`, `http://h?[hidden]`)
	f(`http://a:b\@h and http://h#c`, `http://[hidden]@h and http://h#[hidden]`)
}
