package broker

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/objectstore"
	storeconnect "github.com/gregor-kafka/gregor/internal/objectstore/connect"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

// OpenTier opens a tier for a command that works without a broker. Unlike a broker's startup, it does not probe the
// store, so it writes nothing. The caller must call closeTier.
func OpenTier(ctx context.Context, t *config.Tier, env Env) (_ *remote.Storage, closeTier func(), _ error) {
	env = env.complete()
	options, err := storageOptions(t, env)
	if err != nil {
		return nil, nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, nil, err
	}
	store, err := storeconnect.Open(t, storeconnect.Env{FS: env.tierFileSystem(), Dial: env.Network.Dial, ReadFile: env.ReadFile})
	if err != nil {
		return nil, nil, err
	}
	storage, err := remote.New(store, options)
	if err != nil {
		objectstore.Close(store)
		return nil, nil, err
	}
	return storage, func() {
		storage.Close()
		objectstore.Close(store)
	}, nil
}
