package broker

import (
	"os"

	"github.com/gregor-kafka/gregor/internal/broker/budget"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/metrics"
	"github.com/gregor-kafka/gregor/internal/web"
)

// seriesLimits implements web.SeriesLimits.
func (b *Broker) seriesLimits() (partitions, groupOffsets int) {
	c := b.settings.Now()
	return c.Int("gregor.metrics.max.partitions"), c.Int("gregor.metrics.max.group.offsets")
}

// collectClusterView adds the metrics of partitions and groups that only one broker of a cluster may report.
func (b *Broker) collectClusterView() {
	leaders := b.links.NewEndOffsets("consumer")
	view := &web.ClusterView{
		NodeID: b.logs.NodeID(), Metadata: b.image, Replicas: b.replicas, Limits: b.seriesLimits,
		Current: b.metadataCurrent,
	}
	b.web.Collect(web.Exporter(view), web.Groups(b.coordinators.Groups, view, leaders, b.logger))
}

// collectMemory adds the metrics of the memory budget.
func (b *Broker) collectMemory() {
	b.web.Collect(web.Memory(b.pools.Heap, b.pools.State, b.memoryUse, b.unpooledMemory))
}

// processMetrics collects the metrics that Linux keeps for the whole process.
func processMetrics() web.Collector { return web.Process(os.DirFS("/proc/self")) }

// collectQuorum adds the metrics of the metadata quorum.
func (b *Broker) collectQuorum() {
	fetches := new(metrics.Traffic) // a standalone node sends none
	if b.member != nil {
		fetches = &b.member.Fetches.Traffic
	}
	b.web.Collect(
		web.MetadataState(b.metadataCurrent), web.Cluster(b.logs.NodeID(), b.quorum, b.metadataCurrent),
		web.Raft(b.quorum, fetches), web.Failovers(b.failovers), web.LastBackup(b.quorum.Image, b.metadataCurrent),
	)
	if b.repairer != nil {
		b.web.Collect(web.SelfRepair(b.repairer))
	}
}

// descriptorUse returns the shares and their current use.
func (b *Broker) descriptorUse() web.DescriptorUse {
	s := &b.pools.Descriptors
	use := web.DescriptorUse{
		Limit: s.Limit, Reserve: s.Reserve, Web: 2 * s.Web,
		Segments: s.Segments, SegmentsUsed: b.pools.Caches.Files.Open(), Connections: s.Connections,
	}
	if server := b.server.Load(); server != nil {
		use.ConnectionsUsed = server.Connections()
	}
	return use
}

// memoryUse returns the use and the limit of each share of the memory. The broker must have started.
func (b *Broker) memoryUse() (pools []web.MemoryPool) {
	add := func(name string, used, limit int64) {
		pools = append(pools, web.MemoryPool{Name: name, Used: used, Limit: limit})
	}
	heap, server := b.pools.Heap(), b.server.Load().Stats()
	add("requests", server.Requests.Bytes, server.Requests.BytesMax)
	add("responses", server.Responses.Bytes, server.Responses.BytesMax)
	consumers, followers := b.api.Sessions.Memory()
	add("consumer_sessions", consumers, budget.SessionsShare.Of(heap))
	add("follower_sessions", followers, budget.SessionsShare.Of(heap))
	add("unauthenticated", server.PendingBytes, budget.UnauthenticatedShare.Of(heap))
	used, limit, _ := record.DecompressionMemory()
	add("decompression", used, limit)
	used, limit = b.api.ConversionBytes()
	add("conversion", used, limit)
	_, used = b.pools.Caches.Indexes.Size()
	add("index_pages", used, budget.IndexPagesShare.Of(heap))
	used, limit = segment.RecentMemory(b.pools.Caches.Files)
	add("recent_bytes", used, limit)
	used, limit = b.cleaner.MapMemory()
	add("offset_maps", used, limit)
	used, limit = b.pools.ReplicaFetches.Memory()
	add("replica_fetch", used+b.replicas.StepMemory(), limit)
	add("coordinator_load", b.pools.CoordinatorLoads.InUse(), b.pools.CoordinatorLoads.Size())
	if s := b.registry.Status(); s.Started {
		add("schemas", s.Used.Stored, s.Limits.Stored)
		add("schema_cache", s.Used.Cache, s.Limits.Cache)
		add("schema_work", s.Used.Work, s.Limits.Work)
		add("schema_messages", s.Used.Messages, s.Limits.Messages)
	}
	if b.tier != nil {
		cache := b.tier.Storage.Stats()
		add("tier_cache", cache.CacheBytes, cache.CacheSize)
		add("tier_downloads", cache.InFlightBytes, cache.CacheSize/2)
		add("tier_uploads", b.pools.TierUploads.InUse(), b.pools.TierUploads.Size())
	}
	return pools
}

// unpooledMemory returns the uses of memory that have no share. The broker must have started.
func (b *Broker) unpooledMemory() web.UnpooledMemory {
	m := web.UnpooledMemory{ScanBuffers: segment.ScanMemory()}
	for _, l := range b.logs.Logs() {
		m.TxnSummaries += l.TxnMemory()
	}
	return m
}
