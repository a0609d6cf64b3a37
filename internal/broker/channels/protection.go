package channels

import (
	"fmt"
	"slices"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/accessstate"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// AcceptOpenAccessKey is the key with which an operator asks for less protection than the records have had.
const AcceptOpenAccessKey = "gregor.accept.open.access"

// protectionOf returns how a configuration protects the node's records.
func protectionOf(c *config.Broker) accessstate.Protection {
	p := accessstate.For(acl.Settings{Enforced: c.String("authorizer.class.name") != "", Logins: logins(c)})
	if openClientListeners(c) == nil {
		p |= accessstate.Login
	}
	if c.Bool(AcceptOpenAccessKey) {
		p |= accessstate.AcceptsOpen
	}
	return p
}

func logins(c *config.Broker) acl.Logins {
	listeners, _ := c.Listeners() // validated at startup
	var list []acl.Listener
	for _, l := range listeners {
		if !l.Controller {
			list = append(list, acl.Listener{Open: AllowsAnonymous(c, l), InterBroker: l.Name == c.InterBrokerListener(), Loopback: l.Loopback()})
		}
	}
	return acl.LoginsOf(list)
}

// openClientListeners returns the listeners for clients or brokers that accept User:ANONYMOUS.
func openClientListeners(c *config.Broker) (open []config.Listener) {
	listeners, _ := c.Listeners() // validated at startup
	for _, l := range listeners {
		if !l.Controller && AllowsAnonymous(c, l) {
			open = append(open, l)
		}
	}
	return open
}

// CheckProtection returns an error if a node with this configuration would give the records of a cluster more readers,
// unless the operator has accepted that.
func CheckProtection(c *config.Broker, img *metadata.Image, node int32) error {
	if c.Bool(AcceptOpenAccessKey) {
		return nil
	}
	const meant = " If that is meant, set " + AcceptOpenAccessKey + "=true; see docs/security.md#restarts"
	hasAuthorizer := protectionOf(c).Has(accessstate.Authorizer)
	if !hasAuthorizer { // first, because this check follows each change of an ACL, and the reason may need all of them
		if reason := accessstate.NeedsAuthorizer(img, node); reason != "" {
			return fmt.Errorf("no authorizer is configured, but %s, so clients could read records that are closed to them. "+
				"Start with the cluster's configuration, or set authorizer.class.name=%s and super.users."+meant, reason, config.StandardAuthorizer)
		}
	}
	if err := checkGuardKeys(c, img.Broker(node)); err != nil {
		return err
	}
	open := openClientListeners(c)
	if open == nil {
		return nil
	}
	gains := func() bool { return !hasAuthorizer || anonymousGains(c, img) } // it visits all ACLs
	inherited := accessstate.Inherited(img, node).Logins()
	// As in acl.Widens, that super user stands for the brokers only if the cluster of the backup had a listener for it too.
	superUserGains := slices.Contains(c.SuperUsers(), string(security.Anonymous)) && (logins(c) == acl.NoLogins || inherited == acl.OnlyLogins)
	reason := accessstate.NeedsLogin(img, node)
	switch {
	case logins(c) < inherited && (superUserGains || gains()):
		reason = "the cluster of the backup needed one"
	case reason == "" || !gains():
		return nil
	}
	forClients := max(0, slices.IndexFunc(open, func(l config.Listener) bool { return l.Name != c.InterBrokerListener() }))
	return fmt.Errorf("listener %s needs no login, but %s, so anyone who reaches it could read records. "+
		"Start with the cluster's configuration, or check listeners and ssl.client.auth."+meant, open[forClients].Name, reason)
}

// anonymousGains reports whether the authorizer would give User:ANONYMOUS rights that were meant for users who log in.
func anonymousGains(c *config.Broker, img *metadata.Image) bool {
	if slices.Contains(c.SuperUsers(), string(security.Anonymous)) { // somebody has asked for that
		return false
	}
	return c.Bool("allow.everyone.if.no.acl.found") || accessstate.AllowsAnyUser(img)
}

// AmbiguousRule returns the first mapping rule of a listener that can give other names than in earlier releases, or nil.
func (cs *Set) AmbiguousRule() error {
	for _, ch := range cs.list {
		if stores := ch.TLS.Load(); stores != nil && stores.AmbiguousRule() != nil {
			return fmt.Errorf("listener %s: %w", ch.Name, stores.AmbiguousRule())
		}
	}
	return nil
}
