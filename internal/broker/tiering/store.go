package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/broker/budget"
	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/broker/lastknown"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	storeconnect "github.com/gregor-kafka/gregor/internal/storage/objectstore/connect"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/vfs"
)

// Connect opens the object store, if there is one, and tests its settings before anything is written to the log
// directories. A store that is merely unavailable does not prevent the startup, and neither does one that has worked
// before. If the settings are wrong but optional, it returns a configuration without tiered storage.
func Connect(
	ctx context.Context, c *config.Broker, env hostenv.Env, known *lastknown.File, logger *slog.Logger, started *component.Stack,
) (*Tier, *config.Broker, error) {
	t := c.Tier()
	if t == nil || !c.IsBroker() {
		return nil, c, nil
	}
	// While the original is stopped, nothing in its tier shows that this cluster is only a copy.
	if name := c.String("gregor.copy.name"); !strings.HasSuffix(strings.TrimRight(t.URL, "/"), name) {
		return nil, nil, fmt.Errorf("gregor.copy.name=%s: the tier %s may be that of the original, whose records this copy could delete; "+
			"copy the tier to a folder, bucket or prefix whose name ends with %[1]q, and configure that", name, t.URL)
	}
	ts := &Tier{url: t.URL, known: known}
	err := ts.open(ctx, c, env, logger, started)
	switch {
	case err == nil:
		return ts, c, nil
	case !t.Optional || ctx.Err() != nil:
		return nil, nil, err
	}
	logger.Warn("tiered storage stays off, because its settings are wrong", "err", err)
	return nil, c.WithoutTier(err), nil
}

func (ts *Tier) open(ctx context.Context, c *config.Broker, env hostenv.Env, logger *slog.Logger, started *component.Stack) error {
	t := c.Tier()
	if _, err := storageOptions(t, env); err != nil || env.TierStore != nil {
		ts.objects = env.TierStore
		return err
	}
	store, err := storeconnect.Open(t, storeconnect.Env{FS: env.TierFileSystem(), Dial: env.Network.Dial, ReadFile: env.ReadFile})
	if err != nil {
		return err
	}
	err = storeconnect.Probe(ctx, store, t, strconv.Itoa(c.Int("node.id")))
	// A store also refuses requests for reasons that arise later, such as an expired token or a full bucket.
	_, refused := errors.AsType[*storeconnect.SettingError](err)
	isWrongSetting := refused && !ts.hasWorked(env.FileSystem(func() {}), c)
	switch {
	case isWrongSetting, ctx.Err() != nil:
		objectstore.Close(store)
		return cmp.Or(ctx.Err(), err)
	case err != nil:
		ts.failedProbe = true
		logger.Warn("the object store is unavailable; records stay on the local disks until it is back", "store", t.URL, "err", err)
	default:
		ts.rememberWorking()
	}
	ts.objects = store
	started.OnStop("object store", func(context.Context) error {
		objectstore.Close(store)
		return nil
	})
	return nil
}

const workingStore = "object store that has worked"

func (ts *Tier) rememberWorking() { ts.known.Remember(workingStore, ts.url) }

// hasWorked reports whether this node's directories have been used with the store. If they do not say with which store,
// it is enough that they have had one.
func (ts *Tier) hasWorked(fsys vfs.FS, c *config.Broker) bool {
	if last := ts.known.Answer(workingStore); last != "" {
		return last == ts.url
	}
	_, err := fsys.Stat(usedTierPath(c))
	return err == nil
}

// storageOptions returns the format of the objects and the sizes of the cache. It reads the encryption keys.
func storageOptions(t *config.Tier, env hostenv.Env) (remote.Options, error) {
	o := remote.Options{
		Prefix: t.Prefix, ChunkSize: budget.TierChunkSize(t.ChunkSize, env.Memory()), Compress: t.Compression, CompressionHeuristic: t.CompressionHeuristic,
		EncryptWith: t.EncryptionKeyID, CustomFields: t.CustomMetadata, Keys: map[string]remote.KeyPair{},
		CacheSize: t.CacheSize, ReadAhead: t.PrefetchSize,
	}
	if t.LocalLayout {
		o.Layout = remote.Local
	}
	if o.CacheSize == 0 {
		o.CacheSize = budget.TierCacheShare.Of(env.Memory())
	}
	o.UploadCacheSize = min(budget.TierUploadsShare.Of(env.Memory())/4, remote.DefaultUploadCacheSize)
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

// Open opens a tier for a command that works without a broker. Unlike a broker's startup, it does not probe the
// store, so it writes nothing. The caller must call closeTier.
func Open(ctx context.Context, t *config.Tier, env hostenv.Env) (_ *remote.Storage, closeTier func(), _ error) {
	env = env.Complete()
	options, err := storageOptions(t, env)
	if err != nil {
		return nil, nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, nil, err
	}
	store, err := storeconnect.Open(t, storeconnect.Env{FS: env.TierFileSystem(), Dial: env.Network.Dial, ReadFile: env.ReadFile, Patient: true})
	if err != nil {
		return nil, nil, err
	}
	options.DownloadTimeout = math.MaxInt64 // the store decides how long a command waits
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
