package web

import (
	"context"
	"errors"
	"net/http"

	"github.com/gregor-kafka/gregor/internal/storage/commitlog"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// A DecideRequest commits or aborts an undecided transaction, that is, one whose marker was lost.
type DecideRequest struct {
	Partition   string `json:"partition"` // TOPIC-NUMBER
	ProducerID  int64  `json:"producerId"`
	FirstOffset int64  `json:"firstOffset"`
	Commit      bool   `json:"commit"`
}

// HandleTransactions registers the route that `gregor topics decide` uses:
//
//	POST /decide   takes a DecideRequest, and returns it once the decision is on disk
func (s *Server) HandleTransactions(place func(topic.Partition) (l *commitlog.Log, dir string)) {
	s.Handle("POST /decide", JSON(func(r *http.Request) (any, error) {
		var q DecideRequest
		if err := ReadJSON(r, &q); err != nil {
			return nil, err
		}
		p, err := parsePartition(q.Partition)
		if err != nil {
			return nil, err
		}
		l, _ := place(p)
		if l == nil {
			return nil, statusErrorf(http.StatusNotFound, "%v: no such log on this broker", p)
		}
		err = l.DecideTxn(q.ProducerID, q.FirstOffset, q.Commit)
		if errors.Is(err, commitlog.ErrNotUndecided) {
			return nil, &StatusError{http.StatusConflict, err}
		}
		return q, err
	}))
}

// Decide commits or aborts an undecided transaction.
func (c *Client) Decide(ctx context.Context, q DecideRequest) error {
	return about(q.Partition, c.Post(ctx, "/decide", q, nil))
}
