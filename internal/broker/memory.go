package broker

import (
	"context"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/budget"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/support/periodic"
)

// hostInterval is how often the node checks what an operator can change on its machine without telling it.
const hostInterval = 5 * time.Second

// watchHost follows the memory limit, and the list of directories that were set aside, which an operator may take away.
func (b *Broker) watchHost(_ context.Context, c *config.Broker) error {
	b.logs.ScanSetAside() // the metadata log may have set something aside during startup
	b.started.Background("host watch", func(ctx context.Context) {
		for ctx.Err() == nil {
			b.pools.Refresh()
			if c.IsBroker() && !b.mode.Clustered() {
				b.announceHeapAlone(ctx)
			}
			b.logs.ForgetMissingSetAside()
			periodic.Wait(ctx, hostInterval)
		}
	})
	return nil
}

// announceHeapAlone tells the controller of a standalone node a new heap limit. Such a node sends no other heartbeats.
func (b *Broker) announceHeapAlone(ctx context.Context) {
	self := b.quorum.Image().Broker(b.NodeID())
	heap := controller.UnannouncedHeap(self, b.pools.Heap())
	if heap == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, hostInterval)
	defer cancel()
	// After a failure the registration still differs, so the next check tries again.
	_, _ = b.controller.Heartbeat(ctx, controller.Heartbeat{Broker: self.ID, BrokerEpoch: self.Epoch, HeapLimit: heap})
}

// followMemory implements api.Deps.FollowMemory.
func (b *Broker) followMemory(set func(oneRequest, conversion int64)) {
	b.pools.Follow(func() { set(b.pools.Limits(b.settings.Now()).OneRequest, budget.ConversionShare.Of(b.pools.Heap())) })
}

// configureReadsAndCleaner applies the settings that depend on both the dynamic configs and the heap limit.
func (b *Broker) configureReadsAndCleaner() {
	b.configuring.Lock()
	defer b.configuring.Unlock()
	b.tier.ConfigureReads()
	b.cleaner.Reconfigure(b.pools.CleanerConfig(b.settings.Now()))
}
