package broker

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/controller"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/peer"
	"github.com/gregor-kafka/gregor/internal/rpc"
	"github.com/gregor-kafka/gregor/internal/tier/catalog"
	"github.com/gregor-kafka/gregor/internal/topic"
	"github.com/gregor-kafka/gregor/internal/web"
)

// makeCatalog creates the remote log metadata of b.tier. It is not ready until runCatalog has been called.
func (b *Broker) makeCatalog(c *config.Broker) {
	timeout := c.Milliseconds("request.timeout.ms")
	peers := rpc.NewPeers(func(id int32) peer.Options {
		return peer.Options{
			Dial: b.dialBroker(c, id), Expect: peer.Identity{ClusterID: b.logs.ClusterID(), NodeID: id}, Verify: b.verifyPeer,
			ClientID: fmt.Sprintf("broker-%d-remote-log-metadata", b.logs.NodeID()), Timeout: timeout,
		}
	})
	b.quorum.Subscribe(func(img *metadata.Image, _ *metadata.Delta) { peers.SetImage(img) })
	b.onStop("connections for remote log metadata", func(context.Context) error {
		peers.Close()
		return nil
	})
	b.tier.catalogLog = &rpc.RemoteLogMetadata{
		NodeID: b.logs.NodeID(), Remote: peers, Metadata: b.quorum.Image, Changed: peers.Changed, Timeout: timeout / 2,
		CreateTopic: func(ctx context.Context) error {
			return b.topicCreator.Create(ctx, topic.RemoteLogMetadata, func() controller.NewTopic {
				return api.NewTopic(b.settings.now(), b.quorum.Image(), topic.RemoteLogMetadata)
			})
		},
	}
	b.tier.catalog = catalog.New(catalog.Options{
		Log: b.tier.catalogLog, Partitions: c.Tier().Metadata.Partitions, NodeID: b.logs.NodeID(), Now: b.env.Now, Logger: b.logger,
		FS: b.fs, Snapshot: filepath.Join(metadataDir(c), catalog.SnapshotFile),
	})
}

// runCatalog starts to replay the remote log metadata in the background, so that local data is served meanwhile.
func (b *Broker) runCatalog(context.Context, *config.Broker) error {
	if b.tier != nil {
		b.tier.catalogLog.Local = b.replicas
		b.web.Collect(web.RemoteLogMetadata(b.tier.catalog))
		b.background("remote log metadata", b.tier.catalog.Run)
		b.keepCatalog()
	}
	return nil
}
