package tiering

import (
	"context"
	"log/slog"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/broker/budget"
	"github.com/gregor-kafka/gregor/internal/broker/component"
	"github.com/gregor-kafka/gregor/internal/broker/coordinators"
	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/broker/lastknown"
	"github.com/gregor-kafka/gregor/internal/broker/lifecycle"
	"github.com/gregor-kafka/gregor/internal/broker/settings"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/hold"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/quorum"
	"github.com/gregor-kafka/gregor/internal/replica"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/storage/logdir"
	"github.com/gregor-kafka/gregor/internal/storage/objectstore"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/tier"
	"github.com/gregor-kafka/gregor/internal/tier/backup"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/tier/owner"
	"github.com/gregor-kafka/gregor/internal/tier/reader"
	"github.com/gregor-kafka/gregor/internal/tier/rebuild"
	"github.com/gregor-kafka/gregor/internal/web"
	"github.com/gregor-kafka/gregor/vfs"
)

// Options are the parts of a broker that tiered storage uses.
type Options struct {
	Env             hostenv.Env
	FS              vfs.FS // of the log directories
	Settings        *settings.Settings
	Logs            *logdir.Manager
	Quorum          *quorum.Quorum
	Image           func() *metadata.Image // the metadata that clients are served with
	Standing        func() lifecycle.Standing
	CatchUp         func(context.Context) error // see owner.Cluster
	Holds           hold.Gate
	Peers           *rpc.Peers
	TopicCreator    *rpc.TopicCreator
	Pools           *budget.Pools
	Web             *web.Server
	SeriesLimits    web.SeriesLimits
	MetadataCurrent web.MetadataCurrent
	Logger          *slog.Logger
	Started         *component.Stack
}

// A Tier holds the components of tiered storage. A broker without tiered storage has a nil Tier, on which all exported
// methods except Make and Apply may be called.
//
// The startup calls Connect, Make, MakeReader, Attach, RunCatalog, RunGate, StartManager and StartBackup, in this order.
type Tier struct {
	url          string
	objects      objectstore.Store
	known        *lastknown.File // nil if readOnly
	failedProbe  bool            // at the startup
	readOnly     bool            // see ConnectReadOnly
	opts         Options
	replicas     *replica.Manager
	coordinators *coordinators.Set
	remoteReader atomic.Pointer[reader.Reader] // nil until MakeReader; metrics can be collected earlier

	store   *tier.Store
	Gate    *owner.Gate
	Storage *remote.Storage // on the store of Gate
	Manager *tier.Manager
	backup  atomic.Pointer[backup.Writer] // nil until the startup has ended, and if the backup is disabled
	schemas backup.SchemaSource

	catalog    *catalog.Catalog
	catalogLog *rpc.RemoteLogMetadata
	rebuilds   *rebuild.Agent
}

// Make creates the components that do not depend on the replicas.
func (ts *Tier) Make(c *config.Broker, o Options) error {
	t := c.Tier()
	ts.opts = o
	options, err := storageOptions(t, ts.opts.Env)
	if err != nil {
		return err
	}
	store := tier.NewStore(ts.objects)
	ungated, err := remote.New(store, options)
	if err != nil {
		store.Close()
		return err
	}
	ts.store = store
	ts.makeCatalog(c)
	ts.makeGate(c, ungated)
	ts.Storage, _ = remote.New(ts.Gate.Store(), options) // the options are valid
	ts.makeManager(c)
	ts.opts.Started.OnStop("remote storage", func(context.Context) error {
		ts.Storage.Close()
		ungated.Close()
		store.Close()
		return nil
	})
	return nil
}

// Attach supplies the parts of the broker that are created after Make.
func (ts *Tier) Attach(replicas *replica.Manager, all *coordinators.Set) {
	if ts != nil {
		ts.replicas, ts.coordinators = replicas, all
	}
}

// URL returns the store as a URL without secrets, or "" without tiered storage.
func (ts *Tier) URL() string {
	if ts == nil {
		return ""
	}
	return ts.url
}
