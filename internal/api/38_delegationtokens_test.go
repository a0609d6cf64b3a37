package api

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/api/apitest"
	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

const withTokens = "delegation.token.secret.key=key"

var tokenKeys = []kmsg.Key{kmsg.CreateDelegationToken, kmsg.RenewDelegationToken, kmsg.ExpireDelegationToken, kmsg.DescribeDelegationToken}

// responseOver is like responseTo on a listener with a given security protocol. The user "token" has authenticated with a
// token.
func responseOver(t *testing.T, s *Server, p security.Protocol, user string, req kmsg.Request) kmsg.Response {
	t.Helper()
	r, w, resp := requestBy(user, req), new(wire.Response), req.ResponseKind()
	r.Protocol, r.Caller.ByToken = p, user == "token"
	if err := errors.Join(s.Handle(t.Context(), r, w), resp.ReadFrom(w.Buf)); err != nil {
		t.Fatalf("%T version %d: %v", req, req.GetVersion(), err)
	}
	return resp
}

// The security protocol of the client's connection decides, not that of the connection between broker and controller.
func TestTokenRequestsRequireAuthentication(t *testing.T) {
	s := cluster(t)
	d := s.Deps
	d.Active = &controllerLink{t: t, to: controllersOf(s, nil)}
	d.Mode = mode.Voter
	f := func(p security.Protocol, user, want string) {
		t.Helper()
		for i, s := range []*Server{s, New(d), controllersOf(s, nil)} {
			for _, key := range tokenKeys {
				if s.find(int16(key)) == nil {
					continue
				}
				if got := apitest.Outline(responseOver(t, s, p, user, key.Request())); got != want {
					t.Errorf("server %d, %s: got %q", i, key.Name(), got)
				}
			}
		}
	}
	f(security.Plaintext, "ANONYMOUS", "ErrorCode=64")
	f(security.SSL, "ANONYMOUS", "ErrorCode=64")
	f(security.SASLSSL, "token", "ErrorCode=64")
	f(security.SSL, "a", "ErrorCode=61")
	f(security.SASLPlaintext, "a", "ErrorCode=61")
}

func TestTokenPermissions(t *testing.T) {
	d, log := cluster(t, withTokens).Deps, new(strings.Builder)
	d.Authorizer, d.Logger = newAuthorizer(), slog.New(slog.NewTextHandler(log, nil))
	s := New(d)
	allow := func(user string, op acl.Operation, on acl.ResourceType, name string) {
		b := allowAnyone(op, on, name)
		b.Principal = security.User(user)
		d.Authorizer.Update(nil, []acl.Binding{b})
	}
	f := func(user string, req kmsg.Request, want string) kmsg.Response {
		t.Helper()
		resp := responseOver(t, s, security.SASLSSL, user, req)
		if got := apitest.Outline(resp); got != want {
			t.Fatalf("%s: got %q, want %q", user, got, want)
		}
		return resp
	}
	create := &kmsg.CreateDelegationTokenRequest{
		Version: 3, OwnerPrincipalType: new("User"), OwnerPrincipalName: new("owner"), Renewers: []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "Group", PrincipalName: "renewer"}},
	}
	f("requester", create, "ErrorCode=65")
	f("owner", create, "ErrorCode=67")
	create.Renewers[0].PrincipalType = "User"
	allow("requester", acl.CreateTokens, acl.User, "User:owner")
	token := f("requester", create, "").(*kmsg.CreateDelegationTokenResponse)

	allow("by id", acl.Describe, acl.DelegationToken, token.TokenID)
	allow("by owner", acl.DescribeTokens, acl.User, "User:owner")
	for version := range int16(4) {
		req := &kmsg.DescribeDelegationTokenRequest{Version: version}
		f("other", req, "")
		for _, user := range []string{"owner", "requester", "renewer", "by id", "by owner"} {
			if got := f(user, req, "TokenDetails[Renewers[]]").(*kmsg.DescribeDelegationTokenResponse).TokenDetails[0]; !bytes.Equal(got.HMAC, token.HMAC) || got.PrincipalName != "owner" {
				t.Errorf("got %+v", got)
			}
		}
		req.Owners = []kmsg.DescribeDelegationTokenRequestOwner{{PrincipalType: "User", PrincipalName: "other"}, {PrincipalType: "User", PrincipalName: "renewer"}}
		f("root", req, "TokenDetails[Renewers[]]")
		req.Owners = req.Owners[:1]
		f("root", req, "")
		req.Owners = req.Owners[:0]
		f("root", req, "")
	}

	f("root", &kmsg.RenewDelegationTokenRequest{HMAC: token.HMAC}, "ErrorCode=63")
	f("renewer", &kmsg.RenewDelegationTokenRequest{HMAC: token.HMAC, RenewTimeMillis: -1}, "")
	f("owner", &kmsg.ExpireDelegationTokenRequest{HMAC: token.HMAC, ExpiryPeriodMillis: -1}, "")
	f("owner", &kmsg.RenewDelegationTokenRequest{HMAC: token.HMAC}, "ErrorCode=62")
	if got := log.String(); strings.Count(got, token.TokenID) != 3 || !strings.Contains(got, "by=User:renewer") {
		t.Errorf("log: %s", got)
	}
}

// Every user and token that can be stored can also be described, including in versions with 16-bit string lengths.
func FuzzUsersAndTokens(f *testing.F) {
	keys := append([]kmsg.Key{kmsg.AlterUserSCRAMCredentials, kmsg.DescribeUserSCRAMCredentials}, tokenKeys...)
	for i, key := range keys {
		f.Add(uint8(i), uint8(0), apitest.Requests(key, 0, apitest.Subject{})[0].AppendTo(nil))
	}
	f.Add(uint8(0), uint8(0), (&kmsg.AlterUserSCRAMCredentialsRequest{
		Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{Name: "a", Mechanism: 1, Iterations: 4096, SaltedPassword: make([]byte, 32)}},
	}).AppendTo(nil))
	f.Add(uint8(2), uint8(3), (&kmsg.CreateDelegationTokenRequest{Version: 3, OwnerPrincipalName: new("b")}).AppendTo(nil))
	f.Fuzz(func(t *testing.T, which, version uint8, body []byte) {
		req := keys[int(which)%len(keys)].Request()
		req.SetVersion(min(int16(version), req.MaxVersion()))
		if req.ReadFrom(body) != nil {
			return
		}
		s := cluster(t, withTokens)
		for _, req := range []kmsg.Request{new(kmsg.CreateDelegationTokenRequest), req, new(kmsg.DescribeDelegationTokenRequest), new(kmsg.DescribeUserSCRAMCredentialsRequest)} {
			if got := apitest.Outline(responseOver(t, s, security.SASLSSL, "a", req)); strings.Contains(got, "ErrorCode=-1") {
				t.Errorf("%T: got %s", req, got)
			}
		}
	})
}
