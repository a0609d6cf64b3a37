package api

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/extension"
)

// serveTierRebuild answers extension.TierRebuildTag.
func (s *Server) serveTierRebuild(ctx context.Context, _ *Request, order extension.RebuildOrder) (none extension.RebuildReport, _ error) {
	if s.RebuildTier == nil {
		return none, errNotServed
	}
	return s.RebuildTier(ctx, order), nil
}
