package broker

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/backoff"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/wire"
)

const (
	// earlyAcceptDelay is how long a broker may take to register before it accepts connections for gregor cluster recover.
	earlyAcceptDelay = 3 * time.Second

	// The limits on the other requests, which wait for the end of the startup.
	heldRequestsMax = 512
	heldRequestTime = time.Minute
)

// A clientGate is the server of the client listeners. It holds back Kafka's requests until the broker is ready.
type clientGate struct {
	server *wire.Server
	accept func() // starts to accept connections; further calls do nothing

	endEarly func() (accepted bool) // cancels an early accept that has not happened yet

	api    atomic.Pointer[api.Server] // nil until open
	opened chan struct{}
	held   atomic.Int32
}

// Handle implements wire.Handler.
func (g *clientGate) Handle(ctx context.Context, r *wire.Request, w *wire.Response) error {
	if g.api.Load() == nil && !g.awaitOpen(ctx) {
		return wire.ErrStarting
	}
	return g.api.Load().Handle(ctx, r, w)
}

func (g *clientGate) awaitOpen(ctx context.Context) bool {
	defer g.held.Add(-1)
	if g.held.Add(1) > heldRequestsMax {
		return false
	}
	select {
	case <-g.opened:
		return true
	case <-ctx.Done():
	case <-time.After(heldRequestTime):
	}
	return false
}

// open starts to serve all requests.
func (g *clientGate) open(s *api.Server) {
	g.api.Store(s)
	close(g.opened)
	g.accept()
}

// makeClientGate creates the server of the client listeners. If the registration takes long, the server starts early.
func (b *Broker) makeClientGate(_ context.Context, c *config.Broker) error {
	if !c.IsBroker() {
		return nil
	}
	g := &b.gate
	g.opened = make(chan struct{})
	g.server = wire.NewServer(b.pools.WithLimits(c, wire.Config{
		Handler:            recoveryHandler{&b.recovery, g},
		Security:           b.channels.ListenerSecurity(b.listeners, g),
		MaxRequestSize:     c.Int("socket.request.max.bytes"),
		IdleTimeout:        c.Milliseconds("connections.max.idle.ms"),
		SendBufferBytes:    socketBuffer(c, "socket.send.buffer.bytes"),
		ReceiveBufferBytes: socketBuffer(c, "socket.receive.buffer.bytes"),
		Logger:             b.logger,
		Disk:               b.disks.Queue,
	}))
	g.accept = sync.OnceFunc(func() {
		for _, l := range b.listeners {
			g.server.Serve(l.Name, l.Socket)
		}
	})
	waiting, cancel := context.WithCancel(context.Background())
	accepted := make(chan bool, 1)
	go func() {
		early := b.mode.Clustered() && backoff.Sleep(waiting, earlyAcceptDelay) == nil
		if early {
			b.recovery.useLocalUsers()
			g.accept()
		}
		accepted <- early
	}()
	g.endEarly = sync.OnceValue(func() bool {
		cancel()
		return <-accepted
	})
	b.started.OnStop("early connections", func(ctx context.Context) error {
		g.endEarly()
		if g.api.Load() != nil { // serve has registered the shutdown
			return nil
		}
		return g.server.Shutdown(ctx)
	})
	return nil
}

// endEarlyAccess runs once the metadata is current. It closes connections that may have authenticated with outdated
// credentials.
func (b *Broker) endEarlyAccess(context.Context, *config.Broker) error {
	accepted := b.gate.endEarly()
	b.channels.UseLocalUsers(nil)
	if accepted && len(b.channels.All()) > 0 {
		b.gate.server.DisconnectAll()
	}
	return nil
}
