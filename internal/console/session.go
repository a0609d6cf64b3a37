package console

import (
	"context"
	"crypto/rand"
	"net/http"
	"sync"

	"github.com/gregor-kafka/gregor/internal/admin"
)

const cookieName = "gregor-console"

// A session holds the connections and the cached results of one signed-in user.
type session struct {
	user    string // "" if a link started the session
	brokers admin.Brokers
	client  *admin.Client

	ctx     context.Context // ends with the session
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu struct {
		sync.Mutex
		state map[any]any
	}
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

func (s *session) end() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.running.Wait()
	s.client.Close()
}

// sessions holds the sessions of a console, by the value of their cookies.
type sessions struct {
	options Options
	mu      struct {
		sync.Mutex
		open map[string]*session
	}
}

func newSessions(o Options) *sessions {
	s := &sessions{options: o}
	s.mu.open = map[string]*session{}
	return s
}

// start connects to the cluster, and returns the cookie of a new session.
func (all *sessions) start(ctx context.Context) (*http.Cookie, error) {
	client, err := admin.Connect(ctx, all.options.Brokers)
	if err != nil {
		return nil, err
	}
	s, id := &session{brokers: all.options.Brokers, client: client}, rand.Text()
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.mu.state = map[any]any{}
	all.mu.Lock()
	defer all.mu.Unlock()
	all.mu.open[id] = s
	return &http.Cookie{Name: cookieName, Value: id, HttpOnly: true, SameSite: http.SameSiteLaxMode}, nil
}

// authenticate finds the session of a request.
func (all *sessions) authenticate(r *request) error {
	all.mu.Lock()
	defer all.mu.Unlock()
	if cookie, err := r.http.Cookie(cookieName); err == nil && all.mu.open[cookie.Value] != nil {
		r.session = all.mu.open[cookie.Value]
		r.client, r.brokers = r.session.client, r.session.brokers
		return nil
	}
	return errorf(http.StatusUnauthorized, "sign in first")
}

func (all *sessions) close() {
	all.mu.Lock()
	open := all.mu.open
	all.mu.open = map[string]*session{}
	all.mu.Unlock()
	for _, s := range open {
		s.end()
	}
}
