package acl

import (
	"net/netip"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// Logins says on which listeners of a broker a client must log in. A higher value is stricter. Backups store the values.
type Logins int8

const (
	// LoginsUnknown is not compared with other values.
	LoginsUnknown Logins = iota
	// NoLogins means that every client is User:ANONYMOUS, or can choose to be.
	NoLogins
	// SomeLogins means that at least one listener needs a login.
	SomeLogins
	// AllLogins means that in addition, at most the listener between the brokers needs none.
	AllLogins
	// OnlyLogins means that in addition, other machines cannot reach that listener.
	OnlyLogins
)

// A Listener is one for clients or brokers.
type Listener struct {
	Open        bool // see AcceptsAnonymous
	InterBroker bool
	Loopback    bool
}

// AcceptsAnonymous reports whether a client can use a listener without a login. clientAuth is its ssl.client.auth.
func AcceptsAnonymous(p security.Protocol, clientAuth string) bool {
	return !p.SASL() && (!p.TLS() || clientAuth != "required")
}

// LoginsOf returns the Logins of a broker.
func LoginsOf(listeners []Listener) Logins {
	has := func(is func(Listener) bool) bool { return slices.ContainsFunc(listeners, is) }
	switch {
	case !has(func(l Listener) bool { return !l.Open }):
		return NoLogins
	case has(func(l Listener) bool { return l.Open && !l.InterBroker }):
		return SomeLogins
	case has(func(l Listener) bool { return l.Open && !l.Loopback }):
		return AllLogins
	}
	return OnlyLogins
}

// dropsLogin reports whether a client can read the copy without the login that the original needed.
func dropsLogin(original, copied Access) bool {
	if copied.Logins == LoginsUnknown || copied.Logins >= original.Logins {
		return false
	}
	// Beside a listener with a login, that super user stands for the brokers, if the original has such a listener too.
	if copied.Enforced && slices.Contains(copied.SuperUsers, security.Anonymous) {
		return copied.Logins == NoLogins || original.Logins == OnlyLogins
	}
	rules := readRulesOf(copied)
	matching := slices.Concat(rules.byPrincipal[WildcardPrincipal], rules.byPrincipal[security.Anonymous])
	return slices.ContainsFunc(boundaries(matching), func(addr netip.Addr) bool {
		return rules.allows(security.Caller{Principal: security.Anonymous, Addr: addr})
	})
}
