package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/objectstore"
	storeconnect "github.com/gregor-kafka/gregor/internal/objectstore/connect"
	"github.com/gregor-kafka/gregor/internal/ownership"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

// connectTier opens the object store, if there is one, and tests its settings before anything is written to the log
// directories. A store that is merely unavailable does not prevent the startup. If the settings are wrong but
// optional, it returns a configuration without tiered storage.
func (b *Broker) connectTier(ctx context.Context, c *config.Broker) (*config.Broker, error) {
	t := c.Tier()
	if t == nil || !c.IsBroker() {
		return c, nil
	}
	store, err := b.probedStore(ctx, t, c.Int("node.id"))
	switch {
	case err == nil:
		b.objects, b.tierURL = store, t.URL
		return c, nil
	case !t.Optional || ctx.Err() != nil:
		return nil, err
	}
	b.logger.Warn("tiered storage stays off, because its settings are wrong", "err", err)
	return c.WithoutTier(err), nil
}

func (b *Broker) probedStore(ctx context.Context, t *config.Tier, node int) (objectstore.Store, error) {
	if _, err := storageOptions(t, b.env); err != nil || b.env.TierStore != nil {
		return b.env.TierStore, err
	}
	store, err := storeconnect.Open(t, storeconnect.Env{FS: b.env.tierFileSystem(), Dial: b.env.Network.Dial, ReadFile: b.env.ReadFile})
	if err != nil {
		return nil, err
	}
	err = storeconnect.Probe(ctx, store, t, strconv.Itoa(node))
	if _, wrong := errors.AsType[*storeconnect.SettingError](err); wrong || ctx.Err() != nil {
		objectstore.Close(store)
		return nil, cmp.Or(ctx.Err(), err)
	} else if err != nil {
		b.logger.Warn("the object store is unavailable; records stay on the local disks until it is back", "store", t.URL, "err", err)
	}
	b.onStop("object store", func(context.Context) error {
		objectstore.Close(store)
		return nil
	})
	return store, nil
}

// rejectUnusableTier rejects a broker whose wrong settings have turned tiered storage off, if any topic needs it.
func rejectUnusableTier(c *config.Broker, image *metadata.Image) error {
	if c.TierError() == nil || permissions(c).LocalOnly {
		return nil
	}
	for t := range image.Topics() {
		if ownership.IsTiered(image, t.Name) {
			return fmt.Errorf("topic %s needs tiered storage: %w", t.Name, c.TierError())
		}
	}
	return nil
}

// TierURL returns the store of tiered storage as a URL without secrets, or "" if the node uses none.
func (b *Broker) TierURL() string { return b.tierURL }

// storageOptions returns the format of the objects and the sizes of the cache. It reads the encryption keys.
func storageOptions(t *config.Tier, env Env) (remote.Options, error) {
	o := remote.Options{
		Prefix: t.Prefix, ChunkSize: t.ChunkSize, Compress: t.Compression, CompressionHeuristic: t.CompressionHeuristic,
		EncryptWith: t.EncryptionKeyID, CustomFields: t.CustomMetadata, Keys: map[string]remote.KeyPair{},
		CacheSize: t.CacheSize, ReadAhead: t.PrefetchSize,
	}
	if t.LocalLayout {
		o.Layout = remote.Local
	}
	if o.CacheSize == 0 {
		o.CacheSize = tierCacheShare.of(env.Memory())
	}
	o.UploadCacheSize = min(tierUploadsShare.of(env.Memory())/4, remote.DefaultUploadCacheSize)
	for _, pair := range t.KeyPairs {
		var err error
		if o.Keys[pair.ID], err = readKeyPair(pair, env.ReadFile); err != nil {
			return o, fmt.Errorf("%s: %w", pair.Key, err)
		}
	}
	return o, nil
}

func readKeyPair(pair config.KeyPair, readFile func(string) ([]byte, error)) (_ remote.KeyPair, err error) {
	var pems [2][]byte
	for i, path := range []string{pair.PublicKeyFile, pair.PrivateKeyFile} {
		if path == "" {
			continue
		}
		if pems[i], err = readFile(path); err != nil {
			return remote.KeyPair{}, err
		}
	}
	return remote.ParseKeyPair(pems[0], pems[1])
}
