package api

import (
	"bytes"
	"errors"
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
	d := cluster(t, withTokens).Deps
	d.Authorizer = newAuthorizer()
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
	subject := "user owner, token " + token.TokenID
	wantHistory(t, s, "requester: delegation token created: "+subject, "renewer: delegation token changed: "+subject,
		"owner: delegation token removed: "+subject)
}
