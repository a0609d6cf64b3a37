package web

import (
	"context"
	"errors"
	"net/http"

	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/web/explain"
)

// explainPath is followed by the name of a topic.
const explainPath = "/explain/"

// A CleanRequest requests the immediate compaction of a partition.
type CleanRequest struct {
	Partition string `json:"partition"` // TOPIC-NUMBER
	Roll      bool   `json:"roll"`      // roll first, so that the active segment is compacted too
}

// HandleCompaction registers the routes that `gregor explain` and `gregor topics clean` use:
//
//	GET  /explain/TOPIC   returns an explain.Report
//	POST /clean           takes a CleanRequest; returns an explain.Outcome when compaction has finished
//
// confirm is called before a compaction that a user has asked for, which does not wait for a grace period.
func (s *Server) HandleCompaction(m *cleaner.Manager, confirm func(topic string)) {
	s.Handle("GET "+explainPath+"{topic}", JSON(func(r *http.Request) (any, error) {
		state, err := m.Explain(r.PathValue("topic"))
		report := explain.Of(state)
		if report != nil && isLimited(r) { // the cleaner's work is on any topic
			report.Cleaner.Running = nil
			report.Cleaner.Next = nil
		}
		return report, statusOf(err)
	}))
	s.Handle("POST "+cleanPath, JSON(func(r *http.Request) (any, error) {
		var q CleanRequest
		if err := ReadJSON(r, &q); err != nil {
			return nil, err
		}
		p, err := parsePartition(q.Partition)
		if err != nil {
			return nil, err
		}
		if err := authorizeChange(r, p.Topic); err != nil {
			return nil, err
		}
		confirm(p.Topic)
		out, err := m.CleanNow(r.Context(), p, q.Roll)
		return explain.OutcomeOf(out), statusOf(err)
	}))
}

// parsePartition parses a partition name from a request. An invalid name is a 400 error.
func parsePartition(name string) (topic.Partition, error) {
	p, err := topic.ParsePartition(name)
	if err != nil {
		return p, statusErrorf(http.StatusBadRequest, "%w", err)
	}
	return p, nil
}

func statusOf(err error) error {
	switch {
	case errors.Is(err, cleaner.ErrUnknownPartition):
		return &StatusError{http.StatusNotFound, err}
	case errors.Is(err, cleaner.ErrNotCompacted), errors.Is(err, cleaner.ErrNothingToClean),
		errors.Is(err, cleaner.ErrPaused), errors.Is(err, cleaner.ErrAborted), errors.Is(err, cleaner.ErrSuspended):
		return &StatusError{http.StatusConflict, err}
	case errors.Is(err, cleaner.ErrClosed), errors.Is(err, context.Canceled):
		return &StatusError{http.StatusServiceUnavailable, err}
	}
	return err
}
