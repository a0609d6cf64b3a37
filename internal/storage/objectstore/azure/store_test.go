package azure

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
)

func TestContract(t *testing.T) {
	run(t, func(s *server) { storetest.TestContract(s.T, s.open(testURL)) })
}

// everyOperation returns the errors of a read, an upload of one and of several blocks, a listing and a deletion.
func (s *server) everyOperation(store *Store, before func()) (errs []error) {
	ctx := s.Context()
	for _, operation := range []func() error{
		func() error { _, err := storetest.Read(ctx, store, "a", 0, -1); return err },
		func() error { return storetest.Write(ctx, store, "b", "text") },
		func() error { return storetest.Write(ctx, store, "b", numbers(2500)) },
		func() error { return store.List(ctx, "none", nil) },
		func() error { return store.Delete(ctx, "b") },
	} {
		before()
		errs = append(errs, operation())
	}
	return errs
}

func TestTransientFailuresAreRetried(t *testing.T) {
	run(t, func(s *server) {
		store := s.with("text")
		stall := func(_ http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			<-r.Context().Done()
		}
		for _, fault := range []http.HandlerFunc{
			reject(503, "ServerBusy"), reject(500, "OperationTimedOut"), reject(429, "TooManyRequests"), reject(408, "RequestTimeout"),
			reject(400, "Md5Mismatch"), disconnect, stall,
		} {
			s.must(errors.Join(s.everyOperation(store, func() { s.fail(1, "", fault) })...))
		}
		s.fail(100, "", reject(503, "ServerBusy"))
		if err := store.Delete(s.Context(), "a"); !errors.Is(err, objectstore.ErrUnavailable) {
			s.Errorf("got %v, want ErrUnavailable", err)
		}
		s.wantRequests("", httpstore.MaxAttempts) // the SDK adds no retries
	})
}

func TestCommandsOutlastOutages(t *testing.T) {
	run(t, func(s *server) {
		s.env.Patient = true
		s.must(errors.Join(s.everyOperation(s.with("text"), func() {
			end := time.Now().Add(5 * time.Minute)
			s.inject(func(w http.ResponseWriter, r *http.Request) bool {
				if time.Now().Before(end) {
					disconnect(w, r)
				}
				return false
			})
		})...))
	})
}

func TestGatewayPagesAreOutages(t *testing.T) {
	run(t, func(s *server) {
		store := s.with("text")
		for _, status := range []int{200, 201, 202, 302, 403, 404, 416, 502} {
			s.fail(1000, "", func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(status)
				io.WriteString(w, "<html>gateway</html>")
			})
			for i, err := range s.everyOperation(store, func() {}) {
				if !errors.Is(err, objectstore.ErrUnavailable) || errors.Is(err, objectstore.ErrNotFound) {
					s.Errorf("status %d, operation %d: got %v, want an outage", status, i, err)
				}
			}
		}
	})
}

func TestErrorsBlameSettings(t *testing.T) {
	run(t, func(s *server) {
		store := s.with("text")
		f := func(status int, code string, setting httpstore.Setting, key string, cause error) {
			s.fail(100, "", reject(status, code))
			_, err := store.Get(s.Context(), "a", 0, 1)
			if e, ok := errors.AsType[*httpstore.Error](err); !ok || e.Setting != setting || e.Key != key || e.Cause != cause || !strings.Contains(e.Text, code) {
				s.Errorf("%s: got %#v", code, err)
			}
			s.wantRequests("", 1)
			if store.Delete(s.Context(), "a") == nil {
				s.Errorf("%s counts as a deletion", code)
			}
		}
		f(404, "ContainerNotFound", httpstore.Bucket, "", nil)
		f(403, "AuthenticationFailed", httpstore.Credentials, keyVariable, nil)
		f(403, "AuthorizationPermissionMismatch", httpstore.Credentials, keyVariable, objectstore.ErrDenied)
		f(400, "AccountRequiresHttps", httpstore.Endpoint, "gregor.tier", nil)
		f(409, "BlobArchived", httpstore.NoSetting, "", objectstore.ErrArchived)
		f(409, "SnapshotsPresent", httpstore.NoSetting, "", nil)
	})
}

func TestBlocks(t *testing.T) {
	run(t, func(s *server) {
		store, text := s.with("old"), numbers(12_345)
		s.fail(1, "comp=blocklist", reject(400, "InvalidBlockList"))
		if err := storetest.Write(s.Context(), store, "a", text); err == nil {
			s.Error("an upload has succeeded without its commit")
		}
		s.wantRequests("blockid", 13)
		s.wantRead(store, "old")

		s.fail(1, "comp=blocklist", func(w http.ResponseWriter, r *http.Request) { // the response is lost
			s.serve(httptest.NewRecorder(), r)
			disconnect(w, r)
		})
		s.must(storetest.Write(s.Context(), store, "a", text))
		s.wantRead(store, text)
	})
}

// A writer that stages its blocks just before the commit of another does not change that one's object.
func TestConcurrentUploadsDoNotMix(t *testing.T) {
	run(t, func(s *server) {
		store, text := s.open(testURL), numbers(2500)
		s.fail(1, "comp=blocklist", func(w http.ResponseWriter, r *http.Request) {
			s.fail(1, "comp=blocklist", reject(409, "Stopped"))
			storetest.Write(s.Context(), store, "a", strings.Repeat("x", 1500))
			s.serve(w, r)
		})
		s.must(storetest.Write(s.Context(), store, "a", text))
		s.wantRequests("blockid", 2)
		s.wantRead(store, text)
	})
}

func TestBrokenDownload(t *testing.T) {
	run(t, func(s *server) {
		text := numbers(900)
		store := s.with(text)
		breakThen := func(change func()) {
			s.fail(1, "GET", func(w http.ResponseWriter, r *http.Request) {
				whole := httptest.NewRecorder()
				s.serve(whole, r)
				change()
				maps.Copy(w.Header(), whole.Header())
				w.Write(whole.Body.Bytes()[:400])
			})
		}
		breakThen(func() {})
		s.wantRead(store, text)
		if got := s.seen("GET"); len(got) != 2 || got[1].Header.Get("X-Ms-Range") != "bytes=400-899" {
			s.Errorf("got the requests %v, want a second one for the rest", got)
		}
		breakThen(func() { storetest.Write(s.Context(), store, "a", strings.Repeat("x", 900)) })
		if _, err := storetest.Read(s.Context(), store, "a", 0, -1); err == nil || !strings.Contains(err.Error(), "replaced") {
			s.Errorf("got %v for an object that was replaced", err)
		}
	})
}

// An empty range is valid only at the end of the object, where Azurite sends it.
func TestEmptyContentRange(t *testing.T) {
	run(t, func(s *server) {
		store := s.open(testURL)
		for header, valid := range map[string]bool{"bytes 10-9/10": true, "bytes 10-9/20": false, "bytes 10-9/*": false, "bytes 10-5/10": false} {
			s.fail(100, "", func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("X-Ms-Request-Id", "1")
				w.Header().Set("Content-Range", header)
				w.WriteHeader(http.StatusPartialContent)
			})
			if got, err := storetest.Read(s.Context(), store, "a", 10, 5); got != "" || (err == nil) != valid {
				s.Errorf("%s: got %q and %v, want success: %v", header, got, err, valid)
			}
		}
	})
}

func TestListing(t *testing.T) {
	run(t, func(s *server) {
		store := s.open(testURL)
		f := func(want string, pages map[string]string) {
			s.fail(100, "", func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("X-Ms-Request-Id", "1")
				io.WriteString(w, pages[r.URL.Query().Get("marker")])
			})
			got := ""
			err := store.List(s.Context(), "p", func(o objectstore.Object) error {
				got += fmt.Sprint(o.Key, " ", o.Archived, ",")
				return nil
			})
			if got = fmt.Sprint(got, err); !strings.HasSuffix(got, want) {
				s.Errorf("got %s, want %s", got, want)
			}
		}
		f("p/a false,p/b true,<nil>", map[string]string{
			"":  page(entry("p/a", 1, ""), "1"),
			"1": page("", "2"),
			"2": page(entry("p", 0, "<ResourceType>directory</ResourceType>")+entry("p/b", 1, "<AccessTier>Archive</AccessTier>"), ""),
		})
		f("not a listing", nil)
		f("does not advance", map[string]string{"": page("", "1"), "1": page("", "1")})
		f("another prefix", map[string]string{"": page(entry("q", 1, ""), "")})
		f("a size or a time", map[string]string{"": page("<Blob><Name>p</Name></Blob>", "")})
	})
}
