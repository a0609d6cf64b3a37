package api

import (
	"context"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/extension/audit"
)

// serveTierRebuild answers extension.TierRebuildTag.
func (s *Server) serveTierRebuild(ctx context.Context, r *Request, order extension.RebuildOrder) (none extension.RebuildReport, _ error) {
	if s.RebuildTier == nil {
		return none, errNotServed
	}
	report := s.RebuildTier(ctx, order)
	if !order.DryRun && order.Step != extension.RebuildInspect {
		s.auditPolled(ctx, r, audit.Change{Action: "tier rebuild requested", Item: fmt.Sprintf("broker %d, %s", s.NodeID, order.Step)})
	}
	return report, nil
}
