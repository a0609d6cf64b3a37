package tiering

import (
	"context"
	"errors"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/broker/budget"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/extension"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
	"github.com/gregor-kafka/gregor/internal/support/topic"
	"github.com/gregor-kafka/gregor/internal/support/uuid"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/tier/rebuild"
	"github.com/gregor-kafka/gregor/internal/web"
)

// makeCatalog creates the remote log metadata. It is not ready until RunCatalog has been called.
func (ts *Tier) makeCatalog(c *config.Broker) {
	timeout := c.Milliseconds("request.timeout.ms")
	peers := ts.opts.Peers
	ts.catalogLog = &rpc.RemoteLogMetadata{
		Name: topic.RemoteLogMetadata, NodeID: ts.opts.Logs.NodeID(), Remote: peers, Timeout: timeout / 2,
		Memory:   budget.CoordinatorLoadShare.Of(ts.opts.Pools.Heap()),
		Metadata: ts.opts.Quorum.Image, Changed: peers.Changed,
		CreateTopic: func(ctx context.Context) error {
			return ts.opts.TopicCreator.Create(ctx, topic.RemoteLogMetadata, func() controller.NewTopic {
				return api.NewTopic(ts.opts.Settings.Now(), ts.opts.Quorum.Image(), topic.RemoteLogMetadata)
			})
		},
	}
	ts.catalog = catalog.New(catalog.Options{
		Log: ts.catalogLog, Partitions: c.Tier().Metadata.Partitions, NodeID: ts.opts.Logs.NodeID(), Now: ts.opts.Env.Now, Logger: ts.opts.Logger,
		FS: ts.opts.FS, Snapshot: filepath.Join(c.MetadataLogDir(), catalog.SnapshotFile),
		Memory: ts.opts.Pools.State.Account(statebudget.RemoteSegments),
	})
}

// RunCatalog starts to replay the remote log metadata in the background, so that local data is served meanwhile.
func (ts *Tier) RunCatalog(context.Context, *config.Broker) error {
	if ts != nil {
		ts.catalogLog.Local = ts.replicas
		ts.opts.Web.Collect(web.RemoteLogMetadata(ts.catalog))
		ts.opts.Started.Background("remote log metadata", ts.catalog.Run)
	}
	if ts != nil && !ts.readOnly {
		ts.keepCatalog()
	}
	return nil
}

// keepCatalog starts to limit the size of the remote log metadata, and prepares for gregor tier rebuild.
func (ts *Tier) keepCatalog() {
	keeper := catalog.NewKeeper(ts.catalog, ts.catalogLog)
	ts.opts.Started.Background("checkpoints of remote log metadata", func(ctx context.Context) { keeper.Run(ctx, ts.Manager.Settings().Interval) })
	ts.rebuilds = rebuild.New(rebuild.Options{
		Cluster: tierCluster{ts}, Manager: ts.Manager, Catalog: ts.catalog, Keeper: keeper, Storage: ts.Storage, Gate: ts.Gate,
		Now: ts.opts.Env.Now, Logger: ts.opts.Logger,
	})
	ts.opts.Started.OnStop("rebuilds of remote log metadata", func(context.Context) error {
		ts.rebuilds.Close()
		return nil
	})
}

// Rebuild serves a request of gregor tier rebuild.
func (ts *Tier) Rebuild(ctx context.Context, order extension.RebuildOrder) extension.RebuildReport {
	if ts == nil {
		return extension.RebuildReport{Finished: true, Error: "tiered storage is not configured; start the broker with --tier"}
	}
	return ts.rebuilds.Serve(ctx, order)
}

// DeletedEnd returns the offset after the last remote segment of a partition whose deletion has begun, or 0. ts may be nil.
func (ts *Tier) DeletedEnd(topicName string, id uuid.UUID, partition int32) (int64, error) {
	if ts == nil {
		return 0, errors.New("this broker has no tier")
	}
	view, err := ts.catalog.Partition(remote.Partition{Topic: topicName, TopicID: id, Index: partition})
	if err != nil {
		return 0, err
	}
	last, found := view.LastDeleted()
	if !found {
		return 0, nil
	}
	return last.End + 1, nil
}
