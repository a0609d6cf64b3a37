package member

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/broker/budget"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/quorum"
)

// Bind opens the controller listeners. That happens before the quorum starts, because other controllers
// need to know whether this node is new in order to bootstrap a cluster. handler must pass the requests that it does not
// serve itself to m.
func (m *Member) Bind(ctx context.Context, c *config.Broker, pools *budget.Pools, handler wire.Handler) (err error) {
	if m.Sockets, err = hostenv.Listen(ctx, m.opts.Network, c, true); err != nil {
		return err
	}
	for _, l := range m.Sockets {
		hostenv.WarnOfSharedPort(m.opts.Logger, l.Socket)
	}
	names := c.ControllerListeners()
	slices.SortFunc(m.Sockets, func(x, y hostenv.Listener) int { return slices.Index(names, x.Name) - slices.Index(names, y.Name) })
	m.address = m.Addr()
	m.opts.Started.OnStop("controller listeners", func(context.Context) error {
		hostenv.CloseAll(m.Sockets)
		return nil
	})
	server := pools.NewServer(c, wire.Config{
		Handler: handler, Security: m.opts.Channels.ListenerSecurity(m.Sockets, m), IsNode: m.opts.Channels.IsNode,
		MaxRequestSize: c.Int("socket.request.max.bytes"), IdleTimeout: c.Milliseconds("connections.max.idle.ms"), Logger: m.opts.Logger,
	})
	m.Server = server
	m.opts.Started.OnStop("controller connections", server.Shutdown)
	return nil
}

// Accept starts to accept connections. Until ServeAPI is called, only the requests of other voters are served.
func (m *Member) Accept() {
	for _, l := range m.Sockets {
		m.Server.Serve(l.Name, l.Socket)
	}
}

// ServeAPI passes Kafka's requests to s, and starts to register this controller. It must follow Join.
func (m *Member) ServeAPI(c *config.Broker, s *api.Server) {
	m.serving.Store(s)
	m.startRegistrar(c)
}

// API returns the argument of ServeAPI, or nil.
func (m *Member) API() *api.Server { return m.serving.Load() }

var errNotReady = fmt.Errorf("controller is %w", wire.ErrStarting)

// Handle implements wire.Handler for the controller listeners.
func (m *Member) Handle(ctx context.Context, r *wire.Request, w *wire.Response) error {
	switch r.Key {
	case quorum.ClusterKey:
		id := m.cluster.Load()
		if id == nil {
			return errNotReady // wrongly reporting "new" could bootstrap a second cluster
		}
		w.Buf = quorum.AppendClusterResponse(w.Buf, *id)
		return nil
	case quorum.IdentityKey:
		w.Buf = quorum.AppendIdentityResponse(w.Buf, m.node, m.HasMetadata(), m.address)
		w.Buf = quorum.AppendFacts(w.Buf, r.ClientID, m.opts.Read().Facts())
		return nil
	case quorum.HelloKey:
		return m.handleHello(ctx, r, w)
	}
	if s := m.serving.Load(); s != nil {
		m.quorum.AwaitActive(ctx)
		return s.Handle(ctx, r, w)
	}
	return errNotReady
}

// handleHello handles another voter's request to connect. It waits until this node's quorum has started.
func (m *Member) handleHello(ctx context.Context, r *wire.Request, w *wire.Response) error {
	if !m.opts.Channels.Authorizer.IsSuper(&r.Caller) {
		return fmt.Errorf("rejected a connection from a controller: its principal %q is not in super.users", r.Caller.Principal)
	}
	hello, err := quorum.ParseHello(r.Body)
	if err == nil {
		hello.Facts, err = quorum.RequestFacts(r.ClientID)
	}
	if err != nil {
		return err
	}
	select {
	case <-m.joined:
	case <-time.After(m.tuning.RequestTimeout): // the sender has given up, and this node may be held back for long
		return errNotReady
	case <-ctx.Done():
		return ctx.Err()
	}
	rejection := m.quorum.CheckHello(hello)
	w.Buf = quorum.AppendFacts(quorum.AppendHelloResponse(w.Buf, rejection), r.ClientID, m.quorum.Facts())
	if rejection == nil {
		w.TakeOver(func(ctx context.Context, nc net.Conn) {
			m.quorum.ServeVoter(ctx, m.quorum.Recheck(nc, hello.From, hello.Facts))
		})
	}
	return nil
}
