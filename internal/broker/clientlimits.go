package broker

import (
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/connlimit"
	"github.com/gregor-kafka/gregor/internal/broker/settings"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quota"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/uuid"
	"github.com/gregor-kafka/gregor/internal/web"
	"github.com/gregor-kafka/gregor/internal/wire"
)

// makeQuotas creates the quota manager, which the broker and the controller of this node share.
func (b *Broker) makeQuotas(c *config.Broker) {
	b.quotas = quota.NewManager(settings.QuotaWindows(c), quota.Windows{
		Count: c.Int("controller.quota.window.num"), Size: time.Duration(c.Int("controller.quota.window.size.seconds")) * time.Second,
	})
	b.web.Collect(web.Quotas(b.quotas))
}

func (b *Broker) applyQuotas(d *metadata.Delta) {
	b.quotas.Apply(d)
	if l := b.limiter.Load(); l != nil && len(d.ClientQuotas) > 0 {
		l.ScheduleLookup()
	}
}

func (b *Broker) startLimiter(server *wire.Server) {
	l := connlimit.New(server, b.env.Network, b.pools.Descriptors.Connections, b.quotas, b.logger)
	b.limiter.Store(l) // from now on it receives changes
	l.Start(b.limitsConfig(), &b.started)
}

// limitsConfig returns the configuration whose connection limits apply to this node. A dedicated controller leaves out the
// cluster-wide defaults, so that an operator can still undo one that locks clients out of the brokers.
func (b *Broker) limitsConfig() *config.Broker {
	c := b.settings.Now()
	if !c.IsBroker() {
		c, _ = c.With(nil, b.quorum.Image().Configs(b.settings.NodeResource()))
	}
	return c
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
	if b.channels.Authorizer != nil {
		b.web.Collect(web.Authorizer(b.channels.Authorizer))
	}
	b.quorum.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		if b.channels.Authorizer != nil && len(d.ACLs) > 0 {
			b.channels.Authorizer.Update(bindingsIn(d.Before, d.ACLs), bindingsIn(d.After, d.ACLs))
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
