package web

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/problem"
)

// A State is a stage in the lifecycle of a broker. The values are those of Kafka's BrokerState gauge.
type State int32

// gregor uses only these of Kafka's states.
const (
	Starting     State = 1
	Recovery     State = 2 // logs are being loaded
	Running      State = 3
	ShuttingDown State = 7
)

func (s State) String() string {
	switch s {
	case Starting:
		return "starting"
	case Recovery:
		return "recovery"
	case Running:
		return "running"
	case ShuttingDown:
		return "shutting down"
	}
	return "not running"
}

// Health is the state of a broker and its current problems.
type Health struct {
	State    State
	Problems []problem.Problem
	Excused  bool // the check passes although the broker may not be running yet
}

// Add appends problems.
func (h *Health) Add(list ...problem.Problem) { h.Problems = append(h.Problems, list...) }

// Reasons says why the broker is not ready.
func (h Health) Reasons() []string { return problem.Lines(h.Problems, problem.Error) }

// Ready reports whether the broker is running or excused, and has no problem of severity Error.
func (h Health) Ready() bool { return (h.State == Running || h.Excused) && len(h.Reasons()) == 0 }

// Tolerated returns h with its errors lowered to warnings: those with the given codes, or all.
func (h Health) Tolerated(codes ...problem.Code) Health {
	h.Problems = slices.Clone(h.Problems)
	for i, p := range h.Problems {
		if p.Severity == problem.Error && (codes == nil || slices.Contains(codes, p.Code)) {
			h.Problems[i].Severity = problem.Warning
		}
	}
	return h
}

// A HealthResponse is the body of /health.
type HealthResponse struct {
	Ready    bool     `json:"ready"`
	State    string   `json:"state"`
	Reasons  []string `json:"reasons,omitempty"`
	Warnings []string `json:"warnings,omitempty"`

	Problems []problem.Problem `json:"problems,omitempty"` // those of Reasons and Warnings, in a structured form
}

// The paths of the health checks.
const (
	LivePath     = "/health/live"
	ReadyPath    = "/health"
	InSyncPath   = "/health/in-sync"
	RejoinedPath = "/health/rejoined"
)

// handleHealth registers /health, which returns 503 while the broker is not ready, and /health/live, which always
// returns 200. Liveness ignores readiness because restarting a broker in the middle of a long recovery only prolongs
// the recovery.
func (s *Server) handleHealth(health func() Health) {
	s.mux.Handle("GET "+ReadyPath, readiness(health))
	s.mux.Handle("GET "+LivePath, JSON(func(r *http.Request) (any, error) { return health().responseTo(r), nil }))
}

// HandleInSync registers /health/in-sync, a readiness check that also requires the broker's replicas to be in sync.
func (s *Server) HandleInSync(health func() Health) {
	s.mux.Handle("GET "+InSyncPath, readiness(health))
}

// HandleRejoined registers /health/rejoined, which succeeds while a node runs that has caught up once since its startup.
func (s *Server) HandleRejoined(health func() Health) {
	s.mux.Handle("GET "+RejoinedPath, readiness(health))
}

func readiness(health func() Health) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h, status := health(), http.StatusOK
		if !h.Ready() {
			status = http.StatusServiceUnavailable
		}
		writeJSON(w, status, h.responseTo(r))
	})
}

// responseTo returns the body of a health check for the sender of r.
func (h Health) responseTo(r *http.Request) HealthResponse {
	if isLimited(r) {
		h = h.withoutNames()
	}
	return h.response()
}

// withoutNames returns h with one problem for each code and severity. It copies no text, because any can name a topic or a user.
func (h Health) withoutNames() Health {
	const remedy = "for the details, run gregor cluster health, or send gregor.http.token"
	var list []problem.Problem
	for _, p := range h.Problems {
		same := func(o problem.Problem) bool { return o.Code == p.Code && o.Severity == p.Severity }
		if !slices.ContainsFunc(list, same) {
			list = append(list, problem.Problem{Code: p.Code, Kind: p.Kind, Severity: p.Severity, Cause: string(p.Code), Remedy: remedy})
		}
	}
	h.Problems = list
	return h
}

func (h Health) response() HealthResponse {
	return HealthResponse{h.Ready(), h.State.String(), h.Reasons(), problem.Lines(h.Problems, problem.Warning, problem.Notice), h.Problems}
}

// Health requests one of the health checks. A node that is not ready is not an error.
func (c *Client) Health(ctx context.Context, path string) (h HealthResponse, _ error) {
	status, text, err := c.exchange(ctx, http.MethodGet, path, nil)
	switch {
	case err != nil:
		return h, err
	case status != http.StatusOK && status != http.StatusServiceUnavailable:
		return h, &StatusError{status, errorOf(status, text)}
	case json.Unmarshal(text, &h) != nil || h.State == "":
		return h, &StatusError{status, fmt.Errorf("the response to %s is not a gregor node's health check", path)}
	}
	return h, nil
}
