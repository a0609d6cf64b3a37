package budget

import (
	"cmp"
	"math"
	"math/bits"

	"github.com/gregor-kafka/gregor/internal/api"
	"github.com/gregor-kafka/gregor/internal/api/usage"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/quota"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/remote"
)

const mebibyte = 1 << 20

// A Share is the rule by which one limit follows the heap limit, which is the memory that the process may use.
type Share struct {
	divisor     int64 // of the heap limit
	least       int64 // keeps a very low heap limit from making ordinary work wait
	most        int64 // 0: the share grows with the heap limit
	withoutHeap int64 // applies if there is no heap limit; 0: no limit
}

// ordinaryPool is the smallest pool whose last quarter holds a request or a response with a batch of 1 MB.
const ordinaryPool = 5 * mebibyte

// This table divides the memory of a broker (docs/limits.md). The fractions add up to 1, but no load fills all pools at once.
var (
	requestsShare        = Share{8, ordinaryPool, 0, wire.DefaultBufferBytes}
	responsesShare       = Share{8, ordinaryPool, 0, wire.DefaultResponseBytes}
	SessionsShare        = Share{16, 0, 0, 0} // for consumers, and again for followers
	UnauthenticatedShare = Share{32, 4 * mebibyte, wire.DefaultPendingBytes, wire.DefaultPendingBytes}
	decompressionShare   = Share{32, 2 * mebibyte, record.DefaultDecompressionMemory, record.DefaultDecompressionMemory}
	ConversionShare      = Share{32, 2 * mebibyte, api.DefaultConversionMemory, api.DefaultConversionMemory}
	IndexPagesShare      = Share{16, mebibyte, 16 * mebibyte, 16 * mebibyte}
	recentBytesShare     = Share{128, 0, 16 * mebibyte, 16 * mebibyte}
	offsetMapsShare      = Share{8, 2 * mebibyte, 0, 0} // see offsetMapBytes
	replicaFetchShare    = Share{16, 2 * mebibyte, 0, 0}
	CoordinatorLoadShare = Share{32, mebibyte, 0, 0}
	journalsShare        = Share{128, 64 << 10, 0, math.MaxInt64}                                   // at most 256 KiB for each log directory
	TierCacheShare       = Share{8, 6 * mebibyte, remote.DefaultCacheSize, remote.DefaultCacheSize} // downloads add half
	TierUploadsShare     = Share{16, 4 * mebibyte, 0, 0}
)

// ClientsShare limits the list of gregor clients.
var ClientsShare = Share{128, 256 << 10, usage.DefaultMemory, usage.DefaultMemory}

// Optional features add these shares. The work of the schema registry has the limit of one request.
var (
	storedSchemasShare  = Share{4, 4 * mebibyte, 0, 0}
	schemaCacheShare    = Share{8, 2 * mebibyte, 0, 128 * mebibyte}
	schemaMessagesShare = Share{16, 3 * mebibyte, 0, 96 * mebibyte}
	TelemetryShare      = Share{16, mebibyte, 0, 0}
	QuotaSensorsShare   = Share{64, mebibyte, quota.DefaultSensorMemory, quota.DefaultSensorMemory} // for each kind of quota
)

// connectionBuffersShare limits the buffers of requests and responses that are too small for their pools. They count as state.
var connectionBuffersShare = Share{4, 8 * mebibyte, 0, 0}

// oneRequestShare limits a single request, which is charged to the shares of requests and responses.
var oneRequestShare = Share{4, 8 * mebibyte, 0, api.DefaultRequestMemoryMax}

// tierChunkShare limits the chunks of new remote segments. An upload holds six of them, and a read two.
var tierChunkShare = Share{64, 256 << 10, 0, 0}

// Of returns the share in bytes. heap is 0 if there is no heap limit.
func (s Share) Of(heap int64) int64 {
	if heap == 0 {
		return s.withoutHeap
	}
	bytes := max(heap/s.divisor, s.least)
	return min(bytes, cmp.Or(s.most, bytes))
}

// Limits are the limits for requests and responses.
type Limits struct {
	Requests   int64 // queued.max.request.bytes
	Responses  int64 // gregor.queued.max.response.bytes
	OneRequest int64 // gregor.request.max.memory.bytes
	Sessions   int64 // for the fetch sessions of consumers, and as much for those of followers; 0: no limit
}

// newMemoryLimits returns the configured limits, and the shares of heap for those that are not configured.
func newMemoryLimits(c *config.Broker, heap int64) Limits {
	limit := func(key string, share Share) int64 { return cmp.Or(max(c.Long(key), 0), share.Of(heap)) }
	return Limits{
		Requests:   limit("queued.max.request.bytes", requestsShare),
		Responses:  limit("gregor.queued.max.response.bytes", responsesShare),
		OneRequest: limit("gregor.request.max.memory.bytes", oneRequestShare),
		Sessions:   SessionsShare.Of(heap),
	}
}

// heldRequestMin lets the requests of all clients with default settings stay in memory, except those of franz-go and sarama, which
// put a batch for every partition into one request.
const heldRequestMin = 4 * mebibyte

// heldRequestMax returns the size of the largest request that is read into memory, or 0 if there is no limit. It rejects no request
// that oneRequest allows, because decoding takes six times the size.
func heldRequestMax(oneRequest, heap int64) int64 {
	if heap == 0 {
		return 0
	}
	return max(oneRequest/4, oneRequestShare.Of(heap)/4, heldRequestMin)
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
		return min(size, offsetMapsShare.Of(heap))
	}
}

// LoadBufferBytes returns the read size of a coordinator that loads a partition. Unless its key is set, eight loads fit
// in their share.
func LoadBufferBytes(c *config.Broker, key string, heap int64) int {
	if heap == 0 || c.IsSet(key) {
		return c.Int(key)
	}
	return int(min(int64(c.Int(key)), CoordinatorLoadShare.Of(heap)/8))
}

// RemoteReadsMax limits the background reads of remote segments. Each one holds about two blocks of 1 MiB until a fetch
// takes them, even if the cache has evicted them.
func RemoteReadsMax(configured int, cacheSize, heap int64) int {
	if heap == 0 {
		return configured
	}
	return int(min(int64(configured), max(cacheSize, TierCacheShare.Of(heap))/(2*mebibyte)))
}

// TierChunkSize lowers a configured chunk size to what the heap limit allows. Each segment's manifest has its own chunk size.
func TierChunkSize(configured int, heap int64) int {
	if heap == 0 {
		return configured
	}
	powerOfTwo := int64(1) << (bits.Len64(uint64(tierChunkShare.Of(heap))) - 1)
	return int(min(int64(configured), powerOfTwo))
}
