package broker

import (
	"context"
	"fmt"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

// openStore returns the object store that the configuration names, or the one in the Env.
func (b *Broker) openStore(_ context.Context, t *config.Tier) (objectstore.Store, error) {
	switch {
	case b.env.TierStore != nil:
		return b.env.TierStore, nil
	case t.S3 != nil:
		return nil, fmt.Errorf("%s: S3 is not supported", t.Key)
	}
	return objectstore.NewFolder(b.env.tierFileSystem(), t.Folder), nil
}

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
	if heap := env.Memory(); o.CacheSize == 0 && heap > 0 {
		o.CacheSize = min(max(heap/8, derivedLimitMin), remote.DefaultCacheSize)
	}
	for _, pair := range t.KeyPairs {
		var err error
		if o.Keys[pair.ID], err = readKeyPair(pair, env.ReadFile); err != nil {
			return o, fmt.Errorf("rsm.config.encryption.key.pairs.%s: %w", pair.ID, err)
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
