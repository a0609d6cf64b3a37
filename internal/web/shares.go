package web

import (
	"context"
	"net/url"

	"github.com/gregor-kafka/gregor/internal/share"
)

// ExplainShares returns the records that a share group has in flight on the partitions that the broker leads.
func (c *Client) ExplainShares(ctx context.Context, group string) (*share.Explanation, error) {
	e := new(share.Explanation)
	return e, c.Get(ctx, "/shares?id="+url.QueryEscape(group), e)
}
