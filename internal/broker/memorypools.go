package broker

import (
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/memlimit"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/web"
)

// memoryPools are the budgets that no single component owns.
type memoryPools struct {
	coordinatorLoads, tierUploads memlimit.Budget
	replicaFetches                fetchBuffers

	dedupeConfigured atomic.Int64 // the value of log.cleaner.dedupe.buffer.size that was checked last
}

// divideMemory sizes the shared pools and caches. It must run before any log is opened.
func (b *Broker) divideMemory(c *config.Broker) {
	heap := b.env.Memory()
	b.caches.Indexes = segment.NewIndexCache(indexPagesShare.of(heap))
	b.pools.coordinatorLoads.SetSize(coordinatorLoadShare.of(heap))
	b.pools.tierUploads.SetSize(tierUploadsShare.of(heap))
	if !c.IsSet("replica.fetch.response.max.bytes") {
		b.pools.replicaFetches.limit = replicaFetchShare.of(heap)
	}
	if heap > 0 { // the budget belongs to the process, whose other brokers may have a limit
		record.SetDecompressionMemory(decompressionShare.of(heap))
	}
}

// memoryUse returns the use and the limit of each share of the memory. The broker must have started.
func (b *Broker) memoryUse() (pools []web.MemoryPool) {
	add := func(name string, used, limit int64) {
		pools = append(pools, web.MemoryPool{Name: name, Used: used, Limit: limit})
	}
	heap, server := b.env.Memory(), b.server.Load().Stats()
	add("requests", server.Requests.Bytes, server.Requests.BytesMax)
	add("responses", server.Responses.Bytes, server.Responses.BytesMax)
	consumers, followers := b.api.Sessions.Memory()
	add("consumer_sessions", consumers, sessionsShare.of(heap))
	add("follower_sessions", followers, sessionsShare.of(heap))
	add("unauthenticated", server.PendingBytes, unauthenticatedShare.of(heap))
	used, limit, _ := record.DecompressionMemory()
	add("decompression", used, limit)
	used, limit = b.api.ConversionBytes()
	add("conversion", used, limit)
	_, used = b.caches.Indexes.Size()
	add("index_pages", used, indexPagesShare.of(heap))
	used, limit = b.cleaner.MapMemory()
	add("offset_maps", used, limit)
	add("replica_fetch", b.pools.replicaFetches.used.Load()+b.replicas.StepMemory(), b.pools.replicaFetches.limit)
	add("coordinator_load", b.pools.coordinatorLoads.InUse(), b.pools.coordinatorLoads.Size())
	if b.tier != nil {
		cache := b.tier.storage.Stats()
		add("tier_cache", cache.CacheBytes, cache.CacheSize)
		add("tier_downloads", cache.InFlightBytes, cache.CacheSize/2)
		add("tier_uploads", b.pools.tierUploads.InUse(), b.pools.tierUploads.Size())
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
