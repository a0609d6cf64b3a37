package console

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/gregor-kafka/gregor/internal/client/admin"
)

// A statusError is an error with the HTTP status of its response.
type statusError struct {
	error
	status int
}

func (e *statusError) Unwrap() error { return e.error }

func errorf(status int, format string, args ...any) error {
	return &statusError{fmt.Errorf(format, args...), status}
}

// A redirect is returned as an error to send the browser to a relative URL.
type redirect string

func (r redirect) Error() string { return "see " + string(r) }

// statusOf returns the HTTP status for an error. An error of unknown kind comes from the cluster.
func statusOf(err error) int {
	if s, ok := errors.AsType[*statusError](err); ok {
		return s.status
	}
	switch {
	case admin.Denied(err):
		return http.StatusForbidden
	case admin.NotFound(err):
		return http.StatusNotFound
	case errors.Is(err, context.DeadlineExceeded):
		return http.StatusGatewayTimeout
	}
	return http.StatusBadGateway
}

// A failure is the data of an error page.
type failure struct {
	Error  string `json:"error"`
	Advice string `json:"advice,omitempty"`
}

// fail responds with an error.
func (r *request) fail(err error) {
	if r.streaming != nil {
		r.streaming.fail(err)
		return
	}
	if to, ok := errors.AsType[redirect](err); ok {
		r.w.Header().Set("Location", string(to)) // http.Redirect would make it absolute, without a proxy's prefix
		r.w.WriteHeader(http.StatusSeeOther)
		return
	}
	status := statusOf(err)
	r.respond(&page{template: "error", status: status, Title: errorTitle(status), Data: failure{admin.ErrorText(err), admin.Advice(err)}})
}

func errorTitle(status int) string {
	switch status {
	case http.StatusBadRequest:
		return "Invalid request"
	case http.StatusUnauthorized:
		return "Not signed in"
	case http.StatusForbidden:
		return "Not allowed"
	case http.StatusNotFound:
		return "Not found"
	case http.StatusTooManyRequests:
		return "Too many requests"
	case http.StatusBadGateway:
		return "The request to the cluster failed"
	case http.StatusGatewayTimeout:
		return "The cluster did not respond in time"
	}
	return http.StatusText(status)
}
