package web

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"
)

// A consoleShare limits the console to three quarters of a listener's connections, so that metrics and health checks
// always find one. Half of the connections may have a request in progress, and a quarter may be kept alive.
type consoleShare struct {
	requests chan struct{} // one element for each request in progress
	keptMax  int

	mu struct {
		sync.Mutex
		kept map[net.Conn]bool
	}
}

func newConsoleShare(connections int) *consoleShare {
	s := &consoleShare{requests: make(chan struct{}, connections/2), keptMax: connections / 4}
	s.mu.kept = map[net.Conn]bool{}
	return s
}

// connKey is the context key of a request's connection.
type connKey struct{}

// watch makes a server report its connections.
func (s *consoleShare) watch(server *http.Server) {
	server.ConnContext = func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) }
	server.ConnState = func(c net.Conn, state http.ConnState) {
		if state == http.StateClosed || state == http.StateHijacked {
			s.mu.Lock()
			defer s.mu.Unlock()
			delete(s.mu.kept, c)
		}
	}
}

// keep reports whether a connection may stay open after its request.
func (s *consoleShare) keep(c net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.kept) < s.keptMax {
		s.mu.kept[c] = true
	}
	return s.mu.kept[c]
}

// limit wraps the console's handler.
func (s *consoleShare) limit(console http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength != 0 { // net/http would wait for an unread body after the handler has returned
			defer http.NewResponseController(w).SetReadDeadline(time.Now())
		}
		select {
		case s.requests <- struct{}{}:
			defer func() { <-s.requests }()
		default:
			w.Header().Set("Connection", "close")
			w.Header().Set("Retry-After", "1")
			writeError(w, statusErrorf(http.StatusServiceUnavailable, "the console is already serving %d requests: close a live view, or try again", cap(s.requests)))
			return
		}
		if c, _ := r.Context().Value(connKey{}).(net.Conn); r.ContentLength != 0 || !s.keep(c) {
			w.Header().Set("Connection", "close")
		}
		console.ServeHTTP(w, r)
	})
}
