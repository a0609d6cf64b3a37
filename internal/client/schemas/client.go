// Package schemas is a client for gregor's schema registry and for any other one with Confluent's API.
//
// A registry is untrusted: responses have a size limit, and no error contains credentials.
package schemas

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
)

// Limits of a response.
const (
	ResponseMax = 4 << 20
	listMax     = 64 << 20
)

// A Transport sends one request. It returns an error only if there is no response.
type Transport func(context.Context, Request) (Response, error)

// A Request is an HTTP request to a registry.
type Request struct {
	Method string
	Target string // the escaped path and the query
	Body   []byte
	Limit  int // of the response's body
}

// A Response is the result of a Request.
type Response struct {
	Status int
	Body   []byte
	Stale  bool // the server could not confirm that it has all changes
}

// ErrNoRegistry means that a cluster has no built-in registry.
var ErrNoRegistry = errors.New("the cluster has no built-in schema registry")

// An UnavailableError is a failure of the registry as a whole, rather than of one request.
type UnavailableError struct{ Err error }

func (e UnavailableError) Error() string { return e.Err.Error() }
func (e UnavailableError) Unwrap() error { return e.Err }

// An Error is a response that is not a success.
type Error struct {
	Status  int    `json:"-"`
	Code    int    `json:"error_code"` // such as 40401, or 0 if the body has none
	Message string `json:"message"`
}

func (e *Error) Error() string {
	if e.Code == 0 || e.Message == "" {
		return fmt.Sprintf("HTTP %d %s", e.Status, http.StatusText(e.Status))
	}
	return fmt.Sprintf("%.4000s (error %d)", e.Message, e.Code)
}

// StatusOf returns the HTTP status of an *Error, and otherwise 0.
func StatusOf(err error) int {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Status
	}
	return 0
}

const invalidSchema = 42201

func codeOf(err error) int {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return 0
}

// Denied reports whether the registry does not know the user, or does not let the user make the request.
func Denied(err error) bool {
	return StatusOf(err) == http.StatusUnauthorized || StatusOf(err) == http.StatusForbidden
}

// Unanswered reports whether an error says nothing about the request itself, because the registry has failed or denies it.
func Unanswered(err error) bool {
	return errors.As(err, new(UnavailableError)) || Denied(err) || StatusOf(err) >= http.StatusInternalServerError
}

// IsNotFound reports whether a subject, version, schema or setting does not exist.
func IsNotFound(err error) bool { return StatusOf(err) == http.StatusNotFound }

// A Client calls one registry. It is safe for concurrent use.
type Client struct {
	send  Transport
	stale atomic.Bool
}

// New returns a Client that uses a transport.
func New(send Transport) *Client { return &Client{send: send} }

// Stale reports whether any response so far came from a server that may lack recent changes.
func (c *Client) Stale() bool { return c.stale.Load() }

// Fresh returns a Client for the same registry whose Stale covers only its own responses.
func (c *Client) Fresh() *Client { return New(c.send) }

// withoutAliases returns a Client for which gregor's registry takes each subject as itself, even if it is an alias.
func (c *Client) withoutAliases() *Client {
	return New(func(ctx context.Context, r Request) (Response, error) {
		if strings.Contains(r.Target, "?") {
			r.Target += "&ignoreAlias=true"
		} else {
			r.Target += "?ignoreAlias=true"
		}
		response, err := c.send(ctx, r)
		if response.Stale {
			c.stale.Store(true)
		}
		return response, err
	})
}

// An endpoint is a path with its query.
type endpoint struct {
	path  string
	query url.Values
}

// at returns the endpoint whose path has these segments.
func at(segments ...any) endpoint {
	var path strings.Builder
	for _, segment := range segments {
		path.WriteString("/" + url.PathEscape(fmt.Sprint(segment)))
	}
	return endpoint{path.String(), url.Values{}}
}

// with adds a parameter, unless it is empty.
func (e endpoint) with(name, value string) endpoint {
	if value != "" {
		e.query.Set(name, value)
	}
	return e
}

// flag adds a parameter if it is true.
func (e endpoint) flag(name string, set bool) endpoint {
	if set {
		e.query.Set(name, "true")
	}
	return e
}

func (e endpoint) String() string { return strings.TrimSuffix(e.path+"?"+e.query.Encode(), "?") }

// call sends body as JSON, unless it is nil, and decodes the response.
func call[T any](ctx context.Context, c *Client, method string, e endpoint, body any) (result T, err error) {
	request := Request{Method: method, Target: e.String(), Limit: ResponseMax}
	if _, isList := any(result).([]string); isList {
		request.Limit = listMax
	}
	if body != nil {
		if request.Body, err = json.Marshal(body); err != nil {
			return result, err
		}
	}
	response, err := c.send(ctx, request)
	if err != nil {
		return result, err
	}
	if response.Stale {
		c.stale.Store(true)
	}
	if response.Status/100 != 2 {
		return result, errorOf(response)
	}
	if response.Status != http.StatusNoContent && json.Unmarshal(response.Body, &result) != nil {
		return result, errNotARegistry
	}
	return result, nil
}

var errNotARegistry = errors.New("the response is not a schema registry's; check the registry URL")

func errorOf(r Response) error {
	e := &Error{Status: r.Status}
	if r.Status == http.StatusUnauthorized { // the body may quote the credentials
		return UnavailableError{fmt.Errorf("%w; check the user and password in the registry URL, or the credentials in its configuration file", e)}
	}
	_ = json.Unmarshal(r.Body, e) // a proxy may send something else
	switch r.Status {
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		return UnavailableError{e}
	}
	return e
}
