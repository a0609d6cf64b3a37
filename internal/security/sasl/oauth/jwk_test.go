package oauth

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

func TestKeysAsProvidersWriteThem(t *testing.T) {
	key := must(ecdsa.GenerateKey(elliptic.P521(), rand.Reader)) // a coordinate starts with a zero byte half of the time
	for must(key.PublicKey.Bytes())[1] != 0 {
		key = must(ecdsa.GenerateKey(elliptic.P521(), rand.Reader))
	}
	point, token := must(key.PublicKey.Bytes()), sign("ES512", key, "a", nil)
	x, y := point[1:67], point[67:]
	for _, encoding := range []*base64.Encoding{base64.RawURLEncoding, base64.URLEncoding, base64.StdEncoding} {
		for _, x := range [][]byte{x, x[1:], append([]byte{0}, x...)} {
			set := fmt.Sprintf("\ufeff"+`{"keys":[1,{"kty":"EC","kid":"a","alg":"ECDSA","crv":"P-521","x":%q,"y":%q}]}`, encoding.EncodeToString(x), encoding.EncodeToString(y)+"\r\n")
			wantPart(t, validate(t.Context(), fixed(t, set), token), alice)
		}
	}
}

func TestSkippedKeysAreLoggedOnce(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o, log := options("", JWKSKey+"=http://idp/keys"), new(strings.Builder)
		o.Logger = slog.New(slog.NewTextHandler(log, nil))
		newProvider(t, &o).serve(response(200, strings.Replace(jwksOf("a"), `{"kty":"of the future"}`, `{"kty":"RSA","kid":"b","n":"?"},{"kid":"c","use":"enc"}`, 1)))
		v := must(NewValidator(t.Context(), o))
		wantPart(t, validate(t.Context(), v, tokenOf("b")), `the key "b" of the JWKS is skipped because its member n is not Base64`)
		wantPart(t, validate(t.Context(), v, tokenOf("c")), "it is not a signing key")
		time.Sleep(2 * time.Hour)
		v.Close()
		wantPart(t, log, "kid=b")
		if strings.Count(log.String(), "\n") != 1 {
			t.Errorf("want one warning, got %s", log)
		}
	})
}

func TestRedirects(t *testing.T) {
	e := must(newEndpoint(options("", JWKSKey+"=https://idp/"), JWKSKey, "sasl.login.retry.backoff.ms", "sasl.login.retry.backoff.max.ms"))
	f := func(method, from, to, want string) {
		t.Helper()
		next := must(http.NewRequest(method, to, nil))
		next.Header.Set("Referer", from)
		wantPart(t, e.checkRedirect(next, []*http.Request{must(http.NewRequest(method, from, nil))}), want)
		if next.Referer() != "" {
			t.Error("the configured URL is sent to the next server")
		}
	}
	f("GET", "https://idp/", "https://keys/", "<nil>")
	f("GET", "http://idp/", "https://idp/", "<nil>")
	f("GET", "https://idp/", "http://idp/", "unencrypted")
	f("POST", "https://idp/", "https://idp/token", "<nil>")
	f("POST", "https://idp/", "https://other/", "client secret")
}
