package channels

import (
	"errors"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

// MakeAuthorizer creates the authorizer if one is configured, and warns of unsafe settings. loaded reports
// whether the metadata is recent enough to authorize requests.
func (cs *Set) MakeAuthorizer(c *config.Broker, loaded func() bool) error {
	if c.String("authorizer.class.name") == "" {
		return nil
	}
	o := acl.Options{AllowEveryone: c.Bool("allow.everyone.if.no.acl.found"), Logger: cs.logger, Loaded: loaded}
	for _, user := range c.SuperUsers() {
		o.SuperUsers = append(o.SuperUsers, security.Principal(user))
	}
	switch voters, _ := c.QuorumVoters(); {
	case len(o.SuperUsers) == 0 && len(voters) > 1 && c.Mode().Controller():
		return errors.New("super.users is empty, but controllers must be super users to vote, because the ACLs are stored in the metadata log; add their principals to super.users")
	case c.HasOthers() && c.Mode().Controller() && votesAnonymously(c) && !slices.Contains(o.SuperUsers, security.Anonymous):
		return errors.New("controllers connect to each other as User:ANONYMOUS, which is not in super.users; enable SASL or ssl.client.auth=required on the controller listener, and add their principals to super.users")
	}
	cs.warnOfAuthorizerSettings(c, o)
	cs.Authorizer = acl.New(o)
	return nil
}

func (cs *Set) warnOfAuthorizerSettings(c *config.Broker, o acl.Options) {
	if open := anonymousListeners(c); open != nil && slices.Contains(o.SuperUsers, security.Anonymous) {
		cs.logger.Warn("User:ANONYMOUS is a super user: any client of a listener without authentication has full access", "listener", strings.Join(open, ","),
			"remedy", "remove User:ANONYMOUS from super.users")
	}
	switch {
	case o.AllowEveryone:
		cs.logger.Warn("every client has full access to resources without an ACL, and can create ACLs while the cluster resource has none", "remedy", "allow.everyone.if.no.acl.found=false")
	case len(o.SuperUsers) == 0:
		cs.logger.Warn("super.users is empty: no client can administer this cluster unless an existing ACL allows it", "remedy", "super.users=User:NAME")
	}
}

// anonymousListeners returns the names of the listeners that accept unauthenticated clients.
func anonymousListeners(c *config.Broker) (names []string) {
	listeners, _ := c.Listeners() // validated at startup
	for _, l := range listeners {
		if AllowsAnonymous(c, l) && (!l.Controller || c.Mode().Controller()) {
			names = append(names, l.Name)
		}
	}
	return names
}

func votesAnonymously(c *config.Broker) bool {
	name := c.ControllerListener()
	protocol := protocolOf(c, name)
	return protocol == security.Plaintext || protocol == security.SSL && c.Channel(name).String("ssl.client.auth") == "none"
}

// warnOfOwnPrincipal warns if this node does not connect to other nodes as a super user. That is not an error, because
// the others may have different super.users, and for a broker ACLs are sufficient.
func (cs *Set) warnOfOwnPrincipal(c *config.Broker, d *Dialer, listener string) {
	if cs.Authorizer == nil || !c.HasOthers() {
		return
	}
	if own := d.principal(c.Channel(listener)); own != "" && !cs.Authorizer.IsSuper(&security.Caller{Principal: own}) {
		cs.logger.Warn("this node's principal is not in super.users; controllers must be super users, and brokers need ClusterAction on the cluster",
			"listener", listener, "principal", own, "remedy", "add the principal to super.users on all nodes")
	}
}
