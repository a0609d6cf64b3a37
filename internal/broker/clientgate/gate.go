package clientgate

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
)

const (
	// earlyAcceptDelay is how long a broker may take to register before it accepts connections for gregor cluster recover.
	earlyAcceptDelay = 3 * time.Second

	// The limits on the other requests, which wait for the end of the startup.
	heldRequestsMax = 512
	heldRequestTime = time.Minute
)

// A Gate is the server of the client listeners. It holds back Kafka's requests until the broker is ready.
type Gate struct {
	Server *wire.Server
	accept func() // starts to accept connections; further calls do nothing

	// EndEarly cancels an early accept that has not happened yet, and reports whether it has happened.
	EndEarly func() (accepted bool)

	api    atomic.Pointer[api.Server] // nil until Open
	opened chan struct{}
	held   atomic.Int32
}

// Start prepares server, whose handler must pass requests on to g, to accept connections on the listeners. If beforeEarly
// is not nil and the registration takes long, the server starts early, after a call of beforeEarly.
func (g *Gate) Start(server *wire.Server, listeners []hostenv.Listener, beforeEarly func(), started *component.Stack) {
	g.Server, g.opened = server, make(chan struct{})
	g.accept = sync.OnceFunc(func() {
		for _, l := range listeners {
			server.Serve(l.Name, l.Socket)
		}
	})
	waiting, cancel := context.WithCancel(context.Background())
	accepted := make(chan bool, 1)
	go func() {
		early := beforeEarly != nil && backoff.Sleep(waiting, earlyAcceptDelay) == nil
		if early {
			beforeEarly()
			g.accept()
		}
		accepted <- early
	}()
	g.EndEarly = sync.OnceValue(func() bool {
		cancel()
		return <-accepted
	})
	started.OnStop("early connections", func(ctx context.Context) error {
		g.EndEarly()
		if g.api.Load() != nil { // the caller of Open has registered the shutdown
			return nil
		}
		return server.Shutdown(ctx)
	})
}

// Handle implements wire.Handler.
func (g *Gate) Handle(ctx context.Context, r *wire.Request, w *wire.Response) error {
	if g.api.Load() == nil && !g.awaitOpen(ctx) {
		return wire.ErrStarting
	}
	return g.api.Load().Handle(ctx, r, w)
}

func (g *Gate) awaitOpen(ctx context.Context) bool {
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

// Open starts to serve all requests.
func (g *Gate) Open(s *api.Server) {
	g.api.Store(s)
	close(g.opened)
	g.accept()
}
