package web

import (
	"context"
	"net/http"
	"net/url"

	"github.com/gregor-kafka/gregor/internal/tier"
)

// HandleTier registers the route that `gregor tier status` and `gregor explain` use. status is nil without tiered storage.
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
