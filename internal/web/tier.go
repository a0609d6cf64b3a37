package web

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/tier"
	"github.com/gregor-kafka/gregor/internal/web/explain"
)

// HandleTier registers the route that `gregor explain` uses. status is nil without tiered storage.
//
//	GET /tier?topic=TOPIC   returns a tier.Status, of all topics if none is named
func (s *Server) HandleTier(status func(topicName string) tier.Status) {
	s.Handle("GET /tier", JSON(func(r *http.Request) (any, error) {
		if status == nil {
			return nil, statusErrorf(http.StatusNotFound, "tiered storage is not configured on this broker; start it with --tier")
		}
		return status(r.URL.Query().Get("topic")), nil
	}))
}

// TierStatus returns the state of tiered storage on the broker, for one topic or, if topicName is empty, for all.
func (c *Client) TierStatus(ctx context.Context, topicName string) (*tier.Status, error) {
	var s tier.Status
	if err := c.Get(ctx, "/tier?topic="+url.QueryEscape(topicName), &s); err != nil {
		return nil, err
	}
	return &s, nil
}

// ExplainWithTier is like Explain, but adds the state of tiered storage. If no topic has the name, it may be TOPIC-NUMBER,
// which selects one partition.
func (c *Client) ExplainWithTier(ctx context.Context, name string) (*explain.Report, error) {
	r, err := c.Explain(ctx, name)
	if p, parseErr := topic.ParsePartition(name); parseErr == nil && isNotFound(err) {
		if whole, topicErr := c.Explain(ctx, p.Topic); topicErr == nil {
			whole.Partitions = slices.DeleteFunc(whole.Partitions, func(other explain.Partition) bool { return other.Partition != p.Partition })
			if len(whole.Partitions) > 0 {
				r, err = whole, nil
			}
		}
	}
	if err != nil {
		return nil, err
	}
	status, err := c.TierStatus(ctx, r.Topic)
	switch {
	case err == nil:
		r.AddTier(status)
	case !isNotFound(err):
		return nil, err
	}
	return r, nil
}

func isNotFound(err error) bool {
	s, ok := errors.AsType[*StatusError](err)
	return ok && s.Status == http.StatusNotFound
}
