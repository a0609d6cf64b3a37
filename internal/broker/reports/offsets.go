package reports

import (
	"context"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/extension/bestlog"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
)

// offsetCheckInterval is far less than any partition needs for topic.OffsetStep offsets.
const offsetCheckInterval = 10 * time.Second

// StartOffsets makes a broker report how far the partitions that it leads have come, whenever that is
// topic.OffsetStep beyond what the metadata has. It also runs on a single node, which can lose one of its disks.
func StartOffsets(o Options, started *component.Stack) {
	started.Background("offset reports", func(ctx context.Context) {
		for periodic.Wait(ctx, offsetCheckInterval) {
			self := o.Image().Broker(o.Logs.NodeID())
			canSend := self != nil && (o.Active != nil || o.Quorum.Leads())
			if !canSend {
				continue
			}
			for batch := range slices.Chunk(o.Replicas.AdvancedLogs(), bestlog.PartitionsMax) {
				if err := o.sendLogs(ctx, self.Epoch, batch); err != nil {
					o.Logger.Debug("cannot report the offsets of partitions to the controller; retrying", "err", err)
				}
			}
		}
	})
}
