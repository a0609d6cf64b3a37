package s3

import (
	"context"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/johannesboyne/gofakes3"
	"github.com/johannesboyne/gofakes3/backend/s3mem"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/support/security"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

const testEndpoint = "http://127.0.0.1:9000"

// A server is gofakes3 with faults, on an in-memory network and in virtual time. Every connection of its stores reaches
// it, whatever the address.
type server struct {
	*testing.T
	fake   http.Handler
	client *memnet.Host
	config config.S3

	mu       sync.Mutex
	files    map[string]string
	fault    func(w http.ResponseWriter, r *http.Request) (handled bool)
	requests []*http.Request
}

// run calls test with a server that has an empty bucket. The only AWS variables are those in env, as NAME=VALUE.
func run(t *testing.T, test func(*server), env ...string) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	none := t.TempDir() + "/none"
	env = append([]string{"AWS_CONFIG_FILE=" + none, "AWS_SHARED_CREDENTIALS_FILE=" + none, "AWS_EC2_METADATA_SERVICE_ENDPOINT=" + testEndpoint}, env...)
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	bubble.Test(t, func(t *testing.T) {
		var network memnet.Network
		backend := s3mem.New()
		s := &server{T: t, fake: gofakes3.New(backend).Server(), client: network.AddHost("client"), files: map[string]string{}}
		s.must(backend.CreateBucket("logs"))
		listener, err := network.AddHost("store").Listen(t.Context(), "tcp", "store:9000")
		s.must(err)
		web := &http.Server{Handler: s}
		go web.Serve(listener)
		defer web.Close()
		s.config = config.S3{
			Bucket: "logs", Endpoint: testEndpoint, PartSize: 1 << 20, Credentials: config.CredentialsDefault,
			AccessKeyID: security.Hide("static-id"), SecretAccessKey: security.Hide("static-secret"),
		}
		s.config.Keys.Credentials, s.config.Keys.Region = "credentials.key", "region.key"
		test(s)
	})
}

func (s *server) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *server) open() *Store {
	store, err := New(s.config, httpstore.Env{
		Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return s.client.Dial(ctx, network, "store:9000")
		},
		ReadFile: func(path string) ([]byte, error) {
			s.mu.Lock()
			defer s.mu.Unlock()
			if text, ok := s.files[path]; ok {
				return []byte(text), nil
			}
			return nil, fs.ErrNotExist
		},
	})
	s.must(err)
	s.Cleanup(store.Close)
	return store
}

// with returns a store that has the object "a".
func (s *server) with(text string) *Store {
	store := s.open()
	s.must(storetest.Write(s.Context(), store, "a", text))
	return store
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	s.requests = append(s.requests, r.Clone(r.Context()))
	fault := s.fault
	s.mu.Unlock()
	if fault == nil || !fault(w, r) {
		s.fake.ServeHTTP(w, r)
	}
}

// inject replaces the fault, and forgets the requests.
func (s *server) inject(fault func(http.ResponseWriter, *http.Request) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault, s.requests = fault, nil
}

// fail lets handle respond to the first n requests whose method and query contain match.
func (s *server) fail(n int, match string, handle http.HandlerFunc) {
	s.inject(func(w http.ResponseWriter, r *http.Request) bool {
		hit := strings.Contains(r.Method+" "+r.URL.RawQuery, match) && len(s.seen(match)) <= n
		if hit {
			handle(w, r)
		}
		return hit
	})
}

// seen returns the requests whose method and query contain match.
func (s *server) seen(match string) (list []*http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.requests {
		if strings.Contains(r.Method+" "+r.URL.RawQuery, match) {
			list = append(list, r)
		}
	}
	return list
}

func (s *server) wantRequests(match string, want int) {
	s.Helper()
	if got := len(s.seen(match)); got != want {
		s.Errorf("got %d requests with %q, want %d", got, match, want)
	}
}

func (s *server) wantRead(store *Store, offset, length int64, want string) {
	s.Helper()
	if got, err := storetest.Read(s.Context(), store, "a", offset, length); err != nil || got != want {
		s.Errorf("got %d bytes %.20q and %v, want %d bytes %.20q", len(got), got, err, len(want), want)
	}
}

func respond(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>injected</Message></Error>", code)
	}
}

// numbers returns n bytes that differ by position.
func numbers(n int) string {
	var b strings.Builder
	for i := 0; b.Len() < n; i++ {
		fmt.Fprint(&b, i, " ")
	}
	return b.String()[:n]
}
