package s3

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
)

func disconnect(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

// outage lets handle respond to all requests for a time.
func (s *server) outage(length time.Duration, handle http.HandlerFunc) {
	end := time.Now().Add(length)
	s.inject(func(w http.ResponseWriter, r *http.Request) bool {
		down := time.Now().Before(end)
		if down {
			handle(w, r)
		}
		return down
	})
}

func TestCommandsOutlastOutages(t *testing.T) {
	run(t, func(s *server) {
		text := numbers(100_000)
		store := s.with(text)
		store.caller.Env.Patient = true
		for _, fault := range []http.HandlerFunc{respond(503, "SlowDown"), disconnect} {
			s.outage(5*time.Minute, fault)
			s.must(storetest.Write(s.Context(), store, "b", "text"))
			s.outage(5*time.Minute, fault)
			s.must(store.Delete(s.Context(), "b", "c"))
			s.outage(5*time.Minute, fault)
			s.must(store.List(s.Context(), "b", nil))
			s.fail(1, "", s.relay(func(w http.ResponseWriter, _ *http.Request, body []byte) {
				s.outage(5*time.Minute, fault)
				w.Write(body[:50_000])
			}))
			s.wantRead(store, 0, -1, text)
		}
	})
}

func TestWhenRetriesEnd(t *testing.T) {
	run(t, func(s *server) {
		store := s.with("text")
		f := func(what string, fault http.HandlerFunc, want time.Duration, unavailable bool) {
			s.outage(time.Hour, fault)
			began := time.Now()
			_, err := store.Get(s.Context(), "a", 0, -1)
			if took := time.Since(began); err == nil || took.Truncate(10*time.Second) != want || errors.Is(err, objectstore.ErrUnavailable) != unavailable {
				s.Errorf("%s: got %v after %v, want an error after %v", what, err, took, want)
			}
		}
		f("a broker", respond(503, "SlowDown"), 0, true)
		store = s.open()
		store.caller.Env.Patient = true
		f("a wrong port", disconnect, 0, true)
		f("a wrong server", http.NotFound, 0, true)
		f("a wrong bucket", respond(404, "NoSuchBucket"), 0, false)
		f("a long outage", respond(503, "SlowDown"), httpstore.OutageTime, true)
		f("the same outage", respond(503, "SlowDown"), 0, true)
		s.inject(nil)
		s.wantRead(store, 0, -1, "text")
		f("a revoked credential", respond(403, "AccessDenied"), 0, false)
		f("the next outage", disconnect, httpstore.OutageTime, true)
	})
}

func TestSlowCompletion(t *testing.T) {
	run(t, func(s *server) {
		s.config.PartSize = 1000
		store, text := s.open(), numbers(2500)
		for _, spaces := range []int{0, 5} {
			s.fail(1, "POST uploadId", s.relay(func(w http.ResponseWriter, _ *http.Request, body []byte) {
				for range spaces {
					io.WriteString(w, " ")
					w.(http.Flusher).Flush()
					time.Sleep(httpstore.CompletionTimeout / 2)
				}
				time.Sleep(httpstore.CompletionTimeout / 3)
				w.Write(body)
			}))
			s.must(storetest.Write(s.Context(), store, "a", text))
			s.wantRequests("POST uploadId", 1)
		}
		s.fail(1, "POST uploadId", func(w http.ResponseWriter, r *http.Request) {
			s.fake.ServeHTTP(httptest.NewRecorder(), r)
			time.Sleep(time.Minute)
			w.WriteHeader(http.StatusGatewayTimeout)
		})
		s.must(storetest.Write(s.Context(), store, "a", "x"+text))
		s.fail(100, "POST uploadId", respond(404, "NoSuchUpload"))
		if err := storetest.Write(s.Context(), store, "a", "y"+text); err == nil {
			s.Error("an earlier object of the same size was taken for the upload")
		}
	})
}

func TestArchivedObject(t *testing.T) {
	run(t, func(s *server) {
		s.fail(1, "", respond(403, "InvalidObjectState"))
		_, err := s.open().Get(s.Context(), "a", 0, -1)
		if e, _ := errors.AsType[*httpstore.Error](err); !errors.Is(err, objectstore.ErrArchived) || e.Setting != httpstore.NoSetting {
			s.Errorf("got %#v", err)
		}
	})
}
