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

// makeAuthorizer makes one if one is configured, and says what is unsafe about it.
func (b *Broker) makeAuthorizer(_ context.Context, c *config.Broker) error {
	if c.String("authorizer.class.name") == "" {
		return nil
	}
	o := acl.Options{AllowEveryone: c.Bool("allow.everyone.if.no.acl.found"), Logger: b.logger, Loaded: b.hasACLs}
	for _, user := range c.SuperUsers() {
		o.SuperUsers = append(o.SuperUsers, security.Principal(user))
	}
	switch voters, _ := c.QuorumVoters(); {
	case len(o.SuperUsers) == 0 && len(voters) > 1 && c.Membership() == config.Votes:
		return errors.New("super.users is empty: controllers let each other vote only as super users, since the ACLs are in the log that they vote on")
	case c.HasOthers() && c.Membership() == config.Votes && votesAnonymously(c) && !slices.Contains(o.SuperUsers, security.Anonymous):
		return errors.New("controllers reach each other as User:ANONYMOUS, which is not in super.users: give their listener SASL or ssl.client.auth=required, and name their principal there")
	}
	b.warnOfRights(c, o)
	b.authorizer = acl.New(o)
	return nil
}

func (b *Broker) warnOfRights(c *config.Broker, o acl.Options) {
	if open := anonymousListeners(c); open != nil && slices.Contains(o.SuperUsers, security.Anonymous) {
		b.logger.Warn("whoever reaches a listener without SASL or client certificates may do everything", "listener", strings.Join(open, ","),
			"remedy", "take User:ANONYMOUS out of super.users")
	}
	switch {
	case o.AllowEveryone:
		b.logger.Warn("everybody may do everything with what has no ACL, and write ACLs while the cluster has none", "remedy", "allow.everyone.if.no.acl.found=false")
	case len(o.SuperUsers) == 0:
		b.logger.Warn("nobody can administer this cluster unless an ACL says so already", "remedy", "super.users=User:NAME")
	}
}

// anonymousListeners names those that let clients in who do not say who they are.
func anonymousListeners(c *config.Broker) (names []string) {
	listeners, _ := c.Listeners() // checked
	for _, l := range listeners {
		if isOpen(c, l) && (!l.Controller || c.Membership() == config.Votes) {
			names = append(names, l.Name)
		}
	}
	return names
}

func votesAnonymously(c *config.Broker) bool {
	name := c.ControllerListeners()[0]
	protocol, _ := c.ProtocolOf(name) // checked
	return protocol == security.Plaintext || protocol == security.SSL && c.Channel(name).String("ssl.client.auth") == "none"
}

// warnOfOwnRights says so if this node is no super user at the listener of others that it dials. That is no error: they may
// have other super.users, and for a broker ACLs do.
func (b *Broker) warnOfOwnRights(c *config.Broker, d *dialer, listener string) {
	if b.authorizer == nil || !c.HasOthers() {
		return
	}
	if own := d.principal(c.Channel(listener)); own != "" && !b.authorizer.IsSuper(&security.Caller{Principal: own}) {
		b.logger.Warn("this node is no super user where it goes to others: controllers have to be, brokers need ClusterAction of the cluster at least",
			"listener", listener, "principal", own, "remedy", "add the principal to super.users on all nodes")
	}
}

// hasACLs reports whether the metadata is recent enough to decide by. A broker serves when it has caught up; a controller that follows does
// nothing for anybody.
func (b *Broker) hasACLs() bool {
	leader := b.quorum.Leader().ID
	return b.server.Load() != nil || b.quorum.Leads() || leader >= 0 && leader != b.logs.NodeID()
}

// followRights keeps authorizer and quotas up to date. They are the first to hear of a change.
func (b *Broker) followRights(c *config.Broker) {
	if b.makeQuotas(c); b.authorizer != nil {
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
