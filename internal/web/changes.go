package web

import (
	"context"
	"mime"
	"net/http"
)

// cleanPath is the only route that changes the broker and is served on the TCP listener.
const cleanPath = "/clean"

// permitKey is the context key of the function that authorizes a change to a topic. Requests on the Unix socket have
// none, because its file permissions have authorized them.
type permitKey struct{}

// restrict wraps the routes for the TCP listener. It passes GET and HEAD, and a forced compaction that no browser has
// sent. It rejects all other requests.
func (a Access) restrict(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		contentType, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type"))
		switch {
		case r.Method == http.MethodGet || r.Method == http.MethodHead:
			h.ServeHTTP(w, r)
		case r.Method != http.MethodPost || r.URL.Path != cleanPath || a.MayAlterTopic == nil:
			w.Header().Set("Allow", "GET, HEAD")
			writeError(w, statusErrorf(http.StatusMethodNotAllowed,
				"this path is read-only on the HTTP listener; send %s requests to %s in the broker's first log directory", r.Method, SocketName))
		case hasHeader(r, "Origin", "Sec-Fetch-Site"):
			// Browsers add Origin to every POST. Comparing it with Host would not stop DNS rebinding.
			writeError(w, statusErrorf(http.StatusForbidden, "requests from web pages may not change the broker"))
		case contentType != "application/json":
			writeError(w, statusErrorf(http.StatusUnsupportedMediaType, "the request needs the header Content-Type: application/json"))
		default:
			permit := func(topic string) error { return a.MayAlterTopic(RemoteOf(r), topic) }
			h.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), permitKey{}, permit)))
		}
	})
}

func hasHeader(r *http.Request, names ...string) bool {
	for _, name := range names {
		if r.Header.Values(name) != nil {
			return true
		}
	}
	return false
}

// authorizeChange returns a 403 error unless the sender of r may change a topic.
func authorizeChange(r *http.Request, topic string) error {
	if permit, ok := r.Context().Value(permitKey{}).(func(string) error); ok {
		if err := permit(topic); err != nil {
			return &StatusError{http.StatusForbidden, err}
		}
	}
	return nil
}
