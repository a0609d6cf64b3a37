package restore

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	fillers "github.com/gregor-kafka/gregor/internal/tier/filler"
)

// A filler is a segment without records that takes the place of offsets that are lost from the bucket. It lets consumers
// pass them as they pass compacted offsets, and it ends the transactions whose markers were lost with them.
type filler struct {
	remote.Segment
	epochs  history // from the log start
	markers []fillers.Marker
}

// newFiller returns the filler for a gap after the segment before. Its ID depends only on its place, so a repeated
// restore replaces its objects.
func newFiller(before *upload, gap link, h history, markers []fillers.Marker) filler {
	id := sha256.Sum256(fmt.Appendf(nil, "%v %d %d", before.ID, gap.first, gap.last))
	return filler{remote.Segment{
		Partition: before.Partition, ID: uuid.UUID(id[:]), Start: gap.first, End: gap.last, Epochs: h.within(gap.first, gap.last),
		MaxTimestamp: before.MaxTimestamp, EventTimestamp: before.EventTimestamp, BrokerID: before.BrokerID,
	}, h.within(0, gap.last), markers}
}

// upload stores the markers, followed by an empty batch at the last offset, and completes f.Segment.
func (f *filler) upload(ctx context.Context, to *remote.Storage) error {
	return fillers.Upload(ctx, to, &f.Segment, f.epochs, f.markers)
}
