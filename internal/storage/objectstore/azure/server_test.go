package azure

import (
	"bytes"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
	"github.com/gregor-kafka/gregor/internal/testkit/bubble"
	"github.com/gregor-kafka/gregor/internal/testkit/memnet"
)

const testURL = "azure://acme/logs?endpoint=http://127.0.0.1:10000/acme"

// A server imitates the container "logs", on an in-memory network and in virtual time. Every connection of its stores
// reaches it, whatever the address. It checks no signature; the conformance suites do that with Azurite.
type server struct {
	*testing.T
	network *memnet.Network
	env     httpstore.Env

	mu       sync.Mutex
	blobs    map[string][]byte
	blocks   map[string][]byte // by the blob's name and the block's ID
	files    map[string]string
	fault    func(w http.ResponseWriter, r *http.Request) (handled bool)
	requests []*http.Request
}

// run calls test with an empty server. Azure's only variables are those in env, as NAME=VALUE, or else an account key.
func run(t *testing.T, test func(*server), env ...string) {
	for _, variable := range os.Environ() {
		name, _, _ := strings.Cut(variable, "=")
		if kind, _, _ := strings.Cut(name, "_"); slices.Contains([]string{"AZURE", "IDENTITY", "MSI", "IMDS"}, kind) {
			t.Setenv(name, "")
		}
	}
	if env == nil {
		env = []string{keyVariable + "=c2VjcmV0"}
	}
	for _, variable := range env {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	bubble.Test(t, func(t *testing.T) {
		s := &server{T: t, network: new(memnet.Network), blobs: map[string][]byte{}, blocks: map[string][]byte{}, files: map[string]string{}}
		listener, err := s.network.AddHost("store").Listen(t.Context(), "tcp", "store:10000")
		s.must(err)
		web := &http.Server{Handler: s}
		go web.Serve(listener)
		defer web.Close()
		client := s.network.AddHost("client")
		s.env.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
			return client.Dial(ctx, network, "store:10000")
		}
		s.env.ReadFile = func(path string) ([]byte, error) {
			s.mu.Lock()
			defer s.mu.Unlock()
			if text, ok := s.files[path]; ok {
				return []byte(text), nil
			}
			return nil, fs.ErrNotExist
		}
		test(s)
	})
}

func (s *server) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// tryOpen returns a store with blocks of 1,000 bytes. Its requests for https:// reach the server without TLS.
func (s *server) tryOpen(url string) (*Store, error) {
	tier, err := config.ParseTierURL(url)
	s.must(err)
	tier.Azure.BlockSize = 1000
	store, err := New(*tier.Azure, s.env)
	if err == nil {
		store.transport.HTTP.DialTLSContext, store.transport.HTTP.Proxy = s.env.Dial, nil
		s.Cleanup(store.Close)
	}
	return store, err
}

func (s *server) open(url string) *Store {
	s.Helper()
	store, err := s.tryOpen(url)
	s.must(err)
	return store
}

// with returns a store that has the object "a".
func (s *server) with(text string) *Store {
	store := s.open(testURL)
	s.must(storetest.Write(s.Context(), store, "a", text))
	return store
}

func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	s.requests = append(s.requests, r.Clone(r.Context()))
	fault := s.fault
	s.mu.Unlock()
	if fault == nil || !fault(w, r) {
		s.serve(w, r)
	}
}

// serve responds without a fault.
func (s *server) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	recorded := httptest.NewRecorder() // the lock is not held while a client reads
	recorded.Header().Set("X-Ms-Request-Id", "1")
	s.mu.Lock()
	s.apply(recorded, r, body)
	s.mu.Unlock()
	maps.Copy(w.Header(), recorded.Header())
	w.WriteHeader(recorded.Code)
	w.Write(recorded.Body.Bytes())
}

func (s *server) apply(w http.ResponseWriter, r *http.Request, body []byte) {
	name, query, sum := strings.TrimPrefix(r.URL.Path, "/acme/logs/"), r.URL.Query(), md5.Sum(body)
	blob, exists := s.blobs[name]
	switch {
	case query.Get("comp") == "list":
		s.list(w, query.Get("prefix"), query.Get("marker"))
	case query.Get("comp") == "blocklist":
		var list struct{ Latest []string }
		xml.Unmarshal(body, &list)
		s.blobs[name] = nil
		for _, id := range list.Latest {
			s.blobs[name] = append(s.blobs[name], s.blocks[name+id]...)
		}
		w.WriteHeader(http.StatusCreated)
	case r.Method == http.MethodPut && r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum[:]):
		reject(400, "Md5Mismatch")(w, r)
	case query.Get("comp") == "block":
		s.blocks[name+query.Get("blockid")] = body
		w.WriteHeader(http.StatusCreated)
	case r.Method == http.MethodPut:
		s.blobs[name] = body
		w.WriteHeader(http.StatusCreated)
	case !exists:
		reject(404, "BlobNotFound")(w, r)
	case r.Method == http.MethodDelete:
		delete(s.blobs, name)
		w.WriteHeader(http.StatusAccepted)
	default:
		span := r.Header.Get("X-Ms-Range")
		from, _, _ := strings.Cut(strings.TrimPrefix(span, "bytes="), "-")
		if first, _ := strconv.Atoi(from); span != "" && first >= len(blob) {
			reject(416, "InvalidRange")(w, r)
			return
		}
		r.Header.Set("Range", span)
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, md5.Sum(blob)))
		http.ServeContent(w, r, "", time.Now(), bytes.NewReader(blob))
	}
}

// list writes pages of two blobs, whose marker is the next name.
func (s *server) list(w io.Writer, prefix, marker string) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(s.blobs)), func(name string) bool { return name < marker || !strings.HasPrefix(name, prefix) })
	entries, next := "", ""
	for i, name := range names {
		if i == 2 {
			next = name
			break
		}
		entries += entry(name, len(s.blobs[name]), "")
	}
	io.WriteString(w, page(entries, next))
}

func entry(name string, size int, properties string) string {
	return fmt.Sprintf("<Blob><Name>%s</Name><Properties><Last-Modified>%s</Last-Modified><Content-Length>%d</Content-Length>%s</Properties></Blob>",
		name, time.Now().UTC().Format(http.TimeFormat), size, properties)
}

func page(entries, next string) string {
	return "<EnumerationResults><Blobs>" + entries + "</Blobs><NextMarker>" + next + "</NextMarker></EnumerationResults>"
}

// inject replaces the fault, and forgets the requests.
func (s *server) inject(fault func(http.ResponseWriter, *http.Request) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fault, s.requests = fault, nil
}

// fail lets handle respond to the first n requests whose method and URL contain match.
func (s *server) fail(n int, match string, handle http.HandlerFunc) {
	s.inject(func(w http.ResponseWriter, r *http.Request) bool {
		hit := matches(r, match) && len(s.seen(match)) <= n
		if hit {
			handle(w, r)
		}
		return hit
	})
}

func matches(r *http.Request, match string) bool {
	return strings.Contains(r.Method+" "+r.URL.String(), match)
}

func (s *server) seen(match string) []*http.Request {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(s.requests), func(r *http.Request) bool { return !matches(r, match) })
}

func (s *server) wantRequests(match string, want int) {
	s.Helper()
	if got := len(s.seen(match)); got != want {
		s.Errorf("got %d requests with %q, want %d", got, match, want)
	}
}

func (s *server) wantRead(store *Store, want string) {
	s.Helper()
	if got, err := storetest.Read(s.Context(), store, "a", 0, -1); err != nil || got != want {
		s.Errorf("got %d bytes %.20q and %v, want %d bytes %.20q", len(got), got, err, len(want), want)
	}
}

func reject(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("X-Ms-Error-Code", code)
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>injected for ", code)
		xml.EscapeText(w, []byte(r.URL.String()))
		io.WriteString(w, "\nRequestId:1</Message></Error>")
	}
}

func disconnect(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

// numbers returns n bytes that differ by position.
func numbers(n int) string {
	var b strings.Builder
	for i := 0; b.Len() < n; i++ {
		fmt.Fprint(&b, i, " ")
	}
	return b.String()[:n]
}
