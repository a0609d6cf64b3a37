package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/tier/discarded"
)

// listTimeout limits a job that lists the objects of a partition.
const listTimeout = 5 * time.Minute

// unrecorded returns the complete uploads in the bucket that the catalog does not know, or knows only as started. It
// returns at most limit that start below an offset and are wanted, beginning with the highest start offset. It leaves
// out the uploads of discarded histories.
func (m *Manager) unrecorded(ctx context.Context, view *catalog.View, limit int, below int64, wanted func(*remote.Segment) bool) ([]remote.Segment, error) {
	recorded := map[uuid.UUID]bool{}
	for seg := range view.All() {
		recorded[seg.ID] = seg.State != remote.CopyStarted
	}
	return m.uploadsExcept(ctx, view.Partition(), recorded, limit, below, wanted)
}

// uploadsExcept is unrecorded for a given set of recorded segments.
func (m *Manager) uploadsExcept(ctx context.Context, id remote.Partition, recorded map[uuid.UUID]bool, limit int, below int64,
	wanted func(*remote.Segment) bool) (found []remote.Segment, _ error) {
	var listed []remote.Listed
	err := m.o.Storage.ListPartition(ctx, id, func(l remote.Listed) error {
		if l.Complete && !recorded[l.Segment.ID] && l.Segment.Start < below {
			listed = append(listed, l)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list the remote segments: %w", err)
	}
	if len(listed) == 0 {
		return nil, nil
	}
	foreign, err := discarded.Read(ctx, m.o.Storage, id.TopicID)
	if err != nil {
		return nil, err
	}
	listed = slices.DeleteFunc(listed, func(l remote.Listed) bool { return foreign.Has(l.Segment.ID) })
	for _, l := range slices.Backward(listed) {
		seg, _, err := m.o.Storage.Describe(ctx, l)
		if err != nil && !isCorrupt(err) {
			return nil, err
		}
		if err == nil && wanted(&seg) {
			found = append(found, seg)
		}
		if len(found) == limit {
			break
		}
	}
	return found, nil
}

func isCorrupt(err error) bool {
	_, corrupt := errors.AsType[*remote.CorruptError](err)
	return corrupt
}
