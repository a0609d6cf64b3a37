package replica

import (
	"context"
	"time"
)

// DeleteRecords runs both steps of a deletion, as the API handler does.
func (p *Partition) DeleteRecords(ctx context.Context, offset int64, deadline time.Time) (lowWatermark int64, err error) {
	if offset, err = p.BeginDeleteRecords(offset); err != nil {
		return -1, err
	}
	return p.AwaitDeleted(ctx, offset, deadline)
}
