package schemas

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func writeFile(t *testing.T, name, text string) string {
	path := filepath.Join(t.TempDir(), name)
	check(t, os.WriteFile(path, []byte(text), 0o600))
	return filepath.ToSlash(path)
}

func TestCredentialsFromAFile(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `["%s, %d certificates"]`, r.Header.Get("Authorization"), len(r.TLS.PeerCertificates))
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	server.StartTLS()
	defer server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	check(t, err)
	certificate := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	truststore := writeFile(t, "ca.pem", certificate)
	keystore := writeFile(t, "client.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))+certificate)
	trust := "ssl.truststore.type=PEM\nssl.truststore.location=" + truststore + "\n"

	for properties, want := range map[string]string{
		trust + "basic.auth.user.info=a:b:c":                               "Basic YTpiOmM=, 0 certificates",
		trust + "bearer.auth.token=secret":                                 "Bearer secret, 0 certificates",
		trust + "ssl.keystore.type=PEM\nssl.keystore.location=" + keystore: ", 1 certificates",
		strings.ReplaceAll(trust, "ssl.", "schema.registry.ssl.") + "ssl.keystore.location=/of/the/kafka/client\nbearer.auth.token=t": "Bearer t, 0 certificates",
		"bearer.auth.token=secret":                           "certificate signed by unknown authority",
		"basic.auth.user.info=secret":                        "want USER:PASSWORD",
		"basic.auth.user.info=a:b\nbearer.auth.token=secret": "must not be given too",
	} {
		var subjects []string
		c, err := Remote{URL: server.URL, ConfigFile: writeFile(t, "client.properties", properties)}.Open()
		if err == nil {
			subjects, err = c.Subjects(t.Context(), false)
		}
		if got := fmt.Sprint(subjects, err); !strings.Contains(got, want) || err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("%s: got %s, want %s", properties, got, want)
		}
	}
}

func TestMisbehavingServer(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/subjects/a/versions/1":
			http.Redirect(w, r, "/subjects/a", http.StatusTemporaryRedirect)
		case "/subjects/a":
			t.Error("followed the redirect of a deletion")
		default:
			http.Error(w, `{"error_code":40301,"message":"s3cret may not"}`, http.StatusForbidden)
		}
	}))
	defer server.Close()
	c, err := Remote{URL: strings.Replace(server.URL, "//", "//alice:s3cret@", 1)}.Open()
	check(t, err)
	if err := c.deleteVersion(t.Context(), "a", 1, false); err == nil {
		t.Error("a redirected deletion has succeeded")
	}
	if _, err := c.Subjects(t.Context(), false); !Denied(err) || strings.Contains(err.Error(), "s3cret") {
		t.Errorf("got %v", err)
	}
}

func TestParseVersion(t *testing.T) {
	for text, want := range map[string]string{
		"a": "a -1 true", "a@2": "a 2 true", "a@latest": "a -1 true", "a@b": "a@b -1 true", "a@1@latest": "a@1 -1 true", "7": "7 -1 true",
		"latest": "latest -1 true", "": " 0 false", "@1": " 0 false", "a@0": " 0 false",
	} {
		subject, version, err := ParseVersion(text)
		if got := fmt.Sprintf("%s %d %t", subject, version, err == nil); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}
