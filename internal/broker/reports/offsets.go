package reports

import (
	"context"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
)

// offsetCheckInterval is far less than any partition needs for topic.OffsetStep offsets.
const offsetCheckInterval = 10 * time.Second

// StartOffsets makes a broker report how far the partitions that it leads have come, whenever that is
// topic.OffsetStep beyond what the metadata has. It also runs on a single node, which can lose one of its disks.
func StartOffsets(o Options, started *component.Stack) {
	// A new leader may have skipped offsets, or have just been promoted with those of a mirror's source.
	changed := make(chan struct{}, 1)
	o.Quorum.Subscribe(func(_ *metadata.Image, d *metadata.Delta) {
		if len(d.ChangedTopics) > 0 {
			component.Signal(changed)
		}
	})
	started.Background("offset reports", func(ctx context.Context) {
		o.reportOffsets(ctx) // the metadata of a restored cluster knows no offsets yet

		for periodic.Wait(ctx, time.Second) { // the leader commits its placeholder meanwhile
			o.reportOffsets(ctx)
			select {
			case <-changed:
			case <-time.After(periodic.Delay(offsetCheckInterval)):
			case <-ctx.Done():
			}
		}
	})
}

func (o *Options) reportOffsets(ctx context.Context) {
	self := o.Image().Broker(o.Logs.NodeID())
	canSend := self != nil && (o.Active != nil || o.Quorum.Leads())
	if !canSend {
		return
	}
	for batch := range slices.Chunk(o.Replicas.AdvancedLogs(), bestlog.PartitionsMax) {
		if err := o.sendLogs(ctx, self.Epoch, batch); err != nil {
			o.Logger.Debug("cannot report the offsets of partitions to the controller; retrying", "err", err)
		}
	}
}
