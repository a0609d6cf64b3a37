package s3

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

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

// minio-go does not export what it would retry, so a client of its own gets the same responses.
func TestRetriesWhatTheLibraryRetries(t *testing.T) {
	run(t, func(s *server) {
		store := s.with("text")
		library, err := minio.NewCore(store.endpoint.Host, &minio.Options{Creds: store.credentials, Region: defaultRegion, Transport: store.transport, MaxRetries: 2})
		s.must(err)
		f := func(status int, code string) (retried bool) {
			s.fail(1, "", respond(status, code))
			if library.RemoveObject(s.Context(), "logs", "b", minio.RemoveObjectOptions{}) != nil {
				return false
			}
			s.fail(1, "", respond(status, code))
			if err := store.Delete(s.Context(), "b"); err != nil {
				s.Errorf("status %d is not retried: %v", status, err)
			}
			s.wantRequests("DELETE", 2)
			return true
		}
		for _, code := range []string{
			"RequestError", "RequestTimeout", "Throttling", "ThrottlingException", "RequestLimitExceeded", "RequestThrottled", "InternalError",
			"ExpiredToken", "ExpiredTokenException", "SlowDown", "SlowDownWrite", "SlowDownRead",
		} {
			if !f(400, code) || !f(403, code) {
				s.Errorf("minio-go no longer retries %s", code)
			}
		}
		var statuses []int
		for status := 400; status < 600; status++ {
			if f(status, "Other") && f(status, "InvalidToken") {
				statuses = append(statuses, status)
			}
		}
		if !slices.Contains(statuses, 499) {
			s.Errorf("minio-go retries only the statuses %v", statuses)
		}
	})
}
