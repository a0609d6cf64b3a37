package oauth

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"maps"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// alice is what validate returns for valid claims. Tokens are validated at Unix time 1000.
const alice = "alice until 2000500"

func good(changes claims) claims {
	c := claims{"sub": "alice", "iat": 900, "exp": 2000.5, "aud": "kafka", "iss": "idp"}
	maps.Copy(c, changes)
	return c
}

func validate(ctx context.Context, v *Validator, token string) string {
	subject, expires, err := v.Validate(ctx, token, time.Unix(1000, 0))
	if err != nil {
		return "rejected: " + err.Error()
	}
	return fmt.Sprint(subject, " until ", expires.UnixMilli())
}

func keyOf(kid string) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(fmt.Appendf(nil, "%32.32s", kid))
}
func tokenOf(kid string) string { return sign(jose.EdDSA, keyOf(kid), kid, nil) }
func jwksOf(kid string) string  { return jwks(keyOf(kid).Public(), `"kid":"`+kid+`",`) }

// sign returns a signed token that embeds its public key in the header, as a forged token would.
func sign(alg jose.SignatureAlgorithm, key any, kid string, changes claims) string {
	signer := must(jose.NewSigner(jose.SigningKey{Algorithm: alg, Key: key}, (&jose.SignerOptions{EmbedJWK: true}).WithHeader("kid", kid)))
	return must(must(signer.Sign(must(json.Marshal(good(changes))))).CompactSerialize())
}

func jwks(key any, members string) string {
	return `{"keys":[{"kty":"of the future"},{` + members + string(must(json.Marshal(jose.JSONWebKey{Key: key}))[1:]) + `]}`
}

// fixed returns a Validator that never refreshes its JWKS, or nil if the JWKS is rejected.
func fixed(t testing.TB, jwks string, settings ...string) *Validator {
	o := options("", append(settings, JWKSKey+"=file:///jwks")...)
	o.ReadFile = func(string) ([]byte, error) { return []byte(jwks), nil }
	v, err := NewValidator(t.Context(), o)
	if err == nil {
		v.Close()
	}
	return v
}

func TestClaims(t *testing.T) {
	verifying, unsecured := fixed(t, jwksOf("a")), must(NewUnsecuredValidator(options(`unsecuredValidatorAllowableClockSkewMs="30000"`)))
	f := func(changes claims, want ...string) { // a second want applies to the unsecured validator
		t.Helper()
		wantPart(t, validate(t.Context(), verifying, sign(jose.EdDSA, keyOf("a"), "a", changes)), want[0])
		wantPart(t, validate(t.Context(), unsecured, must(unsecuredToken(good(changes)))), want[len(want)-1])
	}
	f(claims{"aud": []string{"x", "gregor"}, "scope": []string{"a", "b"}, "nbf": 1030}, alice)
	f(claims{"exp": 970.001}, "alice until 970001")
	f(claims{"exp": 970}, "expired")
	f(claims{"exp": -62135596800}, "expired")
	f(claims{"exp": 1e300}, "alice until 9223372036000")
	f(claims{"exp": nil}, "no exp claim")
	f(claims{"exp": "2000"}, "not a number")
	f(claims{"nbf": "1"}, "not a number")
	f(claims{"iat": "1"}, "not a number")
	f(claims{"nbf": 1031}, "not valid yet")
	f(claims{"iat": 1031}, alice, "not valid yet")
	f(claims{"iat": nil}, "the token has no iat claim", alice)
	f(claims{"iat": 1020, "exp": 1010}, "is earlier than")
	for _, wrong := range []any{nil, " ", 1, []any{}} {
		f(claims{"sub": wrong}, "no user name")
		f(claims{"aud": wrong}, "audience", alice)
		f(claims{"iss": wrong}, "issuer", alice)
	}
	for _, scope := range []any{"", " ", 1, []string{"a", "a"}, claims{"a": "b"}} {
		f(claims{"scope": scope}, alice)
	}
	verifying = fixed(t, jwksOf("a"), "sasl.oauthbearer.sub.claim.name=mail")
	f(claims{"mail": "a@b", "scope": ""}, "a@b until", alice)

	none := must(unsecuredToken(good(nil)))
	wantPart(t, validate(t.Context(), verifying, none), "not a JWT signed")
	wantPart(t, validate(t.Context(), unsecured, none+"AAAA"), "not an unsecured JWT")
	wantPart(t, validate(t.Context(), unsecured, tokenOf("a")[:strings.LastIndex(tokenOf("a"), ".")+1]), "not an unsecured JWT")
}

func TestSignatures(t *testing.T) {
	f := func(jwks string, alg jose.SignatureAlgorithm, key any, want string) {
		t.Helper()
		wantPart(t, validate(t.Context(), fixed(t, jwks), sign(alg, key, "", nil)), want)
	}
	r, short := must(rsa.GenerateKey(rand.Reader, 2048)), must(rsa.GenerateKey(rand.Reader, 1024))
	ec := func(c elliptic.Curve) crypto.Signer { return must(ecdsa.GenerateKey(c, rand.Reader)) }
	for alg, key := range map[jose.SignatureAlgorithm]crypto.Signer{
		"RS256": r, "RS384": r, "RS512": r, "PS256": r, "PS384": r, "PS512": r,
		"ES256": ec(elliptic.P256()), "ES384": ec(elliptic.P384()), "ES512": ec(elliptic.P521()), "EdDSA": keyOf("b"),
	} {
		f(jwks(key.Public(), ""), alg, key, alice)
		f(jwksOf("a"), alg, key, "invalid signature")
	}
	f(jwks(r.Public(), `"alg":"RS256","use":"sig","key_ops":["verify"],"x5c":["?"],`), "RS256", r, alice)
	f(jwks(r.Public(), `"alg":"RS256",`), "PS256", r, "invalid signature")
	f(jwks(r.Public(), `"use":"enc",`), "RS256", r, "no key")
	f(jwks(r.Public(), `"key_ops":["encrypt"],`), "RS256", r, "no key")
	f(jwks(r, ""), "RS256", r, "no key") // the JWKS leaks the private key
	f(jwks(short.Public(), ""), "RS256", short, "no key")
	public := must(x509.MarshalPKIXPublicKey(r.Public()))
	f(jwks(r.Public(), ""), "HS256", public, "not a JWT signed")
	f(jwks(public, ""), "HS256", public, "not a JWT signed")
}

func TestRefresh(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := options("", JWKSKey+"=http://idp/keys")
		p := newProvider(t, &o)
		p.serve(response(200, jwksOf("a")))
		ctx, cancel := context.WithCancel(t.Context())
		v := must(NewValidator(ctx, o))
		defer v.Close()
		cancel()
		f := func(kid, want string, requests int64) {
			t.Helper()
			wantPart(t, validate(t.Context(), v, tokenOf(kid)), want)
			p.wantRequests(t, requests)
		}
		f("a", alice, 1)
		p.serve(response(200, jwksOf("b")))
		f("b", alice, 1)
		f("a", "no key", 1)
		f("a", "no key", 0)
		f(strings.Repeat("k", kidSizeMax+1), "no key", 0)
		time.Sleep(missingTime)
		f("a", "no key", 1)

		var flood sync.WaitGroup
		for i := range 100 {
			flood.Go(func() { wantPart(t, validate(t.Context(), v, tokenOf(strconv.Itoa(i))), "no key") })
		}
		flood.Wait()
		f("b", alice, 1)
		if len(v.keys.mu.missing) != missingCountMax {
			t.Errorf("%d missing key IDs are cached", len(v.keys.mu.missing))
		}

		p.serve(response(500, ""))
		time.Sleep(time.Hour + time.Second)
		f("b", alice, 4) // after 0, 100, 300 and 700 ms
		f("c", "no key", 0)
		p.serve(response(200, `{"keys":[]}`))
		time.Sleep(time.Minute)
		f("b", "no key", 2)

		p.serve(hang)
		start := time.Now()
		ctx, cancel = context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		wantPart(t, validate(ctx, v, tokenOf("d")), "no key")
		v.Close()
		if time.Since(start) != 2*time.Second {
			t.Errorf("an authentication and Close waited %v for a provider that hangs", time.Since(start))
		}
	})
}

// The verifying Validator accepts only claims that the key has signed.
func FuzzJWT(f *testing.F) {
	verifying, unsecured := fixed(f, jwksOf("a")), must(NewUnsecuredValidator(options("")))
	f.Add(tokenOf("a"))
	f.Add(sign(jose.EdDSA, keyOf("b"), "a", claims{"sub": "admin"}))
	f.Add(must(unsecuredToken(good(claims{"sub": "admin", "scope": []string{"a"}}))))
	f.Fuzz(func(t *testing.T, token string) {
		validate(t.Context(), unsecured, token)
		if got := validate(t.Context(), verifying, token); got != alice {
			wantPart(t, got, "rejected: ")
		}
	})
}

// No JWKS can verify a token whose signing key it does not contain.
func FuzzJWKS(f *testing.F) {
	var tokens []string
	for alg, newKey := range map[jose.SignatureAlgorithm]func() crypto.Signer{
		"RS256": func() crypto.Signer { return must(rsa.GenerateKey(rand.Reader, 2048)) },
		"ES256": func() crypto.Signer { return must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) },
		"EdDSA": func() crypto.Signer { return keyOf(rand.Text()) },
	} {
		f.Add(jwks(newKey().Public(), `"use":"sig","key_ops":["verify"],`))
		tokens = append(tokens, sign(alg, newKey(), "", nil))
	}
	f.Fuzz(func(t *testing.T, jwks string) {
		if v := fixed(t, jwks); v != nil {
			for _, token := range tokens {
				wantPart(t, validate(t.Context(), v, token), "rejected: ")
			}
		}
	})
}
