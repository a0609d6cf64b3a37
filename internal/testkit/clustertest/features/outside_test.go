package features

import (
	"context"
	"encoding/json"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/gregor-kafka/gregor/internal/broker"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/support/backoff"
	"github.com/gregor-kafka/gregor/internal/support/problem"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster"
	"github.com/gregor-kafka/gregor/internal/testkit/cluster/harness"
	"github.com/gregor-kafka/gregor/internal/testkit/machine"
	"github.com/gregor-kafka/gregor/internal/web"
)

// A failure is a row of the table in docs/operations.md.
type failure string

const (
	refusal  failure = "refusal"
	outage   failure = "outage"
	slowness failure = "slowness"
)

// slowResponse is longer than every timeout.
const slowResponse = time.Hour

// A world is a cluster whose outside services can fail.
type world struct {
	*harness.TestCluster
	files sync.Map // by path

	failing atomic.Pointer[failure] // the state of the service under test; nil while it works
	dns     bool                    // that service is DNS
}

func runWorld(t *testing.T, name string, test func(*world)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		bubble.Test(t, func(t *testing.T) {
			w := &world{TestCluster: new(harness.TestCluster)}
			w.Cluster = cluster.New(t, func(ctx context.Context, node cluster.Env) (cluster.Broker, error) {
				parsed, _, err := config.Parse(nil, "", append(node.Settings, harness.WithHTTP, cluster.WithHTTPToken))
				if err != nil {
					return nil, err
				}
				env := broker.Env{FS: node.FS, Network: failingNetwork{node.Network, w}, ReadFile: w.readFile}
				return broker.Start(ctx, broker.Options{Config: parsed, Logger: node.Logger, Env: env})
			})
			test(w)
		})
	})
}

// eachCell runs a test for each failure, with nodes that keep running and with nodes that start during it.
func eachCell(t *testing.T, failures []failure, test func(w *world, f failure, restart bool)) {
	t.Parallel()
	for _, f := range failures {
		runWorld(t, string(f)+"/running", func(w *world) { test(w, f, false) })
		runWorld(t, string(f)+"/startup", func(w *world) { test(w, f, true) })
	}
}

var allFailures = []failure{refusal, outage, slowness}

func (w *world) readFile(path string) ([]byte, error) {
	if data, ok := w.files.Load(path); ok {
		return data.([]byte), nil
	}
	if path == os.Getenv("AWS_CA_BUNDLE") { // a store's client reads it even for plain HTTP
		return os.ReadFile(path)
	}
	return nil, fs.ErrNotExist
}

func (w *world) fails(f failure) bool {
	now := w.failing.Load()
	return now != nil && *now == f
}

// restart kills the nodes, because an ordinary shutdown would have more time to store what they know.
func (w *world) restart(limit time.Duration, nodes ...int) {
	w.Helper()
	w.Kill(nodes...)
	began := time.Now()
	w.Start(nodes...)
	if took := time.Since(began); took > limit {
		w.Errorf("the startup took %v, want at most %v", took, limit)
	}
}

// wantServed writes a record to the topic "local", and reads it together with the earlier ones.
func (w *world) wantServed(opts []kgo.Opt, values ...string) {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), 30*time.Second)
	defer cancel()
	client := w.FastClient(append(opts, kgo.ConsumeTopics("local"))...)
	defer client.Close()
	w.Must(harness.WriteWith(ctx, client, "local", values[len(values)-1]))
	w.Want("local records", harness.PollAll(ctx, client), values)
}

func (w *world) problems(node int) []problem.Problem {
	var health web.HealthResponse
	_, body := w.Get(node, "/health")
	w.Must(json.Unmarshal([]byte(body), &health))
	return health.Problems
}

// awaitProblem waits until a node reports a problem, or no longer does.
func (w *world) awaitProblem(node int, code problem.Code, want bool) {
	w.Helper()
	for deadline := time.Now().Add(5 * time.Minute); ; time.Sleep(time.Second) {
		list := w.problems(node)
		if slices.ContainsFunc(list, func(p problem.Problem) bool { return p.Code == code }) == want {
			return
		}
		if time.Now().After(deadline) {
			w.Fatalf("node %d has the problems %v, want %s: %v", node, list, code, want)
		}
	}
}

// serviceAddress is where the nodes find the HTTP service under test. No connection leaves the in-memory network.
const serviceAddress = "127.0.0.1:9000"

// serve runs the HTTP service under test. refuse writes its response during a refusal.
func (w *world) serve(service http.Handler, refuse http.HandlerFunc) {
	listener, err := w.Network.AddHost("service").Listen(w.Context(), "tcp", "service:9000")
	w.Must(err)
	server := &http.Server{Handler: http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		switch {
		case w.fails(refusal):
			refuse(out, r)
		case w.fails(outage):
			panic(http.ErrAbortHandler) // for a connection that was open already
		case w.fails(slowness):
			backoff.Sleep(w.Context(), slowResponse)
			panic(http.ErrAbortHandler)
		default:
			service.ServeHTTP(out, r)
		}
	})}
	go server.Serve(listener)
	w.Cleanup(func() { server.Close() })
}

// A failingNetwork is that of a node, with the failures of its world.
type failingNetwork struct {
	*machine.Process
	w *world
}

// resolve fails like Go's resolver.
func (n failingNetwork) resolve(ctx context.Context, host string) error {
	if _, err := netip.ParseAddr(host); err == nil || host == "" || !n.w.dns {
		return nil
	}
	switch {
	case n.w.fails(refusal):
		return &net.DNSError{Err: "server misbehaving", Name: host}
	case n.w.fails(outage):
		return &net.DNSError{Err: "read: connection refused", Name: host, IsTemporary: true}
	case n.w.fails(slowness):
		backoff.Sleep(ctx, 10*time.Second)
		return &net.DNSError{Err: "i/o timeout", Name: host, IsTimeout: true}
	}
	return nil
}

func (n failingNetwork) LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error) {
	if err := n.resolve(ctx, host); err != nil {
		return nil, err
	}
	return n.Process.LookupNetIP(ctx, network, host)
}

func (n failingNetwork) Listen(ctx context.Context, network, address string) (net.Listener, error) {
	host, _, _ := strings.Cut(address, ":")
	if err := n.resolve(ctx, host); err != nil {
		return nil, err
	}
	return n.Process.Listen(ctx, network, address)
}

func (n failingNetwork) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, _, _ := strings.Cut(address, ":")
	if err := n.resolve(ctx, host); err != nil {
		return nil, err
	}
	if address == serviceAddress {
		address = "service:9000"
		if n.w.fails(outage) {
			address = "service:9001" // nothing listens there
		}
	}
	return n.Process.Dial(ctx, network, address)
}

func (w *world) wantRejectedStartup(text string, node int) {
	w.Helper()
	if err := w.TryStart(node); err == nil || !strings.Contains(err.Error(), text) {
		w.Errorf("got %v, want a startup that fails with %q", err, text)
	}
}
