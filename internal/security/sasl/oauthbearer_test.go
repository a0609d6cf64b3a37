package sasl

import (
	"crypto/ed25519"
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/security/sasl/oauth"
)

const (
	oauthKey  = listener + "oauthbearer." + jaasKey
	unsecured = oauthKey + "=" + oauthModule
	invalid   = `{"status":"invalid_token"}`
)

var (
	payload  = part(`{"sub":"alice","iat":1,"exp":9000000000,"aud":"kafka","iss":"idp"}`)
	unsigned = part(`{"alg":"none"}`) + "." + payload + "."
)

func part(s string) string         { return base64.RawURLEncoding.EncodeToString([]byte(s)) }
func bearerOf(token string) string { return "n,,\x01auth=Bearer " + token + "\x01\x01" }

func fileURL(t *testing.T, content string) string {
	path := filepath.Join(t.TempDir(), "file")
	wantEqual(t, os.WriteFile(path, []byte(content), 0o600), nil)
	return "file:" + path
}

// provider returns the settings of a listener that verifies signatures, with the handler first and the JWKS URL last,
// and a token that the listener accepts.
func provider(t *testing.T) (settings []string, token string) {
	public, private, _ := ed25519.GenerateKey(nil)
	token = part(`{"alg":"EdDSA"}`) + "." + payload
	return []string{
		serverHandlerKey + "=" + javaPackage + "oauthbearer." + verifyingHandler,
		"sasl.oauthbearer.expected.audience=other,kafka", "sasl.oauthbearer.expected.issuer=idp",
		listener + "oauthbearer." + oauth.JWKSKey + "=" + fileURL(t, `{"keys":[{"kty":"OKP","crv":"Ed25519","x":"`+part(string(public))+`"}]}`),
	}, token + "." + part(string(ed25519.Sign(private, []byte(token))))
}

func TestBearerMessages(t *testing.T) {
	s := start(t, options(t, oauthName, unsecured+";"))
	f := func(message, want string) {
		t.Helper()
		wantEqual(t, say(t, s.Begin(oauthName), strings.NewReplacer("^", "\x01", "T", unsigned).Replace(message)), want)
	}
	f("n,,^auth=Bearer T^^", "User:alice")
	f("y,,^auth=Bearer T^^", "User:alice")
	f("n,a=alice,^host=a, b^auth=bEARER  T^port=1^^", "User:alice")
	f("n,a=admin,^auth=Bearer T^^", "authorization ID differs from the user name|Authentication failed: "+
		"Client requested an authorization id (admin) that is different from the token's principal name (alice)")
	f("n,,^auth=Bearer abc==^^", invalid)
	for _, message := range []string{
		"", "^", "n,,^^", "p=x,,^auth=Bearer T^^", "n,,auth=Bearer T^^", "n,,^auth=Bearer T^", "n,,^auth=Basic T^^", "n,,^auth=Bearer ^^", "n,,^a=b^^",
		"n,,^auth=Bearer T!^^", "n,,^auth=Bearer T^a1=b^^", "n,,^auth=Bearer T^a=é^^", bearerOf(strings.Repeat("a", bearerMessageSizeMax)),
	} {
		f(message, "malformed message|")
	}
	wantEqual(t, say(t, s.Begin(oauthName), bearerOf("abc"), bearerOf(unsigned)), "the token is not an unsecured JWT, and this listener does not verify signed tokens|"+invalid)
}

func TestBearerUnsecured(t *testing.T) {
	s := start(t, options(t, oauthName, unsecured+`unsecuredValidatorPrincipalClaimName=who unsecuredValidatorScopeClaimName=may unsecuredValidatorRequiredScope="a b";`))
	f := func(options, want string) {
		t.Helper()
		authenticate(t, s, must(client(oauthName, oauthModule+"unsecuredLoginPrincipalClaimName=who unsecuredLoginStringClaim_who=bob "+options)), want)
	}
	f(`unsecuredLoginListClaim_may="|b|c|a" unsecuredLoginExtension_trace=x`, "User:bob")
	f(`unsecuredLoginStringClaim_may=a`, `the token lacks one of the required scopes a, b|{"status":"insufficient_scope", "scope":"[a, b]"}`)
	f(`unsecuredLoginNumberClaim_nbf="9e9"`, "the token is not valid yet; check the clocks of the broker and the issuer|"+invalid)
}

func TestBearerVerified(t *testing.T) {
	settings, token := provider(t)
	s := start(t, options(t, oauthName, settings...))
	m := must(client(oauthName, oauthModule+"extension_pool=a", oauth.TokenEndpointKey+"="+fileURL(t, token+"\n")))
	wantEqual(t, *authenticate(t, s, m, "User:alice"), Identity{Principal: "User:alice", Expires: time.Unix(9e9, 0)})
	_, message, _ := m.Authenticate(t.Context(), "")
	wantPart(t, string(message), "\x01pool=a\x01")
	wantEqual(t, say(t, s.Begin(oauthName), bearerOf(unsigned)), invalid)
}

// A listener does not trust the JWKS of another listener, even if a client sets its URL dynamically (CVE-2025-27817,
// CVE-2026-49998).
func TestDynamicURLIsNotUsed(t *testing.T) {
	settings, token := provider(t)
	otherSettings, otherToken := provider(t)
	wantEqual(t, say(t, start(t, options(t, oauthName, otherSettings...)).Begin(oauthName), bearerOf(otherToken)), "User:alice")
	key, url, _ := strings.Cut(otherSettings[3], "=")
	o := options(t, oauthName)
	o.Config = channel(t, map[string]string{key: url}, append(settings, mechanismsKey+"="+oauthName)...)
	s := start(t, o)
	wantEqual(t, say(t, s.Begin(oauthName), bearerOf(token)), "User:alice")
	wantEqual(t, say(t, s.Begin(oauthName), bearerOf(otherToken)), invalid)
}

func FuzzBearer(f *testing.F) {
	s := start(f, options(f, oauthName, unsecured+";"))
	f.Add(bearerOf(unsigned))
	f.Add("n,a=b=2C,\x01a=b\x01auth=bearer a.b.c=\x01\x01")
	f.Fuzz(func(t *testing.T, message string) {
		e := s.Begin(oauthName)
		if _, done, _ := e.Step(t.Context(), []byte(message), time.Unix(2, 0)); done != nil && (done.Principal == "User:" || !done.Expires.After(time.Unix(2, 0))) {
			t.Errorf("got %v", done)
		}
		wantPart(t, say(t, e, bearerOf(unsigned)), "|") // must fail, because an exchange allows one attempt
	})
}

// Signatures are verified even if the settings name the class that Kafka's clients use, which verifies none. A listener
// needs no token of its own, whatever options its JAAS entry has (KAFKA-21143).
func TestBearerSettingsOfAValidatingListener(t *testing.T) {
	for _, setting := range []string{
		"sasl.oauthbearer.jwt.validator.class=" + javaPackage + "oauthbearer.ClientJwtValidator",
		listener + "oauthbearer." + jaasKey + "=" + oauthModule + `ssl.protocol="TLSv1.3";`,
	} {
		settings, token := provider(t)
		_, forged := provider(t)
		s := start(t, options(t, oauthName, append(settings, setting)...))
		wantEqual(t, say(t, s.Begin(oauthName), bearerOf(token)), "User:alice")
		wantEqual(t, say(t, s.Begin(oauthName), bearerOf(forged)), invalid)
	}
}
