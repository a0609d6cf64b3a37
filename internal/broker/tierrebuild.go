package broker

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/tier/rebuild"
)

// keepCatalog starts to limit the size of the remote log metadata, and prepares for gregor tier rebuild.
func (b *Broker) keepCatalog() {
	t := b.tier
	keeper := catalog.NewKeeper(t.catalog, t.catalogLog)
	b.background("checkpoints of remote log metadata", func(ctx context.Context) { keeper.Run(ctx, t.manager.Settings().Interval) })
	t.rebuilds = rebuild.New(rebuild.Options{
		Cluster: tierCluster{b}, Manager: t.manager, Catalog: t.catalog, Keeper: keeper, Storage: t.storage, Gate: t.gate,
		Now: b.env.Now, Logger: b.logger,
	})
	b.onStop("rebuilds of remote log metadata", func(context.Context) error {
		t.rebuilds.Close()
		return nil
	})
}

func (b *Broker) rebuildTier(ctx context.Context, order extension.RebuildOrder) extension.RebuildReport {
	if b.tier == nil {
		return extension.RebuildReport{Finished: true, Error: "tiered storage is not configured; start the broker with --tier"}
	}
	return b.tier.rebuilds.Serve(ctx, order)
}
