package console

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/web"
)

// A session holds the connections and the cached results of one signed-in user.
type session struct {
	identity
	client  *admin.Client
	started time.Time

	ctx     context.Context // ends with the session
	cancel  context.CancelCauseFunc
	running sync.WaitGroup // grows only with mu held and before ctx ends; client is closed after it

	// end holds mu while it cancels ctx, so that background starts nothing afterwards.
	mu struct {
		sync.Mutex
		state    map[any]any         // maps a nil *T to the only *T; entries are never replaced
		requests map[web.Browser]int // those in progress; no count is 0
		used     time.Time           // when the last request ended, or else the session started
	}
}

func newSession(who identity, client *admin.Client) *session {
	s := &session{identity: who, client: client, started: time.Now()}
	s.ctx, s.cancel = context.WithCancelCause(context.Background())
	s.mu.state, s.mu.requests, s.mu.used = map[any]any{}, map[web.Browser]int{}, s.started
	return s
}

// stateOf returns the session's only value of type T, which is zero at first. T must be safe for concurrent use.
func stateOf[T any](s *session) *T {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.state[(*T)(nil)] == nil {
		s.mu.state[(*T)(nil)] = new(T)
	}
	return s.mu.state[(*T)(nil)].(*T)
}

// background runs f in a goroutine that the session waits for. It reports false if the session has ended.
func (s *session) background(f func(context.Context)) (started bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return false
	}
	s.running.Go(func() { f(s.ctx) })
	return true
}

// use records a request, which lasts until release is called.
func (s *session) use(from web.Browser) (release func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.requests[from]++
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.mu.used = time.Now()
		s.mu.requests[from]--
		if s.mu.requests[from] == 0 {
			delete(s.mu.requests, from)
		}
	}
}

// idle returns the time since the last request has ended, or 0 during a request.
func (s *session) idle() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.mu.requests) > 0 {
		return 0
	}
	return time.Since(s.mu.used)
}

// browsers returns the senders of the requests in progress.
func (s *session) browsers() []web.Browser {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.mu.requests))
}

// end cancels the session's requests and goroutines. Only the first reason counts.
func (s *session) end(reason error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cancel(reason)
}
