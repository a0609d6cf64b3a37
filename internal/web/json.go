package web

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
)

// A StatusError is an error with the HTTP status that the client receives. Any other error is sent with status 500.
type StatusError struct {
	Status int
	Err    error
}

func (e *StatusError) Error() string { return e.Err.Error() }
func (e *StatusError) Unwrap() error { return e.Err }

// statusErrorf returns a *StatusError whose message is formatted by fmt.Errorf.
func statusErrorf(status int, format string, args ...any) error {
	return &StatusError{status, fmt.Errorf(format, args...)}
}

// errorResponse is the body of a failed response.
type errorResponse struct {
	Error string `json:"error"`
}

// JSON adapts f to an http.Handler that sends the result of f as JSON. An error is sent as {"error": "..."}.
func JSON(f func(r *http.Request) (any, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		result, err := f(r)
		if err != nil {
			writeError(w, err)
			return
		}
		writeJSON(w, http.StatusOK, result)
	})
}

// ReadJSON decodes the body of r into request. It rejects unknown fields.
func ReadJSON(r *http.Request, request any) error {
	d := json.NewDecoder(r.Body)
	d.DisallowUnknownFields()
	if err := d.Decode(request); err != nil {
		return statusErrorf(http.StatusBadRequest, "invalid request body: %w", err)
	}
	return nil
}

func writeError(w http.ResponseWriter, err error) {
	status := http.StatusInternalServerError
	if s, ok := errors.AsType[*StatusError](err); ok {
		status = s.Status
	}
	writeJSON(w, status, errorResponse{err.Error()})
}

func writeJSON(w http.ResponseWriter, status int, result any) {
	b, err := json.MarshalIndent(result, "", "  ")
	if err != nil {
		status, b = http.StatusInternalServerError, []byte(`{"error": "cannot encode the response as JSON"}`)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	w.Write(append(b, '\n')) // fails only if the client has disconnected
}
