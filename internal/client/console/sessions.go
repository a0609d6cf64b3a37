package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	credentials "github.com/gregor-kafka/gregor/internal/security/sessions"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/web"
)

const (
	maxSessions       = 128
	maxSessionsOfUser = 16 // a further one replaces the one that has been idle longest

	sessionIdleMax = time.Hour // an open live view counts as use
	sessionAgeMax  = 12 * time.Hour
	checkInterval  = time.Minute // between two checks of a session's expiry and credentials

	// busyCheckInterval replaces checkInterval while a user who has entered credentials uses the console. Credentials
	// from a file are not checked that often, because each check may request a token or a ticket.
	busyCheckInterval = 10 * time.Second
)

// A digest is the hash of a cookie or a token. Tables are keyed by digests, so that the duration of a lookup reveals
// nothing about the secrets.
type digest [sha256.Size]byte

func digestOf(secret string) digest { return sha256.Sum256([]byte(secret)) }

// sessions holds the sessions of a console. Each has one goroutine, which checks it at intervals and closes it.
type sessions struct {
	logger          *slog.Logger
	idleMax, ageMax time.Duration
	watching        sync.WaitGroup // grows only with mu held and mu.closed false, so that close can wait for it

	// mu is taken before the lock of a session.
	mu struct {
		sync.Mutex
		open   map[digest]*session // by cookie; a session that has ended stays until its goroutine removes it
		closed bool                // once true, no session is added
	}
}

func newSessions(logger *slog.Logger) *sessions {
	all := &sessions{logger: logger, idleMax: sessionIdleMax, ageMax: sessionAgeMax}
	all.mu.open = map[digest]*session{}
	return all
}

var (
	errShutdown = errors.New("shutdown")
	errResumed  = errors.New("another request has resumed the session")
)

// add takes over a session, and returns the value of its cookie, which is new unless the session resumes one. admit is called
// at intervals for the sender of each request in progress, and ends the session with an error.
func (all *sessions) add(s *session, resumed string, admit func(web.Browser) error) (string, error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	cookie := cmp.Or(resumed, rand.Text())
	if earlier := all.mu.open[digestOf(cookie)]; earlier != nil {
		if earlier.ctx.Err() == nil && all.expiry(earlier) == nil {
			return "", errResumed
		}
		earlier.end(errors.New("expired"))
	}
	var others int
	var own []*session
	for _, o := range all.mu.open {
		switch {
		case o.ctx.Err() != nil:
		case o.user == s.user:
			own = append(own, o)
		default:
			others++
		}
	}
	switch full := others+len(own) >= maxSessions; {
	case all.mu.closed:
		return "", errorf(http.StatusServiceUnavailable, "the console is shutting down")
	case full && len(own) == 0:
		return "", errorf(http.StatusTooManyRequests, "the console already has %d sessions: try again later", maxSessions)
	case full || len(own) >= maxSessionsOfUser:
		slices.MaxFunc(own, func(a, b *session) int { return cmp.Compare(a.idle(), b.idle()) }).end(errors.New("replaced by a newer session"))
	}
	all.mu.open[digestOf(cookie)] = s
	leave := s.group.Join(func(why credentials.Reason) { s.end(errors.New(string(why))) })
	all.watching.Go(func() {
		all.watch(s, admit)
		leave()
		all.remove(digestOf(cookie), s)
	})
	return cookie, nil
}

// find returns the session of a cookie, or nil.
func (all *sessions) find(cookie string) *session {
	all.mu.Lock()
	defer all.mu.Unlock()
	if s := all.mu.open[digestOf(cookie)]; s != nil && s.ctx.Err() == nil && all.expiry(s) == nil {
		return s
	}
	return nil
}

// expiry returns an error if a session has expired.
func (all *sessions) expiry(s *session) error {
	switch {
	case time.Since(s.started) >= all.ageMax:
		return errors.New("expired")
	case s.idle() >= all.idleMax:
		return errors.New("idle")
	}
	return nil
}

// watch returns when a session has ended.
func (all *sessions) watch(s *session, admit func(web.Browser) error) {
	for checked := time.Now(); backoff.Sleep(s.ctx, busyCheckInterval) == nil; {
		if busy := s.brokers.Credentials != nil && s.idle() < busyCheckInterval; !busy && time.Since(checked) < checkInterval {
			continue
		}
		checked = time.Now()
		err := all.expiry(s)
		for _, from := range s.browsers() {
			err = cmp.Or(err, admit(from))
		}
		if err == nil {
			err = checkCredentials(s.ctx, s.brokers)
		}
		if err != nil {
			s.end(err)
		}
	}
}

// checkCredentials authenticates again, because a session's group is unknown outside a broker, and does not cover OAuth
// tokens. It returns no error if the cluster is merely unavailable.
func checkCredentials(ctx context.Context, brokers admin.Brokers) error {
	if brokers.Credentials == nil && brokers.ConfigFile == "" && len(brokers.Properties) == 0 {
		return nil
	}
	client, err := admin.Connect(ctx, brokers)
	if err == nil {
		client.Close()
	} else if admin.Unauthenticated(err) {
		return errors.New("the credentials are no longer valid")
	}
	return nil
}

// remove releases a session that has ended.
func (all *sessions) remove(key digest, s *session) {
	all.mu.Lock()
	if all.mu.open[key] == s { // otherwise its cookie has been resumed
		delete(all.mu.open, key)
	}
	all.mu.Unlock()
	s.running.Wait()
	s.client.Close()
	all.logger.Info("console session ended", "user", s.user, "reason", context.Cause(s.ctx))
}

func (all *sessions) close() {
	all.mu.Lock()
	all.mu.closed = true
	for _, s := range all.mu.open {
		s.end(errShutdown)
	}
	all.mu.Unlock()
	all.watching.Wait()
}
