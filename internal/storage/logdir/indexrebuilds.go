package logdir

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/segment"
)

// indexRebuildBackoff follows a failed rebuild, because the next lookup requests it again.
const indexRebuildBackoff = time.Minute

// rebuildIndexes rebuilds, one segment at a time, the indexes in which lookups have skipped bad entries.
func (m *Manager) rebuildIndexes(ctx context.Context, q *segment.RebuildQueue) {
	for ctx.Err() == nil {
		err := q.RebuildNext(ctx)
		if err == nil || ctx.Err() != nil {
			continue
		}
		m.logger.Warn("cannot rebuild a corrupt index, so lookups in its segment are slower; check the disk",
			"err", err)
		select {
		case <-ctx.Done():
		case <-time.After(indexRebuildBackoff):
		}
	}
}
