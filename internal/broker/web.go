package broker

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/logdir"
	"github.com/gregor-kafka/gregor/internal/security"
	"github.com/gregor-kafka/gregor/internal/web"
)

func (b *Broker) setState(s web.State) { b.state.Store(int32(s)) }

// webChannel is the listener whose ssl.* keys are those of gregor.http.listener. Kafka's have names in upper case.
const webChannel = "gregor_http"

// secureWeb gives gregor.http.listener a channel if it has TLS: its certificates change and expire like all others.
func (b *Broker) secureWeb(ctx context.Context, c *config.Broker) error {
	address, err := c.HTTPListener()
	if address == "" || err != nil {
		return err
	}
	l, encrypted := config.Listener{Name: webChannel}, c.Bool("gregor.http.tls")
	if l.Host, _, _ = net.SplitHostPort(address); encrypted {
		l.Protocol = security.SSL
	}
	warn := func(what, remedy string) { b.logger.Warn(what, "listener", "gregor.http.listener", "remedy", remedy) }
	switch {
	case l.Loopback(), encrypted && c.Channel(webChannel).String("ssl.client.auth") == "required":
	case c.String("gregor.http.token") == "":
		warn("whoever reaches this machine may read metrics, with the names of topics and groups", "listen on 127.0.0.1, or set gregor.http.tls=true and gregor.http.token: doc/tls.md")
	case !encrypted:
		warn("gregor.http.token crosses the network in the clear", "gregor.http.tls=true: doc/tls.md")
	}
	return b.addChannel(ctx, c, l, true)
}

func (b *Broker) webAccess(c *config.Broker) web.Access {
	a := web.Access{Token: security.Hide(c.String("gregor.http.token"))}
	if ch := b.channels.find(webChannel); ch != nil {
		a.TLS = func() *tls.Config { return ch.tls.Load().Server() }
	}
	return a
}

// bindWeb takes the address of gregor.http.listener, if one is set.
func (b *Broker) bindWeb(ctx context.Context, c *config.Broker) error {
	address, err := c.HTTPListener()
	if address == "" || err != nil {
		return err
	}
	l, err := b.world.Network.Listen(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("gregor.http.listener: %w", err)
	}
	b.http = l
	b.onStop("HTTP listener", func(context.Context) error {
		l.Close() // the server has closed it already if it got to serve
		return nil
	})
	return nil
}

// serveWeb begins to answer for health and metrics. A log directory that cannot hold a
// socket, or has too long a path for one, is no reason not to serve clients.
func (b *Broker) serveWeb(_ context.Context, c *config.Broker) error {
	b.web = web.New(b.logger, b.health, b.descriptors.web)
	b.web.Collect(web.Broker(b.logs.ClusterID(), b.logs.NodeID(), b.health), web.Logs(b.logs), web.Descriptors(b.descriptorUse), web.Logins(b.channels.describe))
	if first := b.logs.Dirs()[0]; first.Online && b.world.FS == nil { // and locked; sockets are the host's
		if err := b.web.ServeSocket(first.Path); err != nil {
			b.logger.Warn("gregor's own commands cannot reach this broker", "err", err)
		}
	}
	if b.http != nil {
		b.web.ServeTCP(b.http, b.webAccess(c))
	}
	return nil
}

func (b *Broker) stopWeb(ctx context.Context) error {
	if b.web == nil {
		return nil
	}
	return b.web.Shutdown(ctx)
}

func (b *Broker) health() web.Health {
	h := web.Health{State: web.State(b.state.Load())}
	if h.State == web.Recovery {
		h.Reasons = append(h.Reasons, loadingReason(b.logs.Progress()))
	}
	if err := b.frozen.Load(); err != nil {
		h.Reasons = append(h.Reasons, fmt.Sprintf("the metadata does not change any more: %v", *err))
	}
	for _, d := range b.logs.Dirs() {
		if !d.Online {
			h.Reasons = append(h.Reasons, fmt.Sprintf("log directory %s is offline: %v", d.Path, d.Err))
		}
	}
	return h
}

// loadingReason says how far loading is.
func loadingReason(p logdir.Progress) string {
	var logs, done int64
	for i := range p.Dirs {
		logs += p.Dirs[i].Logs
		done += p.Dirs[i].LogsDone
	}
	reason := fmt.Sprintf("loading logs: %d of %d", done, logs)
	if p.Left > 0 {
		reason += fmt.Sprintf(", about %v left", p.Left.Round(time.Second))
	}
	return reason
}

// collect adds the metrics of the parts that Start makes behind serveWeb.
func (b *Broker) collect() {
	b.web.HandleGroups(b.groups)
	b.web.Collect(
		web.Replicas(b.replicas, b.api.Sessions), web.Requests(b.api), web.Connections(b.server.Load()),
		web.Cluster(b.logs.NodeID(), b.quorum), web.Groups(b.groups, b.logs.Place), web.Transactions(b.transactions), web.Cleaner(b.cleaner),
	)
}

// HTTPURL is HTTPAddr with its scheme.
func (b *Broker) HTTPURL() string {
	switch {
	case b.http == nil:
		return ""
	case b.channels.find(webChannel) != nil:
		return "https://" + b.HTTPAddr()
	}
	return "http://" + b.HTTPAddr()
}

// HTTPAddr is the host:port of /metrics and /health, or "" if they are not served on TCP.
func (b *Broker) HTTPAddr() string {
	if b.http == nil {
		return ""
	}
	return b.http.Addr().String()
}
