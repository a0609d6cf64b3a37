package tlsconf

import (
	"crypto/x509"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// form returns the settings for a file in testdata/forms as a keystore or truststore.
func form(store, file string) string {
	text := fmt.Sprintf("ssl.%s.location=testdata/forms/%s\nssl.%[1]s.", store, file)
	if strings.HasSuffix(file, ".pem") {
		return text + "type=PEM"
	}
	return text + "password=store-secret"
}

func TestKeystoreForms(t *testing.T) {
	client := mustClient(form("truststore", "ca.pem")).Client("b")
	f := func(file, want string, lines ...string) {
		t.Helper()
		s, err := load(Options{}, slices.Insert(lines, 0, form("keystore", file))...)
		contains(t, err, want)
		if err == nil {
			contains(t, connect(client, s), "User:")
		}
	}
	for _, name := range []string{"nomac", "sha384", "plain", "rc", "des"} {
		f("key-"+name+".p12", ok)
		f("key-"+name+".p12", "password is wrong", storePassword+"x")
	}
	f("nss.p12", ok) // in BER
	f("imported.p12", ok, keyPassword)
	f("separate.p12", ok, keyPassword)
	f("separate.p12", "ssl.key.password does not decrypt")
	f("empty.p12", ok, "ssl.keystore.password=")
	f("unicode.p12", ok, `ssl.keystore.password=p\u00e4ssw\u00f6rd\u20ac`)
	f("camellia.p12", "the cipher 1.2.392.200011.61.1.1.1.2 is not supported: export the file again")
	f("key-rc.p12", "the file is binary, not PEM", pemType, "ssl.keystore.password=")
}

func TestTruststoreForms(t *testing.T) {
	f := func(file, want string, lines ...string) {
		t.Helper()
		c, err := load(Options{ClientOnly: true}, slices.Insert(lines, 0, form("truststore", file))...)
		if err != nil {
			contains(t, err, want)
			return
		}
		var names []string
		for _, cert := range c.trusted {
			names = append(names, cert.Subject.CommonName)
		}
		contains(t, fmt.Sprint(slices.Sorted(slices.Values(names)), len(c.Warnings()), c.skipped), want)
	}
	const noPassword = "ssl.truststore.password="
	f("imported.p12", "[b ca] 0")
	f("separate.p12", "[b ca] 0")
	f("key-nomac.p12", "[b] 0")
	f("unmarked.p12", "[ca] 0")
	f("cacerts.p12", "[ca] 0")
	f("cacerts.p12", "[ca] 0", noPassword)
	f("clear.p12", "[ca] 0", noPassword)
	f("clear.p12", "password is wrong", noPassword+"x")
	for _, file := range []string{"bundle.pem", "bundle.p12", "bundle.jks"} {
		f(file, "[ca] 1")
		f(file, `"CN=odd": x509: `)
	}
	f("odd.pem", `no usable certificate: certificate 1, "CN=odd"`)
	f("trusted.pem", `[ca] 1 [certificate 2, "CN=b": its trust settings reject it`)

	contains(t, connect(mustClient(form("truststore", "bundle.pem")).Client("pss"), mustServer(form("keystore", "pss.pem"))), "bundle.pem skips certificate 1")
}

func TestTruncatedPKCS12(t *testing.T) {
	data := must(os.ReadFile("testdata/forms/nss.p12"))
	for size := range len(data) {
		if _, err := (source{data: security.Hide(string(data[:size])), roundsMax: 1}).open(); err == nil || strings.Contains(err.Error(), "rounds") {
			t.Fatalf("%d bytes: got %v", size, err)
		}
	}
}

func TestSavedPEM(t *testing.T) {
	text := string(must(os.ReadFile("testdata/sec1.pem")))
	var wide []byte
	for _, unit := range utf16.Encode([]rune("\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"))) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	for _, saved := range []string{"\ufeff" + text, string(wide), strings.ReplaceAll(text, "\n", "\r"), "B\xfcro\n" + text} {
		st, err := source{pem: true, forKeys: true, data: security.Hide(saved)}.open()
		if err != nil || len(st.entries[0].chain) != 2 {
			t.Errorf("%.20q: %v", saved, err)
		}
	}
}

func TestPSSWithLongestSalt(t *testing.T) {
	f := func(file, ca, asServer, asClient string) {
		t.Helper()
		peer := mustServer(form("keystore", file), form("truststore", "ca.pem"))
		own := mustServer(form("keystore", "key-plain.p12"), form("truststore", ca), "ssl.client.auth=required", "ssl.endpoint.identification.algorithm=")
		contains(t, connect(own.Client(""), peer), asServer)
		contains(t, connect(peer.Client("b"), own), asClient)
	}
	f("pss.pem", "pss-ca.pem", "User:", "User:CN=pss")
	f("pss.pem", "pss-other-ca.pem", "unknown authority", "unknown authority") // same name, different key
	f("pss-server.pem", "pss-ca.pem", "User:", "incompatible key usage")
	f("pss-below.pem", "pss-ca.pem", "x509: ", "x509: ")

	for mode, want := range map[string]string{"required": "didn't provide a certificate", "requested": "User:ANONYMOUS"} {
		own := mustServer(form("keystore", "key-plain.p12"), form("truststore", "pss-ca.pem"), "ssl.client.auth="+mode)
		contains(t, connect(mustClient(form("truststore", "ca.pem")).Client("b"), own), want)
	}
	bubble.Test(t, func(t *testing.T) {
		time.Sleep(200 * 365 * 24 * time.Hour)
		contains(t, connect(mustClient(form("truststore", "pss-ca.pem")).Client("pss"), mustServer(form("keystore", "pss.pem"))), "expired")
	})
}

func TestWildcards(t *testing.T) {
	f := func(name, host string, want bool, excluded ...string) {
		t.Helper()
		if err := verifyHost([]*x509.Certificate{{DNSNames: []string{name}}, {ExcludedDNSDomains: excluded}}, host); (err == nil) != want {
			t.Errorf("%s for %s: got %v", name, host, err)
		}
	}
	f("kafka-*.example.org", "Kafka-1.example.org", true)
	f("*-kafka.example.org", "a-kafka.example.org.", true)
	f("k*f*a.example.org", "kafka.example.org", true)
	f("ab*ba.example.org", "aba.example.org", false)
	f("kafka-*.example.org", "kafka-1.a.example.org", false)
	f("kafka-*.example.org", "other-1.example.org", false)
	f("kafka.*.org", "kafka.example.org", false)
	f("kafka*", "kafka1", false)
	f("1*.0.0.1", "127.0.0.1", false)
	f("kafka-*.example.org", "kafka-1.example.org", false, "kafka-1.example.org")
}
