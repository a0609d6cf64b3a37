package controller

import (
	"context"
	"slices"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/applied"
)

// StoreApplied changes the nodes' lists of applied users and ACLs, and returns the items that they had before.
func (c *Controller) StoreApplied(ctx context.Context, req extension.AppliedRequest) ([]string, error) {
	var records []metadata.Record
	before, err := c.decide(ctx, false,
		func(img *metadata.Image, _ decisionContext) ([]metadata.Record, []string, error) {
			malformed := slices.ContainsFunc(req.Items, func(item string) bool { return !applied.Valid(item) })
			switch {
			case malformed || len(req.Items) > applied.ItemsMax:
				return nil, nil, reject(InvalidRequest, "Want at most %d hashes of users and ACLs.", applied.ItemsMax)
			case req.Node == nil:
				records = applied.AddToNodes(img, req.Items)
			case *req.Node != applied.NoNode && img.Broker(*req.Node) == nil:
				return nil, nil, reject(InvalidRequest, "Broker %d is not registered.", *req.Node)
			default:
				records = applied.Replace(img, *req.Node, req.Items)
			}
			return records, applied.OfNodes(img), nil
		})
	// A commit confirms the leadership. Without one, a deposed controller could return stale lists.
	if err == nil && len(records) == 0 && c.opts.ConfirmLeadership != nil {
		err = notController(c.opts.ConfirmLeadership(ctx))
	}
	return before, err
}
