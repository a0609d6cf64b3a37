package operator

import (
	"context"
	"path"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/client/admin"
	"github.com/gregor-kafka/gregor/vfs"
)

const (
	remoteMetadata         = "__remote_log_metadata"
	remoteMetadataSnapshot = "gregor-remote-log-metadata"
)

// harmRemoteMetadata sends one request that would destroy the remote metadata, and restarts brokers so that they replay it.
func (r *run) harmRemoteMetadata(more ...func()) {
	pick(r.rng, append(more,
		func() { r.deleteTopic(remoteMetadata) },
		func() { r.deleteRecordsOf(remoteMetadata) },
		func() { r.setConfig("shorten the retention", topicConfigs(remoteMetadata), "retention.bytes=0") },
	))()
	r.wait(3 * uploadLag)
	nodes := some(r.rng, r.brokers, len(r.brokers))
	r.takeDown(nodes...)
	r.removeCatalogSnapshots(nodes)
	r.startInAnyOrder(nodes...)
	r.endure()
}

// removeCatalogSnapshots deletes, on most of the nodes, the file that the manual calls safe to delete.
func (r *run) removeCatalogSnapshots(nodes []*node) {
	for _, n := range nodes {
		if !oneIn(r.rng, 4) {
			r.record("delete "+remoteMetadataSnapshot, "at", n)
			must(vfs.RemoveAll(n.disk(), path.Join(logDir, remoteMetadataSnapshot)))
		}
	}
}

// alterInternalTopic uses no override, so the cluster must need no remedy.
func (r *run) alterInternalTopic() {
	r.harmRemoteMetadata(
		func() { r.setConfig("shorten the default retention", clusterDefaults, "log.retention.bytes=0") },
		func() {
			_, err := r.request(&kmsg.CreatePartitionsRequest{TimeoutMillis: 1000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: remoteMetadata, Count: 7}}})
			r.record("add partitions to an internal topic", "err", err)
		},
	)
}

// loseRemoteMetadata destroys all replicas of the remote metadata or a part of each, with requests or on the disks.
func (r *run) loseRemoteMetadata() {
	r.allowed.rebuild = true
	if oneIn(r.rng, 2) {
		r.setConfig("lift the protection", clusterDefaults, "gregor.internal.topics.unprotected="+remoteMetadata)
		r.harmRemoteMetadata()
		r.await("restarting", 2*patience, func() error { return ready(r.nodes...) })
		r.setConfig("restore the retention", topicConfigs(remoteMetadata), "retention.bytes=-1")
		r.setConfig("restore the protection", clusterDefaults, "gregor.internal.topics.unprotected=")
		return
	}
	r.takeDown(r.brokers...)
	position, flip := r.rng.IntN(2000), oneIn(r.rng, 2)
	r.record("damage all replicas of "+remoteMetadata, "position", position, "flip", flip)
	for _, n := range r.brokers {
		for _, file := range files(n.disk(), logDir) {
			b := readFile(n.disk(), file)
			if !strings.Contains(file, remoteMetadata) || path.Ext(file) != ".log" || len(b) <= position {
				continue
			}
			b[position] ^= 1
			if !flip {
				b = b[:position]
			}
			must(vfs.WriteFileAtomic(n.disk(), file, b))
		}
	}
	r.removeCatalogSnapshots(r.brokers)
	r.startInAnyOrder(r.brokers...)
	r.endure()
}

// rebuild runs `gregor tier rebuild`.
func (r *run) rebuild(ctx context.Context, c *admin.Client) error {
	result, err := c.RebuildTier(ctx, admin.TierRebuildOptions{})
	r.logger.Info("REBUILD", "result", result)
	return err
}
