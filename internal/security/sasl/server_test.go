package sasl

import (
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	franzsasl "github.com/twmb/franz-go/pkg/sasl"
	"go.uber.org/goleak"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	listener    = "listener.name.l."
	plainModule = javaPackage + "plain.PlainLoginModule required "
	scramModule = javaPackage + "scram.ScramLoginModule required "
	oauthModule = javaPackage + "oauthbearer.OAuthBearerLoginModule required "
	plainKey    = listener + "plain." + jaasKey
	plainUsers  = plainKey + "=" + plainModule + `username=broker password=own user_alice=pencil user_empty="";`
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// channel returns the configuration of the listener L, with the given dynamic values and static settings.
func channel(t testing.TB, dynamic map[string]string, settings ...string) config.Channel {
	t.Helper()
	b, _, err := config.Parse(nil, "", settings)
	if err != nil {
		t.Fatal(err)
	}
	b, _ = b.With(nil, dynamic)
	return b.Channel("L")
}

func options(t testing.TB, mechanisms string, settings ...string) Options {
	c := channel(t, nil, append([]string{mechanismsKey + "=" + mechanisms}, settings...)...)
	return Options{Config: c, Env: Env{ReadFile: os.ReadFile}, Loopback: true, TokenKey: security.Hide("key")}
}

func start(t testing.TB, o Options) *Server {
	s := must(NewServer(t.Context(), o))
	t.Cleanup(s.Close)
	return s
}

func client(mechanism, entry string, settings ...string) (franzsasl.Mechanism, error) {
	text := strings.Join(append(settings, jaasKey+"="+entry+";"), "\n")
	return NewClient(must(config.ParseClient(strings.NewReader(text), "")), mechanism, Env{ReadFile: os.ReadFile})
}

// say sends the messages and describes the result of the last one: "reason|text" for a failure, the principal and the
// response for a success, or otherwise the response.
func say(t testing.TB, e Exchange, messages ...string) (result string) {
	for _, m := range messages {
		result = describe(e.Step(t.Context(), []byte(m), time.Now()))
	}
	return result
}

func describe(response []byte, done *Identity, err error) string {
	switch {
	case err != nil:
		return err.Error() + "|" + err.(*Failure).Text
	case done != nil:
		return strings.TrimSuffix(fmt.Sprintf("%s %s", done.Principal, response), " ")
	}
	return string(response)
}

// authenticate runs a client's whole exchange and checks the result, in the format of say.
func authenticate(t *testing.T, s *Server, m franzsasl.Mechanism, want string) *Identity {
	t.Helper()
	e := s.Begin(m.Name())
	session, token, err := m.Authenticate(t.Context(), "localhost:9092")
	for err == nil {
		response, done, failure := e.Step(t.Context(), token, time.Now())
		if failure == nil {
			_, token, err = session.Challenge(response)
		}
		if failure != nil || done != nil && err == nil {
			wantEqual(t, describe(nil, done, failure), want)
			return done
		}
	}
	t.Fatal(err)
	return nil
}

func wantEqual[T comparable](t *testing.T, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("got %#v, want %#v", got, want)
	}
}

func wantPart(t *testing.T, got any, part string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), part) {
		t.Errorf("got %v, want %q in it", got, part)
	}
}

func TestNewServer(t *testing.T) {
	check := func(o Options, want string) {
		t.Helper()
		var log strings.Builder
		o.Env.Logger = slog.New(slog.NewTextHandler(&log, nil))
		s, err := NewServer(t.Context(), o)
		if err == nil {
			s.Close()
		}
		wantPart(t, fmt.Sprintf("error: %v; log: %s.", err, &log), want)
	}
	f := func(want, mechanisms string, settings ...string) {
		t.Helper()
		check(options(t, mechanisms, settings...), want)
	}
	const silent = "error: <nil>; log: ."
	f(silent, "PLAIN,SCRAM-SHA-512", plainUsers)
	check(Options{Config: channel(t, nil)}, "sasl.enabled.mechanisms: the SASL mechanism is GSSAPI")
	f(`unknown SASL mechanism "plain"`, "plain")
	f("at least one", "")
	f(plainKey+" is not set", "PLAIN", jaasKey+"="+plainModule+"user_a=b;")
	f("is ignored", "SCRAM-SHA-256", jaasKey+"="+scramModule+";")
	f(plainKey+": JAAS config entry not terminated", "PLAIN", plainKey+"="+plainModule)
	f("want "+javaPackage+"plain.PlainLoginModule", "PLAIN", plainKey+"="+scramModule+";")
	f(`class "com.sun.security.auth.module.JndiLoginModule"`, "PLAIN", plainKey+"=com.sun.security.auth.module.JndiLoginModule required;")
	for _, key := range []string{serverHandlerKey, clientHandlerKey, loginHandlerKey, loginKey} {
		f(key+`: unsupported class "com.example.Own"`, "PLAIN", plainUsers, listener+"plain."+key+"=com.example.Own")
	}

	verifying, _ := provider(t)
	f(silent, "PLAIN,OAUTHBEARER", append(verifying, plainUsers)...)
	f("Krb5LoginModule", "OAUTHBEARER,GSSAPI", verifying...) // must not leak a goroutine
	f("Kafka 4.0 removed", oauthName, append(verifying, serverHandlerKey+"="+javaPackage+"oauthbearer.secured."+verifyingHandler)...)
	f("unsupported class", oauthName, append(verifying, "sasl.oauthbearer.jwt.validator.class=com.example.Own")...)
	f("want a URL", oauthName, verifying[:3]...)
	for _, claim := range []string{"audience", "issuer"} {
		without := append(verifying, "sasl.oauthbearer.expected."+claim+"=")
		f(claim+" is not set", oauthName, without...)
		f(`WARN msg="tokens issued for other services`, oauthName, append(without, "sasl.oauthbearer.allow.unverified."+claim+"=true")...)
	}

	const rejected, warned = "error: OAUTHBEARER accepts unsigned tokens", `WARN msg="OAUTHBEARER accepts unsigned tokens`
	f(warned, oauthName, unsecured+";")
	f(oauthKey+" is not set", oauthName)
	f("AllowableClockSkewMs: want", oauthName, unsecured+`unsecuredValidatorAllowableClockSkewMs="-1";`)
	f(rejected, oauthName, append(verifying[1:], unsecured+";")...)
	open := []string{mechanismsKey + "=" + oauthName, unsecured + ";"}
	check(Options{Config: channel(t, map[string]string{listener + unsecuredKey: "true"}, open...)}, rejected)
	check(Options{Config: channel(t, nil, append(open, listener+unsecuredKey+"=true")...)}, warned)
}

func TestMechanisms(t *testing.T) {
	s := start(t, options(t, "SCRAM-SHA-512,PLAIN", plainUsers, "connections.max.reauth.ms=1000", listener+"plain.connections.max.reauth.ms=2000"))
	wantEqual(t, fmt.Sprint(s.Mechanisms(), s.SessionMax("SCRAM-SHA-512"), s.SessionMax("PLAIN")), "[SCRAM-SHA-512 PLAIN] 1s 2s")
	wantEqual(t, s.Begin("SCRAM-SHA-256"), nil)
}

func TestReconfigure(t *testing.T) {
	with := func(key, value string) config.Channel {
		return channel(t, map[string]string{key: value}, mechanismsKey+"=PLAIN,OAUTHBEARER", plainUsers, unsecured+"unsecuredValidatorRequiredScope=a;")
	}
	weaker := with(oauthKey, oauthModule+";")
	s := start(t, Options{Config: weaker, Loopback: true})
	wantPart(t, say(t, s.Begin(oauthName), bearerOf(unsigned)), "insufficient_scope")
	wantPart(t, s.Check(weaker), "unsecuredValidator*")
	wantPart(t, s.Check(with(oauthKey, oauthModule+"unsecuredValidatorRequiredScope=a ssl.truststore.location=x;")), "ssl.*")
	wantPart(t, s.Check(with(listener+mechanismsKey, "PLAIN")), "cannot be changed dynamically")

	bob, broken := with(plainKey, plainModule+"user_bob=pen;"), with(plainKey, plainModule+"user_bob=1;")
	wantEqual(t, s.Check(bob), nil)
	wantPart(t, s.Check(broken), "user_bob")
	wantPart(t, s.Reconfigure(broken), "user_bob")
	wantEqual(t, say(t, s.Begin(plainName), "\x00alice\x00pencil"), "User:alice")
	begun := s.Begin(plainName)
	wantEqual(t, s.Reconfigure(bob), nil)
	wantPart(t, say(t, begun, "\x00alice\x00pencil"), "unknown user")
	wantEqual(t, say(t, s.Begin(plainName), "\x00bob\x00pen"), "User:bob")
}

func TestNewClient(t *testing.T) {
	f := func(want, mechanism, entry string, settings ...string) {
		t.Helper()
		_, err := client(mechanism, entry, settings...)
		wantPart(t, err, want)
	}
	f("unless you configure PLAIN", "GSSAPI", plainModule)
	f(`unknown SASL mechanism "plain"`, "plain", plainModule+"username=a password=b") // KAFKA-12707
	f("username and password", plainName, plainModule+"username=a")
	f("ScramLoginModule", "SCRAM-SHA-256", plainModule+"username=a password=b")
	f("unsecuredLoginStringClaim_sub", oauthName, oauthModule)
	f("use unsecuredLoginLifetimeSeconds instead", oauthName, oauthModule+`unsecuredLoginNumberClaim_exp="1"`)
	f(`extension "auth"`, oauthName, oauthModule+"unsecuredLoginExtension_auth=a")
	f("want a URL", oauthName, oauthModule, loginHandlerKey+"="+javaPackage+"oauthbearer."+endpointHandler)
	f("clientSecret", oauthName, oauthModule+"clientId=a", "sasl.oauthbearer.token.endpoint.url=https://idp/token")

	o := options(t, plainName, plainKey+"="+plainModule+"username=broker password=own user_broker=own;")
	authenticate(t, start(t, o), must(NewClient(o.Config, plainName, Env{})), "User:broker")
}
