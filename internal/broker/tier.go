package broker

import (
	"context"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/tier"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
	"github.com/gregor-kafka/gregor/internal/tier/rebuild"
)

// tiering holds the components of tiered storage. A broker without tiered storage has none.
type tiering struct {
	store   *tier.Store
	gate    *owner.Gate
	storage *remote.Storage // on the store of gate
	manager *tier.Manager
	backup  atomic.Pointer[backup.Writer] // nil until the startup has ended, and if the backup is disabled

	catalog    *catalog.Catalog
	catalogLog *rpc.RemoteLogMetadata
	rebuilds   *rebuild.Agent
}

// makeTier creates the components of tiered storage, if it is configured. It runs before makeReplicas.
func (b *Broker) makeTier(ctx context.Context, c *config.Broker) error {
	t := c.Tier()
	if t == nil {
		return nil
	}
	options, err := storageOptions(t, b.env)
	if err != nil {
		return err
	}
	store := tier.NewStore(b.objects)
	ungated, err := remote.New(store, options)
	if err != nil {
		store.Close()
		return err
	}
	b.tier = &tiering{store: store}
	b.makeCatalog(c)
	b.makeTierGate(c, ungated)
	b.tier.storage, _ = remote.New(b.tier.gate.Store(), options) // the options are valid
	b.makeTierManager(c)
	b.onStop("remote storage", func(context.Context) error {
		b.tier.storage.Close()
		ungated.Close()
		store.Close()
		return nil
	})
	return nil
}
