package web

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"
)

// A Reader is a Kafka user that has sent a request to the TCP listener. Its functions return an error that says what it lacks.
type Reader struct {
	MayReadAll   func() error
	MayReadTopic func(topic string) error
}

// A gate decides what the sender of a request to a secured TCP listener gets. The first matching row applies:
//
//	sender                                     gets
//	has the token                              all routes
//	lacks a token that is configured           the open routes
//	is on this machine, and not proxied        all routes
//	is a Kafka user that may read everything   all routes
//	is another Kafka user                      the open routes, and those about one topic that its ACLs allow
//	any other                                  the open routes
//
// A new route is closed until isOpen lists it.
type gate struct {
	access   Access
	next     http.Handler
	attempts Attempts // apart from those of users, whose failures must not stop the monitoring
}

var (
	errNeedsToken = statusErrorf(http.StatusUnauthorized, "authentication failed: send the broker's gregor.http.token as a bearer token")
	errLacksToken = statusErrorf(http.StatusUnauthorized, "authentication failed: this node is secured, and the response would name its topics and groups; "+
		"set gregor.http.token on the node, and send it as a bearer token (docs/monitoring.md#tls-and-authentication)")
)

// handler wraps h in a gate if the listener is secured.
func (a Access) handler(h http.Handler) http.Handler {
	if !a.Secured && a.Token.Reveal() == "" {
		return h
	}
	return &gate{access: a, next: h}
}

func (g *gate) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	limited, err := g.admit(r)
	if err != nil {
		// Connection slots are scarce, so close the connection of an unauthenticated client without waiting for the
		// request body.
		_ = http.NewResponseController(w).SetReadDeadline(time.Now())
		w.Header().Set("Connection", "close")
	}
	switch {
	case err != nil && !isOpen(r):
		reject(w, err)
	case err != nil || limited:
		g.next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), limitedKey{}, true)))
	default:
		g.next.ServeHTTP(w, r)
	}
}

// admit returns an error unless the sender may use the route. limited means that it may see only the topic of its request.
func (g *gate) admit(r *http.Request) (limited bool, _ error) {
	if g.access.Token.Reveal() != "" {
		return false, g.checkToken(r)
	}
	remote := RemoteOf(r)
	if remote.Local {
		return false, nil
	}
	if g.access.Login == nil {
		return false, errLacksToken
	}
	user, known := g.access.Login(remote)
	if !known {
		return false, errLacksToken
	}
	denial := user.MayReadAll()
	if denial == nil {
		return false, nil
	}
	if r.Method == http.MethodPost && r.URL.Path == cleanPath {
		return true, nil // Access.MayAlterTopic decides, because the topic is in the body
	}
	if topic, isExplain := strings.CutPrefix(r.URL.Path, explainPath); isExplain {
		denial = user.MayReadTopic(topic)
	}
	if denial != nil {
		return false, &StatusError{http.StatusForbidden, denial}
	}
	return true, nil
}

// checkToken compares hashes, so that the timing does not reveal the token's length.
func (g *gate) checkToken(r *http.Request) error {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return errNeedsToken
	}
	got := sha256.Sum256([]byte(token))
	want := sha256.Sum256([]byte(g.access.Token.Reveal()))
	ok, err := g.attempts.Verify(r, "", func() bool { return subtle.ConstantTimeCompare(got[:], want[:]) == 1 })
	if err == nil && !ok {
		return errNeedsToken
	}
	return err
}

// isOpen reports whether a request is for a health check, or for the index, which has only fixed texts. An orchestrator's
// probes cannot keep a secret.
func isOpen(r *http.Request) bool {
	reads := r.Method == http.MethodGet || r.Method == http.MethodHead
	return reads && slices.Contains([]string{LivePath, ReadyPath, InSyncPath, RejoinedPath, "/"}, r.URL.Path)
}

// reject sends an error of admit.
func reject(w http.ResponseWriter, err error) {
	if limit, ok := errors.AsType[LimitError](err); ok {
		w.Header().Set("Retry-After", limit.RetryAfter())
		err = &StatusError{http.StatusTooManyRequests, limit}
	}
	if status, ok := errors.AsType[*StatusError](err); ok && status.Status == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", "Bearer")
	}
	writeError(w, err)
}

// limitedKey is the context key of a request for which isLimited holds.
type limitedKey struct{}

// isLimited reports whether the response to a request may have no name that the request does not have.
func isLimited(r *http.Request) bool { return r.Context().Value(limitedKey{}) != nil }
