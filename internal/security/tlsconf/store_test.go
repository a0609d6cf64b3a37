package tlsconf

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

const (
	pemType       = "ssl.keystore.type=PEM"
	storePassword = "ssl.keystore.password=store-secret"
	keyPassword   = "ssl.key.password=key-secret"
)

func TestKeystores(t *testing.T) {
	client := mustClient("ssl.truststore.location=testdata/trust.jks", "ssl.endpoint.identification.algorithm=").Client("")
	f := func(file, want string, lines ...string) {
		t.Helper()
		s, err := load(Options{}, append(lines, "ssl.keystore.location=testdata/"+file)...)
		contains(t, err, want)
		if err == nil {
			contains(t, connect(client, s), "User:") // succeeds only if the intermediate CA is sent
		}
		if text := fmt.Sprintf("%v %+v", err, s); strings.Contains(text, "secret") || strings.Contains(text, "BEGIN") {
			t.Errorf("a secret leaked into %s", text)
		}
	}
	f("sec1.pem", ok, pemType)
	f("pkcs1.pem", ok, pemType)
	f("aes.pem", ok, pemType, keyPassword)
	f("3des.pem", ok, pemType, keyPassword)
	f("aes.pem", "ssl.key.password does not decrypt", pemType)
	f("3des.pem", "ssl.key.password does not decrypt", pemType, keyPassword+"x")
	f("old.pem", "openssl pkcs8", pemType, keyPassword)
	f("slow.pem", "rounds", pemType, keyPassword)
	f("order.pem", "must begin with", pemType)
	f("ca.pem", "found 0 keys and 1 certificates", pemType)
	f("sec1.pem", "type to PEM", storePassword)
	f("none.pem", "ssl.keystore.location=testdata/none.pem: open", pemType)
	for _, file := range []string{"openssl.p12", "legacy.p12", "both.p12", "two.p12", "two.jks"} {
		f(file, ok, storePassword)
		f(file, "password is wrong", storePassword+"x")
	}
	for _, file := range []string{"two.p12", "two.jks"} {
		f(file, ok, storePassword, "ssl.cipher.suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256")
		f(file, ok, storePassword, "ssl.cipher.suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256")
	}
	f("slow.p12", "rounds", storePassword)
	f("both.jks", ok, storePassword, keyPassword, "ssl.keystore.type=pkcs12")
	f("both.jks", `alias "b": ssl.key.password does not decrypt`, storePassword)
	f("both.jks", "want PEM, PKCS12 or JKS", storePassword, "ssl.keystore.type=BCFKS")
	f("trust.p12", "no private key", storePassword)
	f("trust.jceks", "JCEKS is not", storePassword)

	_, err := mustServer(storePassword, "ssl.keystore.location=testdata/two.jks").Reload(listener(storePassword, "ssl.keystore.location=testdata/both.p12"))
	contains(t, err, "entries do not match")
}

// In a truststore, only the leaf of a key's chain is trusted.
func TestTruststores(t *testing.T) {
	f := func(file, password, want string) {
		t.Helper()
		cfg := listener("ssl.truststore.location=testdata/"+file, "ssl.truststore.password="+password)
		st, err := must(trustSource(Options{Config: cfg, ReadFile: os.ReadFile})).open()
		var names []string
		for _, c := range st.trusted {
			names = append(names, c.Subject.CommonName)
		}
		slices.Sort(names)
		contains(t, fmt.Sprint(names, err), want)
	}
	for _, kind := range []string{".p12", ".jks"} {
		f("trust"+kind, "store-secret", "[ca]")
		f("both"+kind, "store-secret", "[b ca]")
		f("two"+kind, "store-secret", "[b rsa]")
		f("trust"+kind, "x", "password is wrong")
	}
	f("trust.jks", "", "[ca]")
	f("trust.p12", "", "password is wrong")
}

func TestConflictingStoreSettings(t *testing.T) {
	f := func(keys, want string) {
		t.Helper()
		_, err := load(Options{}, strings.Fields(strings.NewReplacer("k.", "ssl.keystore.", "t.", "ssl.truststore.").Replace(keys))...)
		contains(t, err, want)
	}
	f("", "listener.name.in.ssl.keystore.location is not set")
	f("k.key=x", "only for PEM, but key store type is JKS.")
	f("k.type=PEM k.key=x", "chain is not specified")
	f("k.type=PEM k.certificate.chain=x", "key is not specified")
	f("k.type=PEM k.key=x k.certificate.chain=x k.location=x", "Both SSL key store")
	f("k.type=PEM k.location=x k.password=x", "only key password")
	f("k.location=x", "password is not specified")
	f("k.password=x", "key store is not specified")
	f("t.certificates=x", "only for PEM")
	f("t.type=PEM t.certificates=x t.location=x", "Both SSL trust store")
	f("t.type=PEM t.certificates=x t.password=x", "cannot be specified for PEM")
	f("t.password=x", "trust store is not specified")
	f("k.type=PEM k.location=testdata/sec1.pem t.type=PEM t.certificates=x", "contains no certificate")
}

func FuzzPEM(f *testing.F)    { fuzzStore(f, "pem") }
func FuzzPKCS12(f *testing.F) { fuzzStore(f, "p12") }
func FuzzJKS(f *testing.F)    { fuzzStore(f, "jks") }

func fuzzStore(f *testing.F, extension string) {
	for _, file := range slices.Concat(must(filepath.Glob("testdata/*."+extension)), must(filepath.Glob("testdata/forms/*."+extension))) {
		f.Add(must(os.ReadFile(file)), "store-secret", true)
		f.Add(must(os.ReadFile(file)), "", false)
	}
	f.Fuzz(func(t *testing.T, data []byte, password string, forKeys bool) {
		s := source{
			name: "f", pem: extension == "pem", forKeys: forKeys, roundsMax: 50_000,
			data: security.Hide(string(data)), password: security.Hide(password), keyPassword: security.Hide("key-secret"),
		}
		if _, err := s.open(); err != nil && strings.Contains(err.Error(), "key-secret") && !strings.Contains(string(data), "key-secret") {
			t.Errorf("a secret leaked into %v", err)
		}
	})
}
