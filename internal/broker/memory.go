package broker

import (
	"cmp"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
	"github.com/gregor-kafka/gregor/internal/wire"
)

const mebibyte = 1 << 20

// A memoryShare is the rule by which one limit follows the heap limit, which is the memory that the process may use.
type memoryShare struct {
	divisor     int64 // of the heap limit
	least       int64 // keeps a very low heap limit from making ordinary work wait
	most        int64 // 0: the share grows with the heap limit
	withoutHeap int64 // applies if there is no heap limit; 0: no limit
}

// This table divides the memory of a broker (docs/limits.md). The fractions add up to 1.
var (
	requestsShare        = memoryShare{8, 16 * mebibyte, 0, wire.DefaultBufferBytes}
	responsesShare       = memoryShare{8, 16 * mebibyte, 0, wire.DefaultResponseBytes}
	sessionsShare        = memoryShare{16, 0, 0, 0} // for consumers, and again for followers
	unauthenticatedShare = memoryShare{32, 16 * mebibyte, wire.DefaultPendingBytes, wire.DefaultPendingBytes}
	decompressionShare   = memoryShare{32, 4 * mebibyte, record.DefaultDecompressionMemory, record.DefaultDecompressionMemory}
	conversionShare      = memoryShare{32, 4 * mebibyte, api.DefaultConversionMemory, api.DefaultConversionMemory}
	indexPagesShare      = memoryShare{16, mebibyte, 16 * mebibyte, 16 * mebibyte}
	offsetMapsShare      = memoryShare{8, 2 * mebibyte, 0, 0} // see offsetMapBytes
	replicaFetchShare    = memoryShare{16, 2 * mebibyte, 0, 0}
	coordinatorLoadShare = memoryShare{32, mebibyte, 0, 0}
	tierCacheShare       = memoryShare{8, 16 * mebibyte, remote.DefaultCacheSize, remote.DefaultCacheSize} // downloads add half
	tierUploadsShare     = memoryShare{16, 4 * mebibyte, 0, 0}
)

// oneRequestShare limits a single request, which is charged to the shares of requests and responses.
var oneRequestShare = memoryShare{4, 16 * mebibyte, 0, api.DefaultRequestMemoryMax}

// of returns the share in bytes. heap is 0 if there is no heap limit.
func (s memoryShare) of(heap int64) int64 {
	if heap == 0 {
		return s.withoutHeap
	}
	bytes := max(heap/s.divisor, s.least)
	return min(bytes, cmp.Or(s.most, bytes))
}

// memoryLimits are the limits for requests and responses.
type memoryLimits struct {
	requests   int64 // queued.max.request.bytes
	responses  int64 // gregor.queued.max.response.bytes
	oneRequest int64 // gregor.request.max.memory.bytes
	sessions   int64 // for the fetch sessions of consumers, and as much for those of followers; 0: no limit
}

// newMemoryLimits returns the configured limits, and the shares of heap for those that are not configured.
func newMemoryLimits(c *config.Broker, heap int64) memoryLimits {
	limit := func(key string, share memoryShare) int64 { return cmp.Or(max(c.Long(key), 0), share.of(heap)) }
	return memoryLimits{
		requests:   limit("queued.max.request.bytes", requestsShare),
		responses:  limit("gregor.queued.max.response.bytes", responsesShare),
		oneRequest: limit("gregor.request.max.memory.bytes", oneRequestShare),
		sessions:   sessionsShare.of(heap),
	}
}

func (b *Broker) memory() memoryLimits { return newMemoryLimits(b.settings.now(), b.env.Memory()) }

// withMemoryLimits completes the configuration of a server. The controller listeners have their own server, so that
// the clients of a combined node cannot use up the memory that its controller needs.
func (b *Broker) withMemoryLimits(c *config.Broker, w wire.Config) wire.Config {
	m := newMemoryLimits(c, b.env.Memory()) // the controller listeners start before there are settings
	w.BufferBytes, w.ResponseBytes, w.PendingBytes = m.requests, m.responses, int(unauthenticatedShare.of(b.env.Memory()))
	return w
}

const dedupeBufferKey = "log.cleaner.dedupe.buffer.size"

// offsetMapBytes returns the limit of all offset maps together. Even a configured size gets at most half of the heap
// limit, because a cleaning that gets the process killed begins again after each restart.
func offsetMapBytes(c *config.Broker, heap int64) int64 {
	switch size := c.Long(dedupeBufferKey); {
	case heap == 0:
		return size
	case c.IsSet(dedupeBufferKey):
		return min(size, heap/2)
	default:
		return min(size, offsetMapsShare.of(heap))
	}
}

// loadBufferBytes returns the read size of a coordinator that loads a partition. Unless its key is set, eight loads fit
// in their share.
func loadBufferBytes(c *config.Broker, key string, heap int64) int {
	if heap == 0 || c.IsSet(key) {
		return c.Int(key)
	}
	return int(min(int64(c.Int(key)), coordinatorLoadShare.of(heap)/8))
}

// remoteReadsMax limits the background reads of remote segments. Each one holds about two blocks of 1 MiB until a fetch
// takes them, even if the cache has evicted them.
func remoteReadsMax(configured int, cacheSize, heap int64) int {
	if heap == 0 {
		return configured
	}
	return int(min(int64(configured), max(cacheSize, tierCacheShare.of(heap))/(2*mebibyte)))
}
