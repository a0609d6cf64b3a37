package sasl

import (
	"crypto/subtle"
	"encoding/base64"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/security/scram"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// The example of RFC 7677.
const (
	rfcSalt        = "W22ZaJ0SNY7soEsUEjb6gQ=="
	rfcClientNonce = "rOprNGfwEbeRWgbNEkqO"
	rfcServerNonce = "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
	rfcFirst       = "n,,n=user,r=" + rfcClientNonce
	rfcFinal       = "c=biws,r=" + rfcClientNonce + rfcServerNonce + ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
)

// users implements Users for one mechanism. Every password is "pencil".
type users struct {
	mechanism   scram.Mechanism
	salted      []byte
	credentials map[string]scram.Credential
	tokens      map[string]time.Time
}

func newUsers(m scram.Mechanism) *users {
	salt := must(base64.StdEncoding.DecodeString(rfcSalt))
	salted := must(m.Salt(security.Hide("pencil"), salt, 4096))
	c := m.Credential(salted, salt, 4096)
	return &users{m, salted, map[string]scram.Credential{"user": c, "ü,=2C": c, "weak": m.Credential(salted, salt, 4095)}, map[string]time.Time{"id": time.Now().Add(time.Hour)}}
}

func (u *users) Scram(m scram.Mechanism, user string) (scram.Credential, bool) {
	c, ok := u.credentials[user]
	return c, ok && m == u.mechanism
}

func (u *users) Token(id string) (security.Principal, time.Time, bool) {
	expires, ok := u.tokens[id]
	return "User:owner", expires, ok
}

func rfcServer() (*scramServer, *users) {
	u := newUsers(scram.SHA256)
	s := newScramServer(scram.SHA256, Options{Users: u, TokenKey: security.Hide("key")})
	s.nonce = func() string { return rfcServerNonce }
	return s, u
}

func TestScramExample(t *testing.T) {
	s, u := rfcServer()
	e, held := &exchange{next: s.first}, &exchange{next: s.first}
	wantEqual(t, say(t, e, rfcFirst), "r="+rfcClientNonce+rfcServerNonce+",s="+rfcSalt+",i=4096")
	wantEqual(t, say(t, e, rfcFinal), "User:user v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=")
	wantEqual(t, say(t, &exchange{next: s.first}, rfcFirst, strings.TrimSuffix(rfcFinal, "=")+"A"), "wrong password|") // proof is one byte too long
	wantEqual(t, say(t, &exchange{next: s.first}, rfcFirst, rfcFinal+",a=b"), "malformed final message|")
	say(t, held, rfcFirst)
	delete(u.credentials, "user")
	wantEqual(t, say(t, held, rfcFinal), "unknown user|")
}

// Every proof is valid for the messages that are sent, so only the rule under test can cause a failure.
func TestScramMessages(t *testing.T) {
	s, u := rfcServer()
	s.nonce = func() string { return "S" }
	f := func(header, bare, final, want string) {
		t.Helper()
		e, m := &exchange{next: s.first}, scram.SHA256
		proof := m.HMAC(u.salted, []byte("Client Key"))
		subtle.XORBytes(proof, proof, m.HMAC(m.Hash(proof), []byte(bare+","+say(t, e, header+bare)+","+final)))
		wantPart(t, say(t, e, final+",p="+encode(proof)), want)
	}
	f("n,,", "m=x,n=user,r=C,tokenauth=false,a=b", "c=biws,r=CS,c=d", "User:user")
	f("n,a=user,", "n=user,r=C", "c=bixhPXVzZXIs,r=CS", "User:user")
	f("y,,", "n=user,r=C", "c=eSws,r=CS", "User:user")
	f("y,,", "n=user,r=C", "c=biws,r=CS", "wrong channel binding")
	f("n,a=user,", "n=user,r=C", "c=biws,r=CS", "wrong channel binding")
	f("n,,", "n=user,r=C", "c=biws,r=CCS", "User:user")
	for _, nonce := range []string{"", "C", "S", "XS", "XCS", "CSX"} {
		f("n,,", "n=user,r=C", "c=biws,r="+nonce, "wrong nonce")
	}
	f("n,,", "n=weak,r=C", "c=biws,r=CS", "too few iterations")
	for _, first := range []string{
		"", "n,,", "x,,n=user,r=C", "p=x,,n=user,r=C", "n,user,n=user,r=C", "n,,n=,r=C", "n,,n=a=b,r=C", "n,,n=\x00,r=C", "n,,m=x,n=user",
		"n,,n=user,r=", "n,,n=user,r=a b", "n,,n=user,r=C,", "n,,n=user,r=C,1=2", rfcFirst + strings.Repeat("C", scramMessageSizeMax),
	} {
		wantEqual(t, say(t, &exchange{next: s.first}, first), "malformed first message|")
	}
	wantEqual(t, say(t, &exchange{next: s.first}, "n,a=admin,n=user,r=C"), otherID)
	wantEqual(t, say(t, &exchange{next: s.first}, "n,a=admin,n=nobody,r=C"), otherID)
}

func TestScramUnknownUser(t *testing.T) {
	o := Options{Users: newUsers(scram.SHA256)}
	s, another := newScramServer(scram.SHA256, o), newScramServer(scram.SHA256, o)
	nonces, salts := map[string]bool{}, map[string]bool{}
	f := func(s *scramServer, first string, saltIsKnown bool) {
		t.Helper()
		fields := strings.Split(say(t, &exchange{next: s.first}, first), ",")
		wantEqual(t, nonces[fields[0]], false)
		wantEqual(t, salts[fields[1]], saltIsKnown)
		wantEqual(t, fields[2], "i=4096")
		nonces[fields[0]], salts[fields[1]] = true, true
	}
	f(s, "n,,n=a,r=C", false)
	f(s, "n,,n=a,r=C", true)
	f(s, "n,,n=b,r=C", false)
	f(s, "n,,n=a,r=C,tokenauth=true", false)
	f(another, "n,,n=a,r=C", false)
}

func TestScramClients(t *testing.T) {
	for _, m := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
		o, u := options(t, m.String()), newUsers(m)
		o.Users = u
		s := start(t, o)
		f := func(options, want string) *Identity {
			t.Helper()
			return authenticate(t, s, must(client(m.String(), scramModule+options)), want)
		}
		token := func() string { return `username=id password="` + encode(scram.TokenHMAC(o.TokenKey, "id")) + `" ` }
		wantEqual(t, *f("username=user password=pencil", "User:user"), Identity{Principal: "User:user"})
		f(`username="\u00fc,=2C" password=pencil`, "User:ü,=2C")
		f("username=user password=pen", "wrong password|")
		f(token(), "unknown user|")
		f("username=user password=pencil tokenauth=true", "unknown delegation token|")
		f("username=id password=typo tokenauth=true", "wrong password|")
		wantEqual(t, *f(token()+"tokenauth=true", "User:owner"), Identity{Principal: "User:owner", ByToken: true, Expires: u.tokens["id"]})
		u.tokens["id"] = time.Now()
		f(token()+"tokenauth=true", "expired delegation token|")
		clear(u.tokens)
		f(token()+"tokenauth=true", "unknown delegation token|")

		o.Users, o.TokenKey = newUsers(m), security.Secret{} // anybody can compute an HMAC without a key
		s = start(t, o)
		f(token()+"tokenauth=true", "delegation tokens are not enabled|")
	}
}

func TestScramKeepsFewTokens(t *testing.T) {
	s, _ := rfcServer()
	for i := range derivedCountMax {
		s.mu.derived[strconv.Itoa(i)] = scram.Credential{}
	}
	say(t, &exchange{next: s.first}, "n,,n=id,r=C,tokenauth=true")
	say(t, &exchange{next: s.first}, "n,,n=unknown,r=C,tokenauth=true")
	wantEqual(t, len(s.mu.derived), 1)
}

func FuzzScram(f *testing.F) {
	s, _ := rfcServer()
	f.Add(rfcFirst, rfcFinal)
	f.Add("n,a=id,m=x,n=id,r=C,tokenauth=true", "c=bixhPWlkLA==,r=C"+rfcServerNonce+",a=b,p=")
	f.Fuzz(func(t *testing.T, first, final string) {
		in := strings.HasPrefix(say(t, &exchange{next: s.first}, first, final), "User:")
		wantEqual(t, in, first == rfcFirst && final == rfcFinal)
	})
}

// BenchmarkScramLogin measures the broker's side of an authentication.
func BenchmarkScramLogin(b *testing.B) {
	for _, m := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
		b.Run(m.String(), func(b *testing.B) {
			s, ctx, now := newScramServer(m, Options{Users: newUsers(m)}), b.Context(), time.Now()
			draw := s.nonce
			s.nonce = func() string { draw(); return rfcServerNonce }
			session, first, _ := must(client(m.String(), scramModule+"username=user password=pencil")).Authenticate(ctx, "")
			_, final, _ := session.Challenge([]byte(say(b, &exchange{next: s.first}, string(first))))
			b.ReportAllocs()
			for b.Loop() {
				e := &exchange{next: s.first}
				e.Step(ctx, first, now)
				if _, done, err := e.Step(ctx, final, now); done == nil {
					b.Fatal(err)
				}
			}
		})
	}
}
