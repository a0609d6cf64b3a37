package broker

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/security"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/uuid"
	"github.com/gregor-kafka/gregor/internal/web"
)

// makeAuthorizer creates the authorizer if one is configured, and warns of unsafe settings.
func (b *Broker) makeAuthorizer(_ context.Context, c *config.Broker) error {
	if c.String("authorizer.class.name") == "" {
		return nil
	}
	o := acl.Options{AllowEveryone: c.Bool("allow.everyone.if.no.acl.found"), Logger: b.logger, Loaded: b.hasACLs}
	for _, user := range c.SuperUsers() {
		o.SuperUsers = append(o.SuperUsers, security.Principal(user))
	}
	switch voters, _ := c.QuorumVoters(); {
	case len(o.SuperUsers) == 0 && len(voters) > 1 && c.Mode().Controller():
		return errors.New("super.users is empty, but controllers must be super users to vote, because the ACLs are stored in the metadata log; add their principals to super.users")
	case c.HasOthers() && c.Mode().Controller() && votesAnonymously(c) && !slices.Contains(o.SuperUsers, security.Anonymous):
		return errors.New("controllers connect to each other as User:ANONYMOUS, which is not in super.users; enable SASL or ssl.client.auth=required on the controller listener, and add their principals to super.users")
	}
	b.warnOfAuthorizerSettings(c, o)
	b.authorizer = acl.New(o)
	return nil
}

func (b *Broker) warnOfAuthorizerSettings(c *config.Broker, o acl.Options) {
	if open := anonymousListeners(c); open != nil && slices.Contains(o.SuperUsers, security.Anonymous) {
		b.logger.Warn("User:ANONYMOUS is a super user: any client of a listener without authentication has full access", "listener", strings.Join(open, ","),
			"remedy", "remove User:ANONYMOUS from super.users")
	}
	switch {
	case o.AllowEveryone:
		b.logger.Warn("every client has full access to resources without an ACL, and can create ACLs while the cluster resource has none", "remedy", "allow.everyone.if.no.acl.found=false")
	case len(o.SuperUsers) == 0:
		b.logger.Warn("super.users is empty: no client can administer this cluster unless an existing ACL allows it", "remedy", "super.users=User:NAME")
	}
}

// anonymousListeners returns the names of the listeners that accept unauthenticated clients.
func anonymousListeners(c *config.Broker) (names []string) {
	listeners, _ := c.Listeners() // validated at startup
	for _, l := range listeners {
		if allowsAnonymous(c, l) && (!l.Controller || c.Mode().Controller()) {
			names = append(names, l.Name)
		}
	}
	return names
}

func votesAnonymously(c *config.Broker) bool {
	name := c.ControllerListeners()[0]
	protocol, _ := c.ProtocolOf(name) // validated at startup
	return protocol == security.Plaintext || protocol == security.SSL && c.Channel(name).String("ssl.client.auth") == "none"
}

// warnOfOwnPrincipal warns if this node does not connect to other nodes as a super user. That is not an error, because
// the others may have different super.users, and for a broker ACLs are sufficient.
func (b *Broker) warnOfOwnPrincipal(c *config.Broker, d *dialer, listener string) {
	if b.authorizer == nil || !c.HasOthers() {
		return
	}
	if own := d.principal(c.Channel(listener)); own != "" && !b.authorizer.IsSuper(&security.Caller{Principal: own}) {
		b.logger.Warn("this node's principal is not in super.users; controllers must be super users, and brokers need ClusterAction on the cluster",
			"listener", listener, "principal", own, "remedy", "add the principal to super.users on all nodes")
	}
}

// hasACLs reports whether the metadata is recent enough to authorize requests. A broker serves only after it has caught
// up, and a standby controller executes no requests.
func (b *Broker) hasACLs() bool {
	leader := b.quorum.Leader().ID
	return b.server.Load() != nil || b.quorum.Leads() || leader >= 0 && leader != b.logs.NodeID()
}

// followACLsAndQuotas keeps the authorizer and the quotas up to date. They see a change before the other components do.
func (b *Broker) followACLsAndQuotas(c *config.Broker) {
	b.makeQuotas(c)
	if b.authorizer != nil {
		b.web.Collect(web.Authorizer(b.authorizer))
	}
	b.quorum.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		if b.authorizer != nil && len(d.ACLs) > 0 {
			b.authorizer.Update(bindingsIn(d.Before, d.ACLs), bindingsIn(d.After, d.ACLs))
		}
		b.applyQuotas(d)
	})
}

func bindingsIn(img *metadata.Image, ids []uuid.UUID) []acl.Binding {
	list := make([]acl.Binding, 0, len(ids))
	for _, id := range ids {
		if r := img.ACL(id); r != nil {
			list = append(list, controller.BindingOf(r))
		}
	}
	return list
}
