package broker

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/url"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/security"
	"github.com/gregor-kafka/gregor/internal/web"
)

func (b *Broker) setState(s web.State) { b.state.Store(int32(s)) }

// webChannel is the listener name whose ssl.* keys apply to gregor.http.listener. It cannot collide with Kafka's
// listener names, which are in upper case.
const webChannel = "gregor_http"

// secureWeb gives gregor.http.listener a channel if it uses TLS, so that its certificates are reloaded and monitored
// like all others.
func (b *Broker) secureWeb(ctx context.Context, c *config.Broker) error {
	address, err := c.HTTPListener()
	if address == "" || err != nil {
		return err
	}
	l, encrypted := config.Listener{Name: webChannel}, c.Bool("gregor.http.tls")
	l.Host, _, _ = net.SplitHostPort(address)
	if encrypted {
		l.Protocol = security.SSL
	}
	warn := func(what, remedy string) { b.logger.Warn(what, "listener", "gregor.http.listener", "remedy", remedy) }
	switch {
	case l.Loopback(), encrypted && c.Channel(webChannel).String("ssl.client.auth") == "required":
	case c.String("gregor.http.token") == "":
		warn("HTTP listener has no authentication: any client that reaches it can read metrics, including topic and group names", "listen on 127.0.0.1, or set gregor.http.tls=true and gregor.http.token: docs/security.md")
	case !encrypted:
		warn("gregor.http.token is sent unencrypted", "gregor.http.tls=true: docs/security.md")
	}
	return b.addChannel(ctx, c, l, true)
}

func (b *Broker) webAccess(c *config.Broker) web.Access {
	a := web.Access{Token: security.Hide(c.String("gregor.http.token"))}
	a.MayAlterTopic = func(remote web.Remote, topic string) error { return b.mayAlterTopic(c, remote, topic) }
	if ch := b.channels.find(webChannel); ch != nil {
		a.TLS = func() *tls.Config { return ch.tls.Load().Server() }
	}
	return a
}

// bindWeb binds gregor.http.listener, if it is set.
func (b *Broker) bindWeb(ctx context.Context, c *config.Broker) error {
	address, err := c.HTTPListener()
	if address == "" || err != nil {
		return err
	}
	l, err := b.env.Network.Listen(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("gregor.http.listener: %w", err)
	}
	b.http = l
	b.onStop("HTTP listener", func(context.Context) error {
		l.Close() // already closed if the server was started
		return nil
	})
	return nil
}

// serveWeb starts the HTTP server. It runs before any step that waits for other nodes, so that a liveness probe
// succeeds meanwhile.
func (b *Broker) serveWeb(_ context.Context, c *config.Broker) error {
	b.web = web.New(b.logger, b.health, b.descriptors.web)
	b.web.HandleInSync(b.healthInSync)
	b.web.HandleRejoined(b.rejoinedCheck())
	if b.process.Observe != nil {
		b.process.Observe(b.status)
	}
	b.web.Collect(web.QuorumAvailable(b.quorumAvailable), processMetrics())
	if err := b.mountConsole(c); err != nil {
		return err
	}
	b.onStop("HTTP", b.web.Shutdown) // stops late, so that the closing of logs can be monitored
	if b.http != nil {
		b.web.ServeTCP(b.http, b.webAccess(c))
	}
	return nil
}

// serveSocket adds the metrics that need the log directories, and opens gregor.sock. Startup continues if the directory
// cannot hold a socket or its path is too long for one.
func (b *Broker) serveSocket(context.Context, *config.Broker) error {
	b.web.Collect(
		web.Broker(b.logs.ClusterID(), b.logs.NodeID(), b.health), web.Logs(b.logs, b.seriesLimits, b.remoteCorruption), web.StalledDirs(b.stalledDirs),
		web.SlowDirs(b.slowDirs), web.DiskQueue(b.disks.queue), web.Descriptors(b.descriptorUse), web.Authentication(b.channels.describe),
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
	b.web.HandleGroups(b.groups)
	b.web.HandleClusterGroups(b.newExplainer().Groups.Views)
	b.web.HandleShares(b.shares)
	b.collectQuorum()
	b.collectMemory()
	b.collectClusterView(b.settings.now())
	b.web.Collect(
		web.Replicas(b.replicas, b.api.Sessions, b.seriesLimits), web.Requests(b.api), web.Connections(b.server.Load()),
		web.ShareCoordinator(b.shareCoordinator), web.DeadLetters(b.deadLetters),
		web.Transactions(b.transactions), web.Cleaner(b.cleaner), web.Telemetry(b.api.Telemetry), web.Shares(b.shares, b.seriesLimits),
	)
}

// HTTPURL is HTTPAddr with its scheme.
func (b *Broker) HTTPURL() string {
	switch {
	case b.http == nil:
		return ""
	case b.channels.find(webChannel) != nil:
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
