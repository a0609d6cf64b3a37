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
)

// AcceptsAnonymous reports whether a client can use a listener without a login. clientAuth is its ssl.client.auth.
func AcceptsAnonymous(p security.Protocol, clientAuth string) bool {
	return !p.SASL() && (!p.TLS() || clientAuth != "required")
}

// LoginsOf returns the Logins of a broker. isOpen has the result of AcceptsAnonymous for each listener for clients or
// brokers, by name.
func LoginsOf(isOpen map[string]bool, interBroker string) Logins {
	hasLogin, hasOpen := false, false
	for name, open := range isOpen {
		hasLogin = hasLogin || !open
		hasOpen = hasOpen || open && name != interBroker
	}
	switch {
	case !hasLogin:
		return NoLogins
	case hasOpen:
		return SomeLogins
	}
	return AllLogins
}

// dropsLogin reports whether a client can read the copy without the login that the original needed.
func dropsLogin(original, copied Access) bool {
	if copied.Logins == LoginsUnknown || copied.Logins >= original.Logins {
		return false
	}
	// Beside a listener with a login, that super user stands for the brokers. Without one, it stands for every client.
	if copied.Enforced && slices.Contains(copied.SuperUsers, security.Anonymous) {
		return copied.Logins == NoLogins
	}
	rules := readRulesOf(copied)
	matching := slices.Concat(rules.byPrincipal[WildcardPrincipal], rules.byPrincipal[security.Anonymous])
	return slices.ContainsFunc(boundaries(matching), func(addr netip.Addr) bool {
		return rules.allows(security.Caller{Principal: security.Anonymous, Addr: addr})
	})
}
