package web

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

// A streamingConsole keeps the response for /stream open.
type streamingConsole struct{ Console }

func (streamingConsole) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/stream" {
		http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}
}

func TestConsoleLeavesConnectionsForMetrics(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const connections = 8
		host := new(memnet.Network).AddHost("n")
		l, err := host.Listen(t.Context(), "tcp", "n:80")
		if err != nil {
			t.Fatal(err)
		}
		s := New(slog.New(slog.DiscardHandler), func() Health { return Health{State: Running} }, connections)
		defer shutdown(t, s)
		s.MountConsole(streamingConsole{}, nil)
		s.ServeTCP(l, Access{})
		send := func(request, header string) (net.Conn, int) { // the client never closes its connection
			t.Helper()
			c, err := host.Dial(t.Context(), "tcp", "n:80")
			if err != nil {
				t.Fatal(err)
			}
			c.SetDeadline(time.Now().Add(time.Second))
			fmt.Fprintf(c, "%s HTTP/1.1\r\nHost: n\r\n%s\r\n", request, header)
			r, err := http.ReadResponse(bufio.NewReader(c), nil)
			if err != nil {
				t.Fatalf("%s: %v", request, err)
			}
			return c, r.StatusCode
		}
		for range 2 * connections {
			send("GET /console/page", "")
			send("GET /console", "")
			send("POST /console/page", "Content-Length: 10\r\n") // the body never comes
		}
		var streams []net.Conn
		for range 2 * connections {
			if c, status := send("GET /console/stream", ""); status == http.StatusOK {
				streams = append(streams, c)
			} else if status != http.StatusServiceUnavailable {
				t.Errorf("status %d", status)
			}
		}
		if len(streams) != connections/2 {
			t.Errorf("%d streams", len(streams))
		}
		for range connections / 4 {
			if _, status := send("GET /health/live", ""); status != http.StatusOK {
				t.Errorf("status %d", status)
			}
		}
		streams[0].Close()
		time.Sleep(time.Second)
		if c, status := send("GET /console/page", ""); status != http.StatusOK {
			text, _ := io.ReadAll(c)
			t.Errorf("after a stream has ended: %d %s", status, text)
		}
	})
}

func TestBrowserOf(t *testing.T) {
	f := func(peer, reached string, local, proxied bool, headers ...string) {
		t.Helper()
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, net.TCPAddrFromAddrPort(netip.MustParseAddrPort(reached+":80")))
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
		r.RemoteAddr = peer + ":1"
		for i := 0; i < len(headers); i += 2 {
			r.Header.Add(headers[i], headers[i+1])
		}
		if b := BrowserOf(r); b.Local != local || b.Proxied != proxied {
			t.Errorf("%s to %s with %q: got %+v", peer, reached, headers, b)
		}
	}
	const here = "127.0.0.1"
	f(here, here, true, false)
	f("[::1]", "[::ffff:127.0.0.1]", true, false)
	f("192.0.2.1", "192.0.2.2", false, false)
	f("192.0.2.1", "192.0.2.2", false, true, "X-Forwarded-For", here)
	f(here, here, true, true, "X-Forwarded-For", "::1, "+here, "X-Forwarded-Proto", "https")
	f(here, here, false, true, "X-Forwarded-For", here+", 192.0.2.1")
	f(here, here, false, true, "X-Forwarded-For", here, "X-Forwarded-For", "192.0.2.1")
	f(here, here, false, true, "X-Forwarded-For", here, "X-Real-IP", "192.0.2.1")
	f(here, here, false, true, "X-Forwarded-For", here, "Forwarded", "for=192.0.2.1")
	f(here, here, false, true, "X-Forwarded-Proto", "https")
	f(here, here, false, true, "Via", "1.1 proxy")
	f(here, here, false, true, "Forwarded", "for="+here)
	f(here, here, false, true, "X-Client-IP", here)
	f(here, here, false, true, "X-Forwarded-For", here, "CF-Connecting-IP", "192.0.2.1")
	f(here, here, false, true, "X-Forwarded-Port", "80")
}

func TestIndexLinksToWhatIsServed(t *testing.T) {
	s := New(slog.New(slog.DiscardHandler), func() Health { return Health{State: Running} }, 8)
	get := func(path string) *httptest.ResponseRecorder {
		w := httptest.NewRecorder()
		WithConsole(streamingConsole{}, s.mux).ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		return w
	}
	want := func(paths string) {
		t.Helper()
		var got []string
		for _, m := range regexp.MustCompile(`href="\.(.*?)"|<code>(.*?)</code>`).FindAllStringSubmatch(get("/").Body.String(), -1) {
			got = append(got, m[1]+m[2])
			if m[1] != "" && get(m[1]).Code != http.StatusOK {
				t.Errorf("%s has status %d", m[1], get(m[1]).Code)
			}
		}
		if strings.Join(got, " ") != paths {
			t.Errorf("got %v, want %s", got, paths)
		}
	}
	want("/metrics /health /health/live")
	s.MountConsole(streamingConsole{}, nil)
	s.HandleInSync(func() Health { return Health{State: Running} })
	s.HandleCompaction(nil, nil)
	want("/console/ /metrics /health /health/in-sync /health/live /explain/TOPIC")
	if code := get("/other").Code; code != http.StatusNotFound {
		t.Errorf("an unknown path has status %d", code)
	}
}
