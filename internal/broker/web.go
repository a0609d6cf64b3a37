package broker

import (
	"context"
	"fmt"
	"net/netip"
	"net/url"

	"github.com/gregor-kafka/gregor/internal/api/inspect"
	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/support/filemode"
	"github.com/gregor-kafka/gregor/internal/web"
	"github.com/gregor-kafka/gregor/vfs"
)

func (b *Broker) setState(s web.State) { b.state.Store(int32(s)) }

// running reports whether the startup has ended and the shutdown has not begun.
func (b *Broker) running() bool { return web.State(b.state.Load()) == web.Running }

// bindWeb binds gregor.http.listener, if it is set.
func (b *Broker) bindWeb(ctx context.Context, c *config.Broker) error {
	address, err := c.HTTPListener()
	if address == "" || err != nil {
		return err
	}
	l, err := b.names.Listen(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("gregor.http.listener: %w", err)
	}
	hostenv.WarnOfSharedPort(b.logger, l)
	b.http = l
	b.started.OnStop("HTTP listener", func(context.Context) error {
		l.Close() // already closed if the server was started
		return nil
	})
	return nil
}

// serveWeb starts the HTTP server. It runs before any step that waits for other nodes, so that a liveness probe
// succeeds meanwhile.
func (b *Broker) serveWeb(_ context.Context, c *config.Broker) error {
	b.web = web.New(b.logger, b.health, b.pools.Descriptors.Web)
	b.web.HandleInSync(b.healthInSync)
	b.web.HandleRejoined(b.rejoinedCheck())
	b.diagnostics = b.web.HandleDiagnostics(b.health, b.process.Profile)
	if b.process.Observe != nil {
		b.process.Observe(b.status)
	}
	b.web.Collect(web.QuorumAvailable(b.quorumAvailable), processMetrics(), web.DroppedLogLines(b.process.DroppedLogLines))
	if err := b.mountConsole(c); err != nil {
		return err
	}
	b.started.OnStop("HTTP", b.web.Shutdown) // stops late, so that the closing of logs can be monitored
	if b.http != nil {
		b.web.ServeTCP(b.http, b.entrance(c).WebAccess(b.running))
	}
	return nil
}

// entrance returns the rules for who may sign in over HTTP. The listeners must be bound.
func (b *Broker) entrance(c *config.Broker) channels.Entrance {
	return b.channels.Entrance(c, b.listeners, func(addr netip.Addr) bool { return b.limiter.Load().Excludes(addr) })
}

// serveSocketEarly opens gregor.sock before the node of a cluster waits for other nodes, because a platform may publish the
// node's name only once its health check passes. After a failure, serveSocket tries again and reports the error.
func (b *Broker) serveSocketEarly(_ context.Context, c *config.Broker) error {
	dirs := logdir.BrokerConfig(c).Dirs
	hasSocket := b.env.FS == nil && len(dirs) > 0 // only the host's file system can hold one
	if b.mode.Clustered() && hasSocket && vfs.MkdirAll(b.fs, dirs[0], filemode.Dir) == nil {
		_ = b.web.ServeSocketIfFree(dirs[0])
	}
	return nil
}

// serveSocket adds the metrics that need the log directories, and opens gregor.sock. Startup continues if the directory
// cannot hold a socket or its path is too long for one.
func (b *Broker) serveSocket(context.Context, *config.Broker) error {
	b.web.Collect(
		web.Broker(b.logs.ClusterID(), b.logs.NodeID(), b.health), web.Logs(b.logs, b.seriesLimits, b.tier.Corruptions, b.needsOperator),
		web.StalledDirs(func() map[string]bool { return b.disks.StalledDirs(b.logs.Statuses()) }),
		web.SlowDirs(func() map[string]bool { return b.disks.SlowDirs(b.logs.Statuses()) }),
		web.DiskQueue(b.disks.Queue), web.Descriptors(b.descriptorUse), web.Authentication(b.channels.Describe),
	)
	if first := b.logs.Dirs()[0]; first.Online && b.env.FS == nil { // the directory is locked, and on the host's file system
		if err := b.web.ServeSocket(first.Path); err != nil {
			b.logger.Warn("cannot create gregor.sock; commands that use it, such as gregor explain, cannot reach this broker", "err", err)
		}
	}
	return nil
}

// collect adds the metrics of the components that start after serveSocket.
func (b *Broker) collect() {
	b.web.HandleClusterGroups(b.newExplainer().Groups.Views)
	b.collectQuorum()
	b.collectMemory()
	b.collectClusterView()
	b.web.Collect(
		web.Replicas(b.replicas, b.api.Sessions, b.seriesLimits, b.metadataCurrent), web.Requests(b.api), web.Connections(b.server.Load()),
		web.ShareCoordinator(b.coordinators.ShareCoordinator, b.metadataCurrent), web.DeadLetters(b.coordinators.DeadLetters),
		web.Transactions(b.coordinators.Transactions, b.metadataCurrent), web.Cleaner(b.cleaner), web.Telemetry(b.api.Telemetry),
		web.Shares(b.coordinators.Shares, b.seriesLimits, b.metadataCurrent), web.Mirrors(b.mirrors.Local, b.metadataCurrent),
	)
}

// HTTPURL is HTTPAddr with its scheme.
func (b *Broker) HTTPURL() string {
	switch {
	case b.http == nil:
		return ""
	case b.channels.Find(channels.Web) != nil:
		return (&url.URL{Scheme: "https", Host: b.HTTPAddr()}).String()
	}
	return (&url.URL{Scheme: "http", Host: b.HTTPAddr()}).String() // escapes an IPv6 zone
}

// HTTPAddr is the host:port of /metrics and /health, or "" if they are not served on TCP.
func (b *Broker) HTTPAddr() string {
	if b.http == nil {
		return ""
	}
	return b.http.Addr().String()
}

// newExplainer returns the component that explains topics and groups.
func (b *Broker) newExplainer() *web.Explainer {
	e := &web.Explainer{
		Cleaner: b.cleaner,
		Groups:  &rpc.GroupExplainer{NodeID: b.logs.NodeID(), Metadata: b.image, Groups: b.coordinators.Groups, Shares: b.coordinators.Shares, Peers: b.peers},
	}
	if b.tier != nil {
		e.Tier = b.tier.Manager
	}
	return e
}

// newInspector returns the component that describes this broker's partitions for the console and `gregor explain`.
func (b *Broker) newInspector() *inspect.Inspector {
	o := inspect.Options{Replicas: b.replicas, Logs: b.logs, Cleaner: b.cleaner, Now: b.env.Now, Random: b.env.Random("keys of the inspector"), Logger: b.logger}
	if b.tier != nil {
		o.Tier, o.RemoteReads = b.tier.Manager, b.tier.ReadHealth
	}
	return inspect.New(o)
}
