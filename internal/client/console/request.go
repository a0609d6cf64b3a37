package console

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// The values of the parameter format that all pages understand.
const (
	formatJSON   = "json"
	formatEvents = "events"
)

// maxFormBytes limits the body of a request.
const maxFormBytes = 4 << 20

// A request is one HTTP request, together with what ServeHTTP has found out about it.
type request struct {
	ctx     context.Context
	console *Console
	w       http.ResponseWriter
	http    *http.Request

	profile string // that the URL names; "" for none
	path    string // relative to the console's prefix and the profile
	route   route
	query   url.Values
	format  string

	// These are set after sign-in.
	session *session
	client  *admin.Client // has the user's credentials
	brokers admin.Brokers // opens further clients with the user's credentials

	streaming *eventStream // set once the response has become an event stream
}

func newRequest(c *Console, w http.ResponseWriter, h *http.Request) *request {
	query := h.URL.Query()
	profile, path := cutProfile(strings.TrimPrefix(h.URL.Path, "/"))
	return &request{ctx: h.Context(), console: c, w: w, http: h, profile: profile, path: cmp.Or(path, "./"), query: query, format: query.Get("format")}
}

// root returns the relative URL that leads from the request's path back to the console's prefix.
func (r *request) root() string {
	return strings.Repeat("../", strings.Count(profilePath(r.profile)+strings.TrimPrefix(r.path, "./"), "/"))
}

// parse reads the query and the form of a POST request.
func (r *request) parse() error {
	r.http.Body = http.MaxBytesReader(r.w, r.http.Body, maxFormBytes)
	if err := r.http.ParseForm(); err != nil {
		return errorf(http.StatusBadRequest, "invalid request: %w", err)
	}
	return nil
}

// endWith makes r.ctx end together with another context. The caller must call the result.
func (r *request) endWith(other context.Context) (release func()) {
	ctx, cancel := context.WithCancel(r.ctx)
	r.ctx = ctx
	stop := context.AfterFunc(other, cancel)
	return func() { stop(); cancel() }
}

// param returns a field of the posted form or, if there is none, of the query.
func (r *request) param(name string) string { return r.http.Form.Get(name) }

// required returns a parameter that must not be empty.
func (r *request) required(name string) (string, error) {
	if value := r.param(name); value != "" {
		return value, nil
	}
	return "", errorf(http.StatusBadRequest, "the parameter %q is missing", name)
}

// integer returns a parameter that must be a number from low to high.
func (r *request) integer(name string, low, high int64) (int64, error) {
	text, err := r.required(name)
	if err != nil {
		return 0, err
	}
	n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64)
	if err != nil || n < low || n > high {
		return 0, errorf(http.StatusBadRequest, "invalid %s %q: want a number from %d to %d", name, text, low, high)
	}
	return n, nil
}

// partition returns the partition that the parameters topic and partition name.
func (r *request) partition() (topic.Partition, error) {
	name, err := r.required("topic")
	if err != nil {
		return topic.Partition{}, err
	}
	n, err := r.integer("partition", 0, 1<<31-1)
	return topic.Partition{Topic: name, Partition: int32(n)}, err
}

// urlWith returns the relative URL of this page, with parameters replaced by pairs of name and value. An empty value
// removes the parameter. The format is removed unless it is one of the pairs.
func (r *request) urlWith(pairs ...string) string {
	query := maps.Clone(r.query)
	query.Del("format")
	for i := 0; i+1 < len(pairs); i += 2 {
		query.Del(pairs[i])
		if pairs[i+1] != "" {
			query.Set(pairs[i], pairs[i+1])
		}
	}
	return strings.TrimSuffix(r.route.path+"?"+query.Encode(), "?")
}

// urlOf returns the relative URL of a page, with pairs of name and value as its query.
func urlOf(path string, pairs ...any) string {
	separator := "?"
	for i := 0; i+1 < len(pairs); i += 2 {
		path += fmt.Sprint(separator, pairs[i], "=", url.QueryEscape(fmt.Sprint(pairs[i+1])))
		separator = "&"
	}
	return path
}
