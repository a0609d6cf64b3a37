package acl

import (
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

func TestCopyThatNeedsNoLogin(t *testing.T) {
	f := func(name string, original, copied Logins, settings Settings, acls []Binding, want bool) {
		t.Helper()
		before := Access{Settings: settings, Topic: "t", ACLs: acls}
		after := before
		before.Logins, after.Logins = original, copied
		w := Widens(before, after)
		if (w != nil) != want || want && !w.DropsLogin {
			t.Errorf("%s: got %+v, want a widening: %v", name, w, want)
		}
	}
	read := func(p security.Principal, host string, permission Permission) Binding {
		return Binding{Pattern{Topic, Literal, "t"}, p, host, Read, permission}
	}
	open, enforced := Settings{}, Settings{Enforced: true}
	f("no authorizer", SomeLogins, NoLogins, open, nil, true)
	f("an additional open listener", AllLogins, SomeLogins, open, nil, true)
	f("alike", SomeLogins, SomeLogins, open, nil, false)
	f("stricter", SomeLogins, AllLogins, open, nil, false)
	f("an earlier backup", LoginsUnknown, NoLogins, open, nil, false)
	f("the same cluster", AllLogins, LoginsUnknown, open, nil, false)

	anyUser := read(WildcardPrincipal, Wildcard, Allow)
	f("any user", AllLogins, NoLogins, enforced, []Binding{anyUser}, true)
	f("any user of a network", AllLogins, NoLogins, enforced, []Binding{read(WildcardPrincipal, "10.0.0.0/8", Allow)}, true)
	f("any user but ANONYMOUS", AllLogins, NoLogins, enforced, []Binding{anyUser, read(security.Anonymous, Wildcard, Deny)}, false)
	f("one user", AllLogins, NoLogins, enforced, []Binding{read("User:a", Wildcard, Allow)}, false)
	f("no ACL found", AllLogins, NoLogins, Settings{Enforced: true, AllowEveryone: true}, nil, true)

	anonymousIsSuper := Settings{Enforced: true, SuperUsers: []security.Principal{security.Anonymous}}
	f("every client is a super user", AllLogins, NoLogins, anonymousIsSuper, nil, true)
	f("the brokers are super users", AllLogins, SomeLogins, anonymousIsSuper, nil, false)
	f("only the copy's brokers need no login", OnlyLogins, AllLogins, anonymousIsSuper, nil, true)
	f("the same without an authorizer", OnlyLogins, AllLogins, open, nil, true)
}
