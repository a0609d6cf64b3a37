package s3

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
)

func TestContract(t *testing.T) {
	run(t, func(s *server) { storetest.TestContract(s.T, s.open()) })
}

func TestRetries(t *testing.T) {
	run(t, func(s *server) {
		store := s.open()
		for _, fault := range []http.HandlerFunc{
			respond(503, "SlowDown"), respond(500, "InternalError"), respond(429, "TooManyRequests"), respond(400, "RequestTimeout"),
			func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
			func(_ http.ResponseWriter, r *http.Request) { io.Copy(io.Discard, r.Body); <-r.Context().Done() },
		} {
			s.fail(1, "PUT", fault)
			s.must(storetest.Write(s.Context(), store, "a", "text"))
			s.wantRequests("PUT", 2)
			s.fail(1, "GET", fault)
			s.wantRead(store, 1, 2, "ex")
		}
		s.fail(100, "", respond(503, "SlowDown"))
		began := time.Now()
		if err := store.Delete(s.Context(), "a"); err == nil || err.Error() != "delete s3://logs/a: SlowDown: injected" || time.Since(began) < 3*time.Second {
			s.Errorf("got %v after %v", err, time.Since(began))
		}
		s.wantRequests("", httpstore.MaxAttempts)
		if all := s.seen(""); all[0].Header.Get("Authorization") == all[len(all)-1].Header.Get("Authorization") {
			s.Error("a retry was not signed again")
		}
	})
}

func TestTimeouts(t *testing.T) {
	run(t, func(s *server) {
		s.fail(100, "", func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		if err := s.open().List(s.Context(), "", nil); err == nil || !strings.Contains(err.Error(), "no progress") {
			s.Errorf("got %v", err)
		}
		s.config.AttemptTimeout, s.config.CallTimeout = time.Second, 3*time.Second
		began, before := time.Now(), len(s.seen(""))
		if err := s.open().List(s.Context(), "", nil); !errors.Is(err, context.DeadlineExceeded) || time.Since(began) > 4*time.Second || len(s.seen("")) < before+2 {
			s.Errorf("got %v after %v", err, time.Since(began))
		}
	})
}

// relay returns a handler that takes the correct response, and lets send write its body.
func (s *server) relay(send func(w http.ResponseWriter, r *http.Request, body []byte)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		correct := httptest.NewRecorder()
		s.fake.ServeHTTP(correct, r)
		maps.Copy(w.Header(), correct.Header())
		send(w, r, correct.Body.Bytes()) // with status 200, also for a range
	}
}

func TestDownloadResumes(t *testing.T) {
	run(t, func(s *server) {
		text := numbers(400_000)
		store := s.with(text)
		flush := func(w http.ResponseWriter, body []byte) {
			w.Write(body)
			w.(http.Flusher).Flush()
		}
		s.fail(100, "", s.relay(func(w http.ResponseWriter, _ *http.Request, body []byte) { flush(w, body[:min(len(body), 40_000)]) }))
		s.wantRead(store, 0, -1, text) // with more breaks than httpstore.MaxAttempts
		s.wantRequests("GET", 10)
		s.wantRead(store, 5, 100_000, text[5:100_005])

		s.fail(1, "", s.relay(func(w http.ResponseWriter, r *http.Request, body []byte) { // a trickle is no progress
			for i := 0; r.Context().Err() == nil; i++ {
				flush(w, body[i:i+1])
				time.Sleep(7 * time.Second)
			}
		}))
		s.wantRead(store, 5, 1000, text[5:1005])
		if got := s.seen("GET")[1].Header.Get("Range"); got != "bytes=10-1004" {
			s.Errorf("resumed with %s", got)
		}

		s.inject(nil) // a slow reader is not the store's fault
		body, err := store.Get(s.Context(), "a", 0, -1)
		s.must(err)
		defer body.Close()
		time.Sleep(time.Hour)
		_, err = io.Copy(io.Discard, body)
		s.must(err)
		s.wantRequests("GET", 1)

		s.fail(100, "", s.relay(func(w http.ResponseWriter, _ *http.Request, _ []byte) { flush(w, nil) }))
		if _, err := storetest.Read(s.Context(), store, "a", 0, 10); err == nil || errors.Is(err, io.ErrUnexpectedEOF) {
			s.Errorf("got %v, want an error that does not look like a short object", err)
		}

		s.fail(1, "", s.relay(func(w http.ResponseWriter, _ *http.Request, body []byte) {
			w.Header().Set("ETag", `"older"`)
			flush(w, body[:5])
		}))
		if _, err := storetest.Read(s.Context(), store, "a", 0, 10); err == nil || !strings.Contains(err.Error(), "replaced") {
			s.Errorf("got %v", err)
		}
	})
}

func TestContentRangeDecides(t *testing.T) {
	run(t, func(s *server) {
		store := s.with("0123456789")
		for _, served := range []string{"", "bytes=2-8", "bytes=4-5", "bytes=6-7"} { // whole, more, less, the wrong bytes
			s.fail(1, "", func(w http.ResponseWriter, r *http.Request) {
				r.Header.Set("Range", served)
				s.fake.ServeHTTP(w, r)
			})
			s.wantRead(store, 4, 3, "456")
		}
		s.fail(1, "", s.relay(func(w http.ResponseWriter, _ *http.Request, _ []byte) {
			w.Header().Set("Content-Length", "10")
			io.WriteString(w, "0123456789")
		}))
		s.wantRead(store, 4, 3, "456")
	})
}

func (s *server) wantNoUploads(store *Store) {
	s.Helper()
	if n, err := store.AbortUploads(s.Context(), "", time.Now().Add(time.Hour)); n != 0 || err != nil {
		s.Errorf("%d uploads were left: %v", n, err)
	}
}

func TestMultipartUpload(t *testing.T) {
	run(t, func(s *server) {
		s.config.PartSize, s.config.StorageClass = 1000, "STANDARD_IA"
		store, text := s.open(), numbers(5500)
		s.fail(1, "POST uploadId", respond(200, "InternalError"))
		s.must(storetest.Write(s.Context(), store, "a", text))
		s.wantRequests("PUT partNumber", 6)
		for _, r := range s.seen("PUT") {
			if all := fmt.Sprint(r.Header); r.Header.Get("Content-MD5") == "" || strings.Contains(all, "X-Amz-Checksum") || strings.Contains(all, "Encoding") || strings.Contains(all, "STREAMING") {
				s.Errorf("unexpected headers: %s", all)
			}
		}
		if got := s.seen("POST uploads")[0].Header.Get("X-Amz-Storage-Class"); got != "STANDARD_IA" {
			s.Errorf("got the storage class %q", got)
		}
		s.wantRead(store, 0, -1, text)
		for _, failing := range []string{"POST uploadId", "partNumber=3"} {
			s.fail(100, failing, respond(200, "InternalError"))
			if err := storetest.Write(s.Context(), store, "a", text[1:]); err == nil {
				s.Errorf("an error inside the response to %s was missed", failing)
			}
			s.wantNoUploads(store)
			s.wantRead(store, 0, -1, text)
		}
	})
}

func TestAbortUploads(t *testing.T) {
	run(t, func(s *server) {
		store := s.open()
		s.wantNoUploads(store)
		for _, key := range []string{"ours/old", "theirs/old", "ours/new"} {
			time.Sleep(time.Hour)
			_, err := store.client.Load().NewMultipartUpload(s.Context(), "logs", key, minio.PutObjectOptions{})
			s.must(err)
		}
		if n, err := objectstore.AbortUploads(s.Context(), store, "ours/", time.Now().Add(-time.Minute)); n != 1 || err != nil || s.seen("DELETE")[0].URL.Path != "/logs/ours/old" {
			s.Errorf("aborted %d uploads: %v", n, err)
		}
	})
}

func TestListPages(t *testing.T) {
	run(t, func(s *server) {
		s.inject(func(w http.ResponseWriter, r *http.Request) bool {
			const page = "<ListBucketResult><Name>logs</Name><IsTruncated>%t</IsTruncated><NextContinuationToken>%s</NextContinuationToken>%s</ListBucketResult>"
			switch token := r.URL.Query().Get("continuation-token"); {
			case len(s.seen("")) == 3:
				respond(200, "InternalError")(w, r)
			case token == "":
				fmt.Fprintf(w, page, true, "empty", "<Contents><Key>z</Key></Contents>")
			case token == "empty":
				fmt.Fprintf(w, page, true, "last", "")
			default:
				fmt.Fprintf(w, page, false, "", "<Contents><Key>a</Key></Contents>")
			}
			return true
		})
		got := ""
		if err := s.open().List(s.Context(), "", func(o objectstore.Object) error { got += o.Key; return nil }); err != nil || got != "za" {
			s.Errorf("got %q, %v", got, err)
		}
	})
}

func TestDeleteFallsBack(t *testing.T) {
	run(t, func(s *server) {
		store := s.with("text")
		s.must(store.Delete(s.Context(), "a", "b"))
		s.wantRequests("DELETE", 0)
		s.fail(1, "POST", func(w http.ResponseWriter, _ *http.Request) {
			io.WriteString(w, "<DeleteResult><Deleted><Key>a</Key></Deleted><Error><Key>b</Key><Code>InternalError</Code></Error></DeleteResult>")
		})
		s.must(store.Delete(s.Context(), "a", "b", "c"))
		s.wantRequests("DELETE", 2)
		s.fail(100, "", respond(403, "AccessDenied"))
		if err := store.Delete(s.Context(), "a", "b"); err == nil {
			s.Error("a denied deletion has succeeded")
		}
		s.fail(100, "POST", respond(501, "NotImplemented"))
		s.must(errors.Join(store.Delete(s.Context(), "a", "b"), store.Delete(s.Context(), "a", "b")))
		s.wantRequests("POST", 1)
		s.wantRequests("DELETE", 4)
	})
}

func TestErrorsBlameSettings(t *testing.T) {
	run(t, func(s *server) {
		store := s.with("text")
		for _, c := range []struct {
			status int
			code   string
			want   httpstore.Setting
		}{
			{404, "NoSuchBucket", httpstore.Bucket}, {403, "SignatureDoesNotMatch", httpstore.Credentials}, {403, "AccessDenied", httpstore.Credentials},
			{400, "AuthorizationHeaderMalformed", httpstore.Region}, {400, "ExpiredToken", httpstore.NoSetting},
			{403, "RequestTimeTooSkewed", httpstore.NoSetting}, {503, "SlowDown", httpstore.NoSetting},
		} {
			s.fail(100, "", respond(c.status, c.code))
			_, err := store.Get(httpstore.WithoutRetries(s.Context()), "a", 0, 1)
			if e, ok := errors.AsType[*httpstore.Error](err); !ok || e.Setting != c.want || e.Code != c.code || errors.Is(err, objectstore.ErrNotFound) {
				s.Errorf("%s: got %#v", c.code, err)
			}
			s.wantRequests("", 1)
		}
		s.fail(100, "", func(w http.ResponseWriter, r *http.Request) {
			http.Error(w, "\x1b[2J\n"+r.Header.Get("Authorization"), 400)
		})
		if err := store.Delete(s.Context(), "a"); err == nil || strings.Contains(err.Error(), "static-id") || strings.ContainsAny(err.Error(), "\x1b\n") {
			s.Errorf("got %q", err)
		}
	})
}

func TestRegionOfBucket(t *testing.T) {
	run(t, func(s *server) {
		s.inject(func(w http.ResponseWriter, r *http.Request) bool {
			if strings.Contains(r.Header.Get("Authorization"), "/eu-west-1/") {
				return false
			}
			w.Header().Set("X-Amz-Bucket-Region", "eu-west-1")
			respond(301, "PermanentRedirect")(w, r)
			return true
		})
		s.wantRead(s.with("text"), 0, -1, "text")
		s.wantRequests("", 3)
		s.config.Region = "us-west-2"
		if e, _ := errors.AsType[*httpstore.Error](s.open().Delete(s.Context(), "a")); e == nil || e.Key != "region.key" || !strings.Contains(e.Error(), "is in eu-west-1") {
			s.Errorf("got %#v", e)
		}
	})
}
