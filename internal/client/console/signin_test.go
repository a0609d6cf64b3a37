package console

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gregor-kafka/gregor/internal/web"
)

// withHeaders makes all further requests have headers, given as pairs of name and value.
func (f *fixture) withHeaders(pairs ...string) {
	f.via = func(r *http.Request) *http.Request { return setHeaders(r, pairs...) }
}

func setHeaders(r *http.Request, pairs ...string) *http.Request {
	for i := 0; i < len(pairs); i += 2 {
		if pairs[i] == "Host" {
			r.Host = pairs[i+1]
		} else {
			r.Header.Set(pairs[i], pairs[i+1])
		}
	}
	return r
}

func (r response) redirectsTo(want string) response {
	r.f.Helper()
	if got := r.hasStatus(http.StatusSeeOther).header.Get("Location"); got != want {
		r.f.Errorf("%s redirects to %q, want %q", r.target, got, want)
	}
	return r
}

// wantSession checks whether the fixture's cookie belongs to a session.
func (f *fixture) wantSession(want bool) {
	f.Helper()
	if want {
		f.page("topics?format=json")
	} else {
		f.get("topics?format=json").hasStatus(http.StatusUnauthorized)
	}
}

func TestLinkWorksOnceAndExpires(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.cookie = nil
		link, late := f.link(), f.link()
		if r := f.do(f.request(http.MethodHead, link, nil)); r.header.Get("Set-Cookie") != "" {
			f.Error("HEAD started a session")
		}
		f.get(link + "A").hasStatus(http.StatusUnauthorized)
		time.Sleep(LinkLifetime - time.Second)
		cookie := f.get(link).redirectsTo("./").cookie()
		f.get(link).hasStatus(http.StatusUnauthorized).shows("has already been used")
		time.Sleep(time.Second)
		f.get(late).hasStatus(http.StatusUnauthorized)
		f.wantSession(false)

		f.cookie = cookie
		f.wantSession(true)
		f.get(link).redirectsTo("./") // a second click in the same browser
		if token := strings.TrimPrefix(link, "sign-in?token="); strings.Contains(f.log.String(), token) || strings.Contains(f.log.String(), cookie.Value) {
			f.Errorf("the log has a secret: %s", &f.log)
		}
	})
}

func TestLinkSurvivesAnUnavailableCluster(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.cookie = nil
		link := f.link()
		f.cluster.Node(1).Stop()
		f.get(link).hasStatus(http.StatusBadGateway).shows("Cannot connect")
		f.cluster.Node(1).Start()
		f.get(link).redirectsTo("./")
	})
}

func TestFurtherLinkIsPrinted(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		var printed []string
		f.open(func(o *Options) { o.PrintLink = func() { printed = append(printed, f.link()) } })
		if cookie := f.post("sign-out", nil).redirectsTo("sign-in").cookie(); cookie.MaxAge >= 0 {
			f.Errorf("sign-out sets %v", cookie)
		}
		f.wantSession(false)
		f.page("sign-in").shows("Print a new link")
		for i := range web.AttemptBurst {
			if r := f.post("sign-in", url.Values{"print": {"link"}}).shows("A new link is in the terminal"); strings.Contains(r.body, printed[i][len("sign-in?token="):]) {
				f.Error("the page contains the token")
			}
		}
		f.post("sign-in", url.Values{"print": {"link"}}).hasStatus(http.StatusTooManyRequests)
		if len(printed) != web.AttemptBurst {
			f.Errorf("%d links were printed", len(printed))
		}
		f.cookie = f.get(printed[0]).cookie()
		f.wantSession(true)
	})
}

func TestSessionCookie(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		check := func(want string, headers ...string) {
			f.Helper()
			f.withHeaders(headers...)
			r := f.get(f.link())
			if got := strings.Replace(r.header.Get("Set-Cookie"), r.cookie().Value, "", 1); got != want {
				f.Errorf("got %q, want %q", got, want)
			}
		}
		check("gregor-console-9080=; HttpOnly; SameSite=Lax", "Host", "[::1]:9080")
		f.wantSession(false) // the fixture's cookie is for another port
		check("gregor-console=; HttpOnly; Secure; SameSite=Lax", "Host", "192.0.2.9", "X-Forwarded-Proto", "https")
		f.wantSession(false) // signing in has ended the previous session
	})
}

func TestPlainHTTPFromAnotherMachineIsRejected(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		link := f.link()
		f.withHeaders("Host", "192.0.2.9")
		f.get("topics").hasStatus(http.StatusForbidden).shows("not encrypted")
		f.get(link).hasStatus(http.StatusForbidden).shows("not encrypted", "gregor console -b")
		f.withHeaders("X-Forwarded-Host", "kafka.example.org", "X-Forwarded-Proto", "http")
		f.get("topics").hasStatus(http.StatusForbidden)
		f.via, f.cookie = nil, nil
		f.get(link).hasStatus(http.StatusUnauthorized) // it has crossed the network
	})
}

func TestNextPageIsAlwaysInTheConsole(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		for next, want := range map[string]string{
			"topic?name=a+b%26c": "topic?name=a+b%26c", "topics": "topics", "topics?x=\r\n//y": "topics?x=%0D%0A%2F%2Fy", "./?x=1": "./?x=1",
			"": "./", "//example.org": "./", "https://example.org/topics": "./", `/\example.org`: "./", "../metrics": "./", "/topics": "./",
			"javascript:alert(1)": "./", "sign-in?token=x": "./", "sign-out": "./", "topics?%": "./",
		} {
			f.get(urlOf("sign-in", "next", next)).redirectsTo(want)
		}
		f.cookie = nil
		f.get("./").redirectsTo("sign-in")
		f.get("topic?name=a").redirectsTo("sign-in?next=topic%3Fname%3Da")
	})
}

func TestHostAllowList(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.open(func(o *Options) { o.AllowedHosts = []string{"Kafka.example.org", ""} })
		for _, host := range []string{"localhost:1", "LOCALHOST.", "a.localhost", "127.0.0.1:80", "[::1]:80", "192.0.2.9", "kafka.example.org:443"} {
			f.withHeaders("Host", host)
			f.page("assets/icon.svg")
		}
		for _, host := range []string{"", "example.org", "localhost.example.org", "127.0.0.1.example.org", "a.kafka.example.org", "notlocalhost"} {
			f.withHeaders("Host", host, "X-Forwarded-Host", "localhost")
			f.get("assets/icon.svg").hasStatus(http.StatusForbidden).shows("--allowed-host")
		}
	})
	for name, valid := range map[string]bool{"Kafka-1.example.org": true, "::1": true, "": false, "a:80": false, "*": false, "https://a": false, "a b": false} {
		if err := CheckAllowedHost(name); (err == nil) != valid {
			t.Errorf("%q: got %v", name, err)
		}
	}
}

func TestSessionExpires(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.console = New(f.console.options) // with the usual limits
		f.Cleanup(f.console.Close)
		f.cookie = f.get(f.link()).cookie()
		s := f.console.sessions.find(f.cookie.Value)
		for range 2 {
			time.Sleep(sessionIdleMax - time.Second)
			f.wantSession(true)
		}
		time.Sleep(sessionIdleMax)
		f.wantSession(false)
		time.Sleep(checkInterval)
		if _, err := s.client.ListTopics(f.Context(), false); err == nil || s.background(nil) {
			f.Error("the expired session still has its client")
		}

		// A live view prevents idleness, and ends with the session.
		f.console = New(f.console.options)
		f.Cleanup(f.console.Close)
		f.console.sessions.idleMax, f.console.sessions.ageMax = time.Second, 2*checkInterval
		f.cookie = f.get(f.link()).cookie()
		start := time.Now()
		f.events("topics", time.Hour).hasStatus(http.StatusOK)
		if took := time.Since(start); took != 2*checkInterval {
			f.Errorf("the stream ended after %v", took)
		}
		f.wantSession(false)
	})
}

func TestSignOutEndsStreams(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		start := time.Now()
		time.AfterFunc(time.Second, func() { f.post("sign-out?format=json", nil) })
		if r := f.events("topics", time.Hour); time.Since(start) != time.Second || !strings.Contains(r.body, "the session has ended") {
			f.Errorf("the stream ended after %v with %q", time.Since(start), r.body)
		}
	})
}

func TestSessionsAreLimited(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		start := func(user string) (*http.Cookie, error) {
			time.Sleep(time.Millisecond)
			r := newRequest(f.console, httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "http://localhost/", nil))
			err := r.startSession(identity{user: user, brokers: f.brokers})
			cookie, _ := http.ParseSetCookie(r.w.Header().Get("Set-Cookie"))
			return cookie, err
		}
		oldest, _ := start("0")
		for i := range maxSessions - 1 { // one more than fits for user 0, and one is the fixture's
			_, err := start(fmt.Sprint(i / maxSessionsOfUser))
			f.must(err)
		}
		if _, err := start("new"); statusOf(err) != http.StatusTooManyRequests {
			f.Errorf("got %v", err)
		}
		synctest.Wait()
		if n := len(f.console.sessions.mu.open); n != maxSessions {
			f.Errorf("%d sessions", n)
		}
		f.wantSession(true)
		f.cookie = oldest
		f.wantSession(false)
	})
}
