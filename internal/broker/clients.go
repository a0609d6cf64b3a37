package broker

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/api/spool"
	"github.com/gregor-kafka/gregor/internal/broker/budget"
	"github.com/gregor-kafka/gregor/internal/broker/connlimit"
	"github.com/gregor-kafka/gregor/internal/broker/settings"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/quota"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/security/acl"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/web"
)

// makeClientGate creates the server of the client listeners.
func (b *Broker) makeClientGate(_ context.Context, c *config.Broker) error {
	if !c.IsBroker() {
		return nil
	}
	largeRequests := &spool.Spool{FS: b.fs, Dirs: b.spoolDirs, SetMax: b.pools.RecordSetMax}
	server := b.pools.NewServer(c, wire.Config{
		Handler:            b.recovery.Handler(&b.gate),
		Security:           b.channels.ListenerSecurity(b.listeners, &b.gate),
		MaxRequestSize:     c.Int("socket.request.max.bytes"),
		IsNode:             b.channels.IsBroker,
		Spool:              largeRequests.Read,
		IdleTimeout:        c.Milliseconds("connections.max.idle.ms"),
		SendBufferBytes:    socketBuffer(c, "socket.send.buffer.bytes"),
		ReceiveBufferBytes: socketBuffer(c, "socket.receive.buffer.bytes"),
		Logger:             b.logger,
		Disk:               b.disks.Queue,
	})
	var beforeEarly func()
	if b.mode.Clustered() {
		beforeEarly = b.recovery.UseLocalUsers
	}
	b.gate.Start(server, b.listeners, beforeEarly, &b.started)
	return nil
}

// socketBuffer returns the configured size of a socket buffer, or 0 if the key is not set. Kafka's default of 100 KiB
// is not used, because it would disable the kernel's automatic sizing, which performs better.
func socketBuffer(c *config.Broker, key string) int {
	if !c.IsSet(key) {
		return 0
	}
	return max(c.Int(key), 0)
}

// endEarlyAccess runs once the metadata is current. It closes connections that may have authenticated with stale
// credentials.
func (b *Broker) endEarlyAccess(context.Context, *config.Broker) error {
	accepted := b.gate.EndEarly()
	b.channels.UseLocalUsers(nil)
	if accepted && len(b.channels.All()) > 0 {
		b.gate.Server.DisconnectAll()
	}
	return nil
}

func (b *Broker) newAPI() *api.Server {
	d := api.Deps{
		NodeID: b.logs.NodeID(), ClusterID: b.logs.ClusterID(), Now: b.env.Now, Authorizer: b.channels.Authorizer,
		Config: b.settings.Now, Metadata: b.image, Random: b.env.Random("client instances"), Logger: b.logger,
		Controller: b.controller, Quorum: b.quorum, Logs: b.logs, Replicas: b.replicas, Groups: b.coordinators.Groups, Transactions: b.coordinators.Transactions,
		Peers: b.peers, Markers: b.coordinators.Markers, ProducerIDs: b.coordinators.ProducerIDs, Repair: b.repairer, Contacts: &b.contacts,
		ShareCoordinator: b.coordinators.ShareCoordinator, Shares: b.coordinators.Shares, Inspector: b.newInspector(), Explainer: b.newExplainer(), RebuildTier: b.tier.Rebuild,
		Quotas: b.quotas, LookupNetIP: b.env.Network.LookupNetIP, FollowMemory: b.followMemory,
		EndOffsets:   b.links.NewEndOffsets("share"),
		SilentNodes:  b.silentNodes,
		Registry:     b.registry.Registry(),
		NodeProblems: b.recovery.Agent.NodeProblems,
		Problems:     func() []problem.Problem { return b.health().Problems }, Service: b.service,
		TelemetryMemory: budget.TelemetryShare.Of(b.pools.Heap()),
		ClientsMemory:   budget.ClientsShare.Of(b.pools.Heap()),

		NodePassword: b.channels.NodePassword,

		RecordChanges: b.changes.Record,

		Holds:      b.serveHolds,
		EraseKey:   b.cleaner.EraseKey,
		Health:     b.describeHealth,
		TimeSeries: b.sampler.Report,
		SyncTimes:  b.syncTimes,
		Diagnose:   b.diagnostics.Get,
		Isolated:   b.isolation.Isolated,
		Stalled:    b.disks.Stalled,
		Sessions: replica.NewSessions(replica.SessionOptions{
			Slots: b.settings.Now().Int("max.incremental.fetch.session.cache.slots"), Random: b.env.Random("fetch sessions"),
		}),
	}
	if b.deleted != nil {
		d.DeletedTopics = b.serveDeleted
	}
	if b.mirrors != nil {
		d.Mirrors = b.mirrors.Serve
	}
	if b.isReadOnly() {
		b.rejectChanges(&d)
	}
	if b.mode.Clustered() {
		d.Mode, d.Active, d.Rules = b.mode, rpc.Forwarder{ActiveController: b.member.Active}, b.settings.Rules()
		d.CatchUp = b.member.CatchUp
	}
	b.pools.Follow(func() { d.Sessions.SetBytesMax(b.pools.Limits(b.settings.Now()).Sessions) })
	return api.New(d)
}

// makeQuotas creates the quota manager, which the broker and the controller of this node share.
func (b *Broker) makeQuotas(c *config.Broker) {
	b.quotas = quota.NewManager(settings.QuotaWindows(c), quota.Windows{
		Count: c.Int("controller.quota.window.num"), Size: time.Duration(c.Int("controller.quota.window.size.seconds")) * time.Second,
	})
	b.pools.Follow(func() { b.quotas.SetSensorMemory(int(budget.QuotaSensorsShare.Of(b.pools.Heap()))) })
	b.web.Collect(web.Quotas(b.quotas))
}

func (b *Broker) applyQuotas(d *metadata.Delta) {
	b.quotas.Apply(d)
	if l := b.limiter.Load(); l != nil && len(d.ClientQuotas) > 0 {
		l.ScheduleLookup()
	}
}

func (b *Broker) startLimiter(server *wire.Server) {
	l := connlimit.New(server, b.names, b.pools.Descriptors.Connections, b.quotas, b.logger)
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
