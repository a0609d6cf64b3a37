package broker

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/wire"
)

// serveControllers opens the controller listeners. That happens before the quorum starts, because other controllers
// need to know whether this node is new in order to bootstrap a cluster.
func (b *Broker) serveControllers(ctx context.Context, c *config.Broker) (err error) {
	m := b.member
	m.authorizer = b.authorizer
	if m.sockets, err = listen(ctx, b.env.Network, c, true); err != nil {
		return err
	}
	names := c.ControllerListeners()
	slices.SortFunc(m.sockets, func(x, y listener) int { return slices.Index(names, x.name) - slices.Index(names, y.name) })
	m.address = b.ControllerAddr()
	b.onStop("controller listeners", func(context.Context) error {
		closeAll(m.sockets)
		return nil
	})
	server := wire.NewServer(b.withMemoryLimits(c, wire.Config{
		Handler: recoveryHandler{&b.recovery, m}, Security: b.byName(m.sockets, m),
		MaxRequestSize: c.Int("socket.request.max.bytes"), IdleTimeout: c.Milliseconds("connections.max.idle.ms"), Logger: b.logger,
	}))
	m.server = server
	b.recovery.member.Store(m)
	b.onStop("controller connections", server.Shutdown)
	for _, l := range m.sockets {
		server.Serve(l.name, l.socket)
	}
	return b.recovery.awaitMetadata(ctx)
}

var errNotReady = fmt.Errorf("controller is %w", wire.ErrStarting)

// Handle implements wire.Handler for the controller listeners.
func (m *member) Handle(ctx context.Context, r *wire.Request, w *wire.Response) error {
	switch r.Key {
	case quorum.ClusterKey:
		id := m.cluster.Load()
		if id == nil {
			return errNotReady // wrongly reporting "new" could bootstrap a second cluster
		}
		w.Buf = quorum.AppendClusterResponse(w.Buf, *id)
		return nil
	case quorum.IdentityKey:
		w.Buf = quorum.AppendIdentityResponse(w.Buf, m.node, m.hasMetadata(), m.address)
		w.Buf = quorum.AppendFacts(w.Buf, r.ClientID, m.read.Load().Facts())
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
func (m *member) handleHello(ctx context.Context, r *wire.Request, w *wire.Response) error {
	if !m.authorizer.IsSuper(&r.Caller) {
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
