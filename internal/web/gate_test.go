package web

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

func TestGate(t *testing.T) {
	const name, local, remote = "salaries", "127.0.0.1", "192.0.2.1"
	p := problem.CatchingUp.New("the first is "+name+"-0", "wait for "+name).Affecting([]string{name + "-0"})
	p.GroupLosses = []string{name}
	p.Gaps = []problem.Gap{{Topic: name}}
	health := func() Health { return Health{State: Running, Problems: []problem.Problem{p, p}} }
	s := New(slog.New(slog.DiscardHandler), health, 1)
	s.HandleInSync(health)
	s.HandleRejoined(health)
	s.Handle("GET /new", JSON(func(*http.Request) (any, error) { return name, nil }))

	// f requests every kind of route, and checks whether the responses have the name.
	f := func(a Access, from string, wantStatus int, headers ...string) {
		t.Helper()
		admitted := wantStatus == http.StatusOK
		for path, want := range map[string]int{LivePath: 200, ReadyPath: 503, InSyncPath: 503, RejoinedPath: 503, "/new": wantStatus} {
			ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(from)})
			w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, path, nil)
			r.RemoteAddr = from + ":1"
			for i := 0; i < len(headers); i += 2 {
				r.Header.Set(headers[i], headers[i+1])
			}
			a.handler(s).ServeHTTP(w, r)
			body := w.Body.String()
			if w.Code != want || strings.Contains(body, name) != admitted {
				t.Errorf("%s from %s with %q: got %d %s, want %d, and names: %v", path, from, headers, w.Code, body, want, admitted)
			}
			if path != "/new" && !strings.Contains(body, `"code": "`+string(p.Code)) {
				t.Errorf("%s lacks the problem's code: %s", path, body)
			}
		}
	}
	f(Access{}, remote, 200)

	secured := Access{Secured: true}
	f(secured, local, 200)
	f(secured, local, 401, "X-Forwarded-For", remote)
	f(secured, remote, 401)
	f(secured, remote, 401, "X-Forwarded-For", local)
	f(secured, remote, 401, "Authorization", "Bearer ")

	userWith := func(denial error) func(Remote) (Reader, bool) {
		return func(Remote) (Reader, bool) { return Reader{MayReadAll: func() error { return denial }}, true }
	}
	f(Access{Secured: true, Login: userWith(nil)}, remote, 200)
	f(Access{Secured: true, Login: userWith(errors.New("denied"))}, remote, 403)

	withToken := Access{Token: security.Hide("hush"), Login: userWith(nil)}
	f(withToken, remote, 200, "Authorization", "Bearer hush")
	f(withToken, remote, 401, "Authorization", "Bearer wrong")
	f(withToken, local, 401)
}
