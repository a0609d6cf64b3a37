package kerberos

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/sasl/jaas"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
)

// The tests in this file issue tickets themselves. TestGSSAPIWithPeers in package sasl uses a real KDC.

const aes, rc4 = etypeID.AES128_CTS_HMAC_SHA1_96, etypeID.RC4_HMAC

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func wantPart(t *testing.T, got any, part string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), part) {
		t.Errorf("got %v, want %q in it", got, part)
	}
}

type realm struct{ *keytab.Keytab }

func newRealm() realm {
	r := realm{keytab.New()}
	for _, name := range []string{"kafka/h", "http/h", "alice"} {
		r.AddEntry(name, "R", name, time.Now(), 1, aes)
		r.AddEntry(name, "R", name, time.Now(), 1, rc4)
	}
	return r
}

func (r realm) options(principal string) Options {
	return Options{
		Config:   must(config.ParseClient(strings.NewReader(kdcKey+"=kdc:88"), "")),
		Entry:    must(jaas.Parse(`M required serviceName=kafka keyTab=file principal="` + principal + `";`)),
		ReadFile: func(string) ([]byte, error) { return r.Marshal() },
	}
}

// issue creates a ticket that is valid for an hour.
func (r realm) issue(client, service string, cipher int32, start time.Time) (ticket, types.Authenticator) {
	a, end := must(newAccount(r.options(client))), start.Add(time.Hour).UTC()
	t, key, err := messages.NewTicket(a.name, a.realm, types.NewPrincipalName(1, service), "R", types.NewKrbFlags(), r.Keytab, cipher, 1, start.UTC(), start.UTC(), end, end)
	return ticket{must(t, err), key, start.Add(48 * time.Minute), end}, must(a.authenticator(key))
}

func TestAccept(t *testing.T) {
	r, now := newRealm(), time.Now()
	a := must(NewAcceptor(r.options("kafka/h@R")))
	var k ticket
	var auth types.Authenticator
	f := func(want string, change func()) {
		t.Helper()
		k, auth = r.issue("alice@R", "kafka/h", aes, now)
		change()
		_, err := a.Accept(must(k.request(auth)), now)
		wantPart(t, err, want)
	}
	f("<nil>", func() {})
	f("<nil>", func() { auth.SubKey = types.EncryptionKey{} })
	f("cannot decrypt the ticket", func() { k, auth = r.issue("alice@R", "http/h", aes, now) })
	f("no AES key", func() { k, auth = r.issue("alice@R", "kafka/h", rc4, now) })
	f("expired", func() { k, auth = r.issue("alice@R", "kafka/h", aes, now.Add(-66*time.Minute)) })
	f("not valid yet", func() { k, auth = r.issue("alice@R", "kafka/h", aes, now.Add(6*time.Minute)) })
	f("no rule", func() { k, auth = r.issue("alice@OTHER", "kafka/h", aes, now) })
	f("different clients", func() { k, _ = r.issue("alice@OTHER", "kafka/h", aes, now) })
	f("different clients", func() { auth.CName.NameString[0] = "admin" })
	f("does not have the ticket's session key", func() { k.key = auth.SubKey })
	f("only AES", func() { auth.SubKey.KeyType = rc4 })
	f("no GSSAPI checksum", func() { auth.Cksum.CksumType = 1 })
	f("clock skew", func() { auth.CTime = now.Add(6 * time.Minute) })
	f("clock skew", func() { auth.CTime = now.Add(-6 * time.Minute) })
	f("malformed", func() { k.EncPart.Cipher = []byte{1} }) // the library panics

	k, auth = r.issue("alice@R", "kafka/h", aes, now)
	auth.CTime = now.Add(2 * skew)
	token := must(k.request(auth))
	must(a.Accept(token, auth.CTime.Add(-time.Minute)))
	for _, later := range []time.Duration{0, time.Minute, 4 * time.Minute} {
		_, err := a.Accept(token, auth.CTime.Add(later))
		wantPart(t, err, "replay")
	}
}

func TestNewAcceptor(t *testing.T) {
	f := func(o Options, want string) {
		t.Helper()
		_, err := NewAcceptor(o)
		wantPart(t, err, want)
	}
	r := newRealm()
	f(r.options("kafka/h"), "NAME@REALM")
	f(r.options("kafka/x@R"), "no AES key for kafka/x@R")
	o := r.options("kafka/h@R")
	o.ReadFile = func(string) ([]byte, error) { return must(r.Marshal())[:30], nil }
	f(o, "file is not a keytab")
}

// While the KDC hangs, the client uses its cached ticket until that expires.
func TestClient(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		r := newRealm()
		a, c := must(NewAcceptor(r.options("kafka/h@R"))), must(NewClient(r.options("alice@R"))).(*Client)
		c.Dial = func(context.Context, string, string) (net.Conn, error) { near, _ := net.Pipe(); return near, nil }
		k, _ := r.issue("alice@R", "kafka/h", aes, time.Now().Add(-50*time.Minute))
		c.tickets.Store("h", k)
		start := time.Now()
		other, _, _ := c.Authenticate(t.Context(), "h")
		s, token, err := c.Authenticate(t.Context(), "H:9092")
		wantPart(t, time.Since(start), "5s")
		l := must(a.Accept(must(token, err), time.Now()))
		_, _, err = other.Challenge(l.Offer)
		wantPart(t, err, "invalid signature")

		_, response, _ := s.Challenge(l.Offer)
		wantPart(t, fmt.Sprint(l.User, l.Finish(response)), "alice<nil>")
		wantPart(t, l.Finish(l.Offer), "malformed")
		rotated := slices.Concat(response[:16], response[20:], response[16:20])
		wantPart(t, l.Finish(rotated), "invalid signature")
		rotated[7] = 12
		wantPart(t, l.Finish(rotated), "<nil>")

		time.Sleep(10 * time.Minute)
		_, _, err = c.Authenticate(t.Context(), "h")
		wantPart(t, err, "timeout")
	})
}

func TestKDCResponse(t *testing.T) {
	k, auth := newRealm().issue("alice@R", "kafka/h", aes, time.Now())
	part := messages.EncKDCRepPart{Key: k.key, Nonce: 7, SName: k.SName, SRealm: "R", Flags: types.NewKrbFlags(), AuthTime: k.expires, EndTime: k.expires}
	response := messages.KDCRepFields{EncPart: must(crypto.GetEncryptedData(must(part.Marshal()), k.key, 3, 0))}
	f := func(nonce int, service types.PrincipalName, key types.EncryptionKey, want string) {
		t.Helper()
		_, err := ticketOf(messages.KDCReqBody{Nonce: nonce, SName: service, Realm: "R"}, response, key, 3)
		wantPart(t, err, want)
	}
	f(7, k.SName, k.key, "<nil>")
	f(8, k.SName, k.key, "does not match the request")
	f(7, auth.CName, k.key, "does not match the request")
	f(7, k.SName, auth.SubKey, "does not match the request")
}

func TestRules(t *testing.T) {
	f := func(text, principal, want string) {
		t.Helper()
		name, realm := types.ParseSPNString(principal)
		list, errParse := parseRules(strings.Split(text, ","))
		user, err := list.apply(name.NameString, realm, "R")
		wantPart(t, fmt.Sprintf("[%s] %v %v", user, errParse, err), want)
	}
	f("DEFAULT", "a/h@R", "[a]")
	f("DEFAULT", "a/h/i@R", "want NAME@REALM")
	f(`RULE:[1:$1@$0](.*@X)s/@.*//L,DEFAULT`, "Bob@X", "[bob]")
	f(`RULE:[1:$1@$0](.*@X)s/@.*//L,DEFAULT`, "Bob/h@R", "[Bob]")
	f(`RULE:[1:$1@$0](.*@X|.*@Y)s/@.*//,DEFAULT`, "Bob@XX", "no rule")
	f(`RULE:[2:$2.$1]s/(a)/$1x\$/`, "a/ba@X", "[bax$.a]")
	f(`RULE:[2:$2.$1]s/a/o/g/U`, "a/ba@X", "[BO.O]")
	f(`RULE:[1:$1@$0],DEFAULT`, "a@R", "contain / or @")
	f("DEFAULT", "ANONYMOUS@R", "is reserved")
	f(`RULE:[1:$1]/L`, "admİn@R", "may be another user")
	f(`RULE:[1:ANONYMOUS]`, "guest@R", "[ANONYMOUS]")
	f(`RULE:[1:$2]`, "a@R", "want $0 to $1")
	f(`RULE:[1:$1]s/a/$1/`, "a@R", "want $0 to $0")
	f(`RULE:[1:$1](*)`, "a@R", "regexp")
	f(`default`, "a@R", "want DEFAULT or")
}

func FuzzGSSAPI(f *testing.F) {
	r, now := newRealm(), time.Now()
	a := must(NewAcceptor(r.options("kafka/h@R")))
	k, auth := r.issue("alice@R", "kafka/h", aes, now)
	f.Add(must(k.request(auth)), must(initiator.signNoLayer(auth.SubKey, 1)))
	f.Fuzz(func(t *testing.T, first, last []byte) {
		if l, err := a.Accept(first, now); err == nil && l.User != "alice" {
			t.Errorf("authenticated %q, who has no ticket", l.User)
		}
		if (&Login{key: k.key}).Finish(last) == nil {
			t.Error("accepted a token that this key did not sign")
		}
	})
}
