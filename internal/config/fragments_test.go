package config

import (
	"fmt"
	"strings"
	"testing"
)

// Each secret in these tests contains "hunter".
const (
	pastedKey = "-----BEGIN PRIVATE KEY-----\nMIGHhunterAgEAMBMGByqGSM49\n+hunter/AwEHBG0wawIBAQQg\nhunterQg==\n-----END PRIVATE KEY-----\n"
	plainJAAS = "listener.name.a.plain.sasl.jaas.config="
	plainLine = "org.apache.kafka.common.security.plain.PlainLoginModule required"
)

// loadShown returns the error of a configuration. It fails the test if anything that a node would show has the secret.
func loadShown(t *testing.T, text string, overrides ...string) error {
	t.Helper()
	b, r := Load(Input{Text: strings.NewReader(text), Source: "f", Overrides: overrides, Defaults: NodeDefaults()})
	shown := fmt.Sprint(r.Problems(), r.Summary(SeverityWarning), r.Summary(SeverityInfo), r.Origins())
	for name := range b.static {
		shown += name // DescribeConfigs lists these
	}
	client, err := ParseClient(strings.NewReader(text), "f")
	if shown += fmt.Sprint(err, client.Hints()); strings.Contains(shown, "hunter") {
		t.Errorf("%q: the secret is in %s", text, shown)
	}
	return r.Err()
}

func TestContinuedSecretIsRejected(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		_, clientErr := ParseClient(strings.NewReader(text), "f")
		for _, err := range []error{loadShown(t, text), clientErr} {
			if err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "\n") {
				t.Errorf("%q: got %v, want one error that starts with %q", text, err, want)
			}
		}
	}
	const pem, jaas, password = "this line is part of a PEM", "this line is part of a JAAS", "this line is not a setting"
	f("ssl.keystore.key="+pastedKey, "f:2: "+pem)
	f("ssl.keystore.key=\n"+pastedKey, "f:2: "+pem)
	f("vendor.pem="+pastedKey, "f:2: "+pem)
	f("ssl.keystore.key="+strings.ReplaceAll(pastedKey, "\n", "\\ \r\n"), "f:2: "+pem)
	f("ssl.keystore.key="+strings.Replace(pastedKey, "\n", "\\\n", 2), "f:4: "+pem)
	f(plainJAAS+plainLine+"\n  user_hunter=\"hunter;2\";", "f:2: "+jaas)
	f(plainJAAS+plainLine+" \\\n user_a=\"a;b\" password=\n\"hunter2\";", "f:3: "+jaas)
	f(plainJAAS+"\n"+plainLine+"\npassword=\"hunter2\";", "f:2: "+jaas)
	f("ssl.key.password=abc\nhunter2", "f:2: "+password)
	f("ssl.key.password=\nhunter.two", "f:2: "+password)
	f("delegation.token.secret.key=abc\\\ndef\nhunterQg==", "f:3: "+password)
	f("hunter2=\\uZ", `f:1: \u needs`)
}

func TestPossibleFragmentIsNotShown(t *testing.T) {
	for _, text := range []string{
		"ssl.key.password=abc\nhunter two",
		"ssl.key.password=abc\nhunter=2\nhunter=3",
		"ssl.key.password=abc\n\nhunter2",
		"ssl.key.passwordhunter2",
		"#ssl.keystore.key=" + pastedKey,
		"#ssl.keystore.key=" + strings.ReplaceAll(pastedKey, "\n", "\\\n"),
	} {
		if err := loadShown(t, text); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
	_, warnings, _ := Parse(strings.NewReader("\nhunter2\nvendor.key=1"), "f", NodeDefaults())
	if got := fmt.Sprint(warnings); !strings.Contains(got, "secret): f:2") || !strings.Contains(got, "ignored: vendor.key") {
		t.Errorf("got %s, want the line of the first key and the name of the second", got)
	}
}

func TestErrorsOmitAppendedSecrets(t *testing.T) {
	for _, err := range []error{
		loadShown(t, "num.partitions=3\\\nssl.key.password=hunter2"),
		loadShown(t, "num.partitions=3\\\ndelegation.token.secret.key=hunter2"),
		loadShown(t, "", "ssl.key.password:hunter2"),
	} {
		if err == nil {
			t.Error("got no error")
		}
	}
}

func TestSettingsAfterASecretAreAccepted(t *testing.T) {
	for _, text := range []string{
		"ssl.key.password=abc\nacks=all",
		"ssl.key.password=abc\nacks all",
		"ssl.key.password=abc\nssl.endpoint.identification.algorithm",
		"sasl.jaas.config=\nacks=all",
		"sasl.jaas.config=" + plainLine + " \\\n password=\"a\";\nretries=3",
		"ssl.keystore.key=" + strings.ReplaceAll(pastedKey, "\n", "\\\n") + "\nacks=all",
	} {
		if _, err := ParseClient(strings.NewReader(text), "f"); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}
