package s3

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/httpstore"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore/storetest"
)

// page responds as a gateway does. Each header is NAME=VALUE, and there is no Content-Type unless it is given.
func page(status int, body string, headers ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		w.Header()["Content-Type"] = nil
		w.Header().Set("Last-Modified", time.Now().UTC().Format(http.TimeFormat))
		for _, header := range headers {
			name, value, _ := strings.Cut(header, "=")
			w.Header().Set(name, value)
		}
		w.WriteHeader(status)
		io.WriteString(w, body)
	}
}

// A page in place of any response is retried. If it persists, the operation fails, and blames neither the object nor a
// setting, which would fail a startup.
func TestGatewayPagesAreOutages(t *testing.T) {
	const html = "<html><body>Back soon</body></html>"
	pages := map[string]http.HandlerFunc{
		"404 text":     page(404, "404 page not found\n"),
		"404 empty":    page(404, ""),
		"404 JSON":     page(404, `{"message": "no route"}`),
		"404 no code":  page(404, "<Error><Message>no route</Message></Error>"),
		"403":          page(403, html),
		"405":          page(405, html),
		"302":          page(302, html, "Location=/login"),
		"416":          page(416, html, "Content-Range=bytes */1"),
		"200 empty":    page(200, ""),
		"200 text":     page(200, "ok"),
		"200 XML":      page(200, "<status>ok</status>"),
		"200 file":     page(200, html, `ETag="1"`, "Content-Type=text/html; charset=utf-8"),
		"200 untyped":  page(200, html, `ETag="1"`),
		"206 no range": page(206, "ex", `ETag="1"`),
	}
	run(t, func(s *server) {
		s.config.PartSize = 100
		store, ctx := s.open(), s.Context()
		get := func() error {
			got, err := storetest.Read(ctx, store, "a", 1, 2)
			if err == nil && got != "ex" {
				s.Errorf("read %q", got)
			}
			return err
		}
		putParts := func() error { return storetest.Write(ctx, store, "b", numbers(150)) }
		operations := []struct {
			name, match string
			call        func() error
		}{
			{"get", "", get},
			{"put", "", func() error { return storetest.Write(ctx, store, "b", "x") }},
			{"begin upload", "POST uploads", putParts},
			{"put part", "partNumber=2", putParts},
			{"complete upload", "POST uploadId", putParts},
			{"abort upload", "", func() error { return store.abort(ctx, "b", "1") }},
			{"list uploads", "", func() error { _, err := store.AbortUploads(ctx, "", time.Now()); return err }},
			{"list", "", func() error { return store.List(ctx, "", func(objectstore.Object) error { return nil }) }},
			{"delete", "", func() error { return store.Delete(ctx, "a") }},
			{"delete batch", "", func() error { return store.Delete(ctx, "a", "b") }},
		}
		for name, fault := range pages {
			for _, op := range operations {
				s.inject(nil)
				s.must(storetest.Write(ctx, store, "a", "text"))
				s.fail(1000, op.match, fault)
				err := op.call()
				if e, _ := errors.AsType[*httpstore.Error](err); e == nil || e.Setting != httpstore.NoSetting || errors.Is(err, objectstore.ErrNotFound) {
					s.Errorf("%s, always %s: got %v, want an outage", op.name, name, err)
				}
				s.fail(1, op.match, fault)
				if err := op.call(); err != nil {
					s.Errorf("%s, once %s: %v", op.name, name, err)
				}
				if strings.HasPrefix(op.name, "delete") && !errors.Is(get(), objectstore.ErrNotFound) {
					s.Errorf("%s, once %s: the object remains", op.name, name)
				}
			}
		}
	})
}

func TestOnlyGetReportsMissingObject(t *testing.T) {
	run(t, func(s *server) {
		store, ctx := s.with("text"), s.Context()
		s.fail(1000, "", respond(404, "NoSuchKey"))
		errs := []error{store.List(ctx, "", nil), storetest.Write(ctx, store, "a", "x")}
		for _, fault := range []http.HandlerFunc{respond(404, "NoSuchBucket"), respond(404, "NoRoute"), respond(503, "NoSuchKey")} {
			s.fail(1000, "", fault)
			_, err := storetest.Read(ctx, store, "a", 0, -1)
			errs = append(errs, err, store.Delete(ctx, "a"), store.Delete(ctx, "a", "b"), store.List(ctx, "", nil), store.abort(ctx, "a", "1"))
		}
		for i, err := range errs {
			if err == nil || errors.Is(err, objectstore.ErrNotFound) {
				s.Errorf("operation %d: got %v, want a failure of the store", i, err)
			}
		}
	})
}

func TestDeleteWithStatus200(t *testing.T) {
	run(t, func(s *server) {
		store := s.with("text")
		s.fail(1000, "DELETE", s.relay(func(http.ResponseWriter, *http.Request, []byte) {}))
		s.must(store.Delete(s.Context(), "a"))
		s.wantRequests("DELETE", 1)
	})
}

func TestAlteredResponses(t *testing.T) {
	run(t, func(s *server) {
		const text = "0123<html><body>"
		store := s.with(text)
		s.fail(1, "", page(200, text[4:7], `ETag="1"`)) // the range, without its Content-Range
		s.wantRead(store, 4, 3, text[4:7])

		s.fail(1000, "", s.relay(func(w http.ResponseWriter, _ *http.Request, body []byte) { // records may be HTML
			w.Header()["Content-Type"] = nil
			w.Write(body)
		}))
		s.wantRead(store, 4, -1, text[4:])

		for _, sent := range []int{0, 5, len(text)} { // without a length
			s.fail(1, "", s.relay(func(w http.ResponseWriter, _ *http.Request, body []byte) {
				w.Header().Del("Content-Length")
				w.(http.Flusher).Flush()
				w.Write(body[:sent])
			}))
			s.wantRead(store, 0, -1, text)
		}

		s.fail(1000, "", func(w http.ResponseWriter, r *http.Request) {
			r.URL.RawQuery = ""
			s.fake.ServeHTTP(w, r)
		})
		if err := store.List(s.Context(), "other/", func(objectstore.Object) error { return nil }); err == nil {
			s.Error("the listing of another prefix was accepted")
		}
	})
}
