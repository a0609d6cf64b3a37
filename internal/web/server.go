package web

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Limits on HTTP requests. There is no response timeout, because a forced compaction responds only when it has
// finished.
const (
	headerTimeout  = 10 * time.Second
	idleTimeout    = 2 * time.Minute
	maxHeaderBytes = 64 << 10
	maxBodyBytes   = 1 << 20
)

// A Server serves HTTP from the first call of ServeSocket or ServeTCP until Shutdown. It is safe for concurrent use,
// and handlers may be added while it is serving.
type Server struct {
	logger      *slog.Logger
	mux         *http.ServeMux
	connections int     // limit per transport; further connections wait in the kernel's accept queue
	console     Console // nil if none is mounted
	runtime     func() prometheus.Gatherer

	base   context.Context // parent of every request context
	cancel context.CancelFunc

	// mu guards the resources that Shutdown releases, and the list of collectors.
	mu struct {
		sync.Mutex
		closed     bool
		servers    []*http.Server
		socket     *socketFile
		collectors []Collector
	}
	serving sync.WaitGroup
}

// New returns a Server that is not listening yet. It serves health checks and process metrics; Handle and Collect add
// more. Each transport accepts at most the given number of concurrent connections.
func New(logger *slog.Logger, health func() Health, connections int) *Server {
	s := &Server{logger: logger, mux: http.NewServeMux(), connections: connections}
	s.base, s.cancel = context.WithCancel(context.Background())
	s.handleHealth(health)
	s.handleMetrics()
	s.mux.HandleFunc("GET /{$}", s.serveIndex)
	return s
}

// Handle registers a handler for an http.ServeMux pattern, which must include a method. A handler that changes state
// must not use GET, because GET is also served on the TCP listener. The request context is canceled when the connection
// closes and at Shutdown.
func (s *Server) Handle(pattern string, h http.Handler) { s.mux.Handle(pattern, h) }

// ServeHTTP serves all routes without checking access, as the Unix socket does.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.mux.ServeHTTP(w, r) }

// ServeSocketIfFree is ServeSocket for a node that has not locked the log directory yet. It does nothing if another process
// serves the socket.
func (s *Server) ServeSocketIfFree(dir string) error {
	if isServed(dir) {
		return nil
	}
	return s.ServeSocket(dir)
}

// ServeSocket serves all routes on the Unix socket SocketName in dir, unless it already does. The caller must hold the lock of
// that log directory until after Shutdown, so another socket is stale and is replaced. Only the socket's owner can connect,
// because a connection allows administering the broker.
func (s *Server) ServeSocket(dir string) error {
	s.mu.Lock()
	own := s.mu.socket
	s.mu.Unlock()
	if own != nil && own.exists() {
		return nil
	}
	l, file, err := listenSocket(dir)
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return errors.Join(l.Close(), file.remove())
	}
	s.mu.socket = file
	s.serveLocked(l, s.newServer(s), Access{})
	return nil
}

// ServeTCP serves GET requests on l, and forced compactions if a allows them, and the console. Shutdown closes l.
func (s *Server) ServeTCP(l net.Listener, a Access) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		l.Close()
		return
	}
	server := s.newServer(a.handler(a.restrict(s.mux)))
	if s.console != nil {
		share := newConsoleShare(s.connections)
		share.watch(server)
		server.Handler = WithConsole(share.limit(s.console), server.Handler)
	}
	s.serveLocked(l, server, a)
}

func (s *Server) newServer(h http.Handler) *http.Server {
	return &http.Server{
		Handler:           http.MaxBytesHandler(h, maxBodyBytes),
		ReadHeaderTimeout: headerTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
		BaseContext:       func(net.Listener) context.Context { return s.base },
		ErrorLog:          slog.NewLogLogger(s.logger.Handler(), slog.LevelDebug),
	}
}

func (s *Server) serveLocked(l net.Listener, server *http.Server, a Access) {
	s.mu.servers = append(s.mu.servers, server)
	s.serving.Go(func() {
		if err := server.Serve(a.Listener(Limit(l, s.connections))); !errors.Is(err, http.ErrServerClosed) {
			s.logger.Error("HTTP listener failed; metrics and health checks are unavailable on it until the node restarts", "address", l.Addr(), "err", err)
		}
	})
}

// Shutdown removes the socket, stops listening and cancels the request contexts. It waits for running handlers until
// ctx is done and then closes their connections. Further calls do nothing.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	servers, socket := s.mu.servers, s.mu.socket
	s.mu.closed, s.mu.servers, s.mu.socket = true, nil, nil
	s.mu.Unlock()
	s.cancel()
	var errs []error
	if socket != nil {
		errs = append(errs, socket.remove()) // first, so that clients do not mistake it for a stale socket
	}
	for _, server := range servers {
		if server.Shutdown(ctx) != nil {
			errs = append(errs, server.Close())
		}
	}
	s.serving.Wait()
	return errors.Join(errs...)
}
