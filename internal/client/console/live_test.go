package console

import (
	"context"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// browserSilenceMax is the silence after which console.js marks a page as stale.
const browserSilenceMax = 9 * time.Second

// A liveWatcher applies the rules of console.js to the events of a stream.
type liveWatcher struct {
	*httptest.ResponseRecorder
	confirmed atomic.Pointer[time.Time] // nil while the server calls the data stale
	updates   atomic.Int64
}

func (w *liveWatcher) Write(data []byte) (int, error) {
	m := regexp.MustCompile(`event: (.*)\ndata: \[?(.*?)\]?\n`).FindSubmatch(data)
	if m == nil {
		return len(data), nil
	}
	var patches []patch
	if string(m[1]) == "alive" && w.confirmed.Load() != nil {
		w.confirmed.Store(new(time.Now()))
	} else if err := json.Unmarshal([]byte("["+string(m[2])+"]"), &patches); err != nil {
		return 0, err
	}
	for _, p := range patches {
		if p.Freshness != nil && p.Freshness.Stale != "" {
			w.confirmed.Store(nil)
		} else if p.Freshness != nil {
			w.confirmed.Store(new(time.Now()))
			w.updates.Add(1)
		}
	}
	return len(data), nil
}

func (w *liveWatcher) stale() bool {
	t := w.confirmed.Load()
	return t == nil || time.Since(*t) > browserSilenceMax
}

// watch follows the stream of a page until the test ends.
func (f *fixture) watch(target string) *liveWatcher {
	w := &liveWatcher{ResponseRecorder: httptest.NewRecorder()}
	w.confirmed.Store(new(time.Now()))
	r, done := f.request(http.MethodGet, withFormat(target, formatEvents), nil), make(chan struct{})
	go func() {
		defer close(done)
		f.console.ServeHTTP(w, r)
	}()
	f.Cleanup(func() { <-done })
	return w
}

// A freezableConn delivers nothing while frozen is set, like a connection to a stopped process.
type freezableConn struct {
	net.Conn
	frozen *atomic.Bool
	closed atomic.Bool
}

func (c *freezableConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	for err == nil && c.frozen.Load() && !c.closed.Load() {
		time.Sleep(250 * time.Millisecond)
	}
	return n, err
}

func (c *freezableConn) Close() error {
	c.closed.Store(true)
	return c.Conn.Close()
}

func TestLivePagesGoStaleAndRecover(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 1)
		f.produceOrders(0, 1)
		f.changeCommit("billing", "orders", 0)
		var frozen atomic.Bool
		f.open(func(o *Options) {
			o.Brokers.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := f.cluster.Dial(ctx, network, address)
				if err != nil {
					return nil, err
				}
				return &freezableConn{Conn: conn, frozen: &frozen}, nil
			}
		})
		queries := map[string]string{"broker": "id=1", "topic": "name=orders", "group": "id=billing", "partition": "topic=orders&partition=0", "tail": "topic=orders"}
		pages := map[string]*liveWatcher{}
		for path, r := range routeTable() {
			if r.live || path == "tail" {
				target := path + "?" + queries[path]
				if !strings.Contains(f.page(target).body, `data-age-ms="`) {
					f.Errorf("%s does not tell console.js the age of its data", target)
				}
				pages[path] = f.watch(target)
			}
		}
		stay := func(when string, stale bool, seconds int) {
			f.Helper()
			for second := range seconds {
				for path, w := range pages {
					if w.stale() != stale {
						f.Fatalf("%s, second %d: %s is stale: %v", when, second, path, w.stale())
					}
				}
				time.Sleep(time.Second)
			}
		}
		stay("at first", false, 16)
		for _, outage := range []struct {
			name       string
			start, end func()
		}{
			{"frozen", func() { frozen.Store(true) }, func() { frozen.Store(false) }},
			{"killed", f.cluster.Node(1).Kill, f.cluster.Node(1).Start},
		} {
			outage.start()
			time.Sleep(10 * time.Second)
			stay(outage.name, true, 40)
			outage.end()
			time.Sleep(15 * time.Second)
			stay("after it was "+outage.name, false, 11)
		}
	})
}

func TestSlowLivePage(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		var took atomic.Int64
		f.console.routes()["slow"] = route{path: "slow", live: true, get: func(r *request) (*page, error) {
			time.Sleep(time.Duration(took.Load()))
			return disksPage(r)
		}}
		want := func(w *liveWatcher, computing time.Duration, low, high int64) {
			f.Helper()
			took.Store(int64(computing))
			before := w.updates.Load()
			for range 60 {
				time.Sleep(time.Second)
				if w.stale() {
					f.Fatalf("a page that takes %v is stale", computing)
				}
			}
			if n := w.updates.Load() - before; n < low || n > high {
				f.Errorf("a page that takes %v had %d updates in a minute, want %d to %d", computing, n, low, high)
			}
		}
		w := f.watch("slow")
		want(w, 3*time.Second, 2, 2)
		want(w, 0, 10, 12)
		want(w, 3*time.Second, 11, 12) // as if it waited for a broker that is down

		w = f.watch("disks?refresh=true")
		time.Sleep(time.Second)
		if w.updates.Load() != 1 {
			f.Errorf("%d updates one second after a request for a refresh", w.updates.Load())
		}
	})
}

func TestBrowserRetriesOnlyAfterAnOutage(t *testing.T) {
	withConsole(t, 1, "", func(f *fixture) {
		f.createTopic("orders", 1)
		stream := messageLink(f.page("tail?topic=orders").body, messageEventsURL)
		want := func(target string, retry bool) {
			f.Helper()
			if body := f.get(target).body; !strings.Contains(body, "event: failure") || strings.Contains(body, `"retry":true`) != retry {
				f.Errorf("%s: got %q, want a failure with retry: %v", target, body, retry)
			}
		}
		want("tail?topic=orders&format=events&resume=0.0.0.x", false)
		f.changeRecreate("orders", 1)
		want(stream, false)
		f.cluster.Node(1).Kill()
		want(stream, true)
	})
}
