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
)

// tiering holds the components of tiered storage. A broker without tiered storage has none.
type tiering struct {
	store   *tier.Store
	storage *remote.Storage
	manager *tier.Manager
	backup  atomic.Pointer[backup.Writer] // nil until the startup has ended, and if the backup is disabled

	catalog    *catalog.Catalog
	catalogLog *rpc.RemoteLogMetadata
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
	storage, err := remote.New(store, options)
	if err != nil {
		store.Close()
		return err
	}
	b.tier = &tiering{store: store, storage: storage}
	b.makeCatalog(c)
	b.makeTierManager(c)
	b.onStop("remote storage", func(context.Context) error {
		storage.Close()
		store.Close()
		return nil
	})
	return nil
}
