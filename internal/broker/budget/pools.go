package budget

import (
	"cmp"
	"log/slog"
	"sync/atomic"

	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/registry/host"
	"github.com/gregor-kafka/gregor/internal/storage/cleaner"
	"github.com/gregor-kafka/gregor/internal/storage/record"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/support/memlimit"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// Pools are the budgets and caches that no single component owns.
type Pools struct {
	Descriptors DescriptorShares
	Caches      segment.Caches // shared by all logs

	State *statebudget.Ledger // what outlives a request

	CoordinatorLoads, TierUploads memlimit.Budget
	ReplicaFetches                FetchBuffers

	heap             heapLimit
	recordSetMax     atomic.Int64
	logger           *slog.Logger
	dedupeConfigured atomic.Int64 // the value of log.cleaner.dedupe.buffer.size that was checked last
}

// New divides the limits of env. It must run before any log is opened.
func New(c *config.Broker, env hostenv.Env, logger *slog.Logger) (*Pools, error) {
	limit, err := env.Descriptors()
	if err != nil {
		return nil, err
	}
	p := &Pools{Descriptors: shareDescriptors(limit, len(c.LogDirs())), Caches: segment.NewCaches(), logger: logger}
	if c.String(config.RegistryListenerKey) != "" {
		p.Descriptors = p.Descriptors.withRegistry()
	}
	p.divideMemory(c, env)
	s := &p.Descriptors
	p.Caches.Files.SetMax(s.Segments / segmentsPerSlot)
	log := logger.Debug
	if s.Connections < fewConnections {
		log = logger.Warn
	}
	log("file descriptor budget (ulimit -n)", "limit", s.Limit, "connections", s.Connections, "segments", s.Segments, "reserve", s.Reserve)
	return p, nil
}

// divideMemory creates the pools, and makes them follow the heap limit.
func (p *Pools) divideMemory(c *config.Broker, env hostenv.Env) {
	p.heap.read = env.Memory
	p.heap.bytes.Store(env.Memory())
	p.State = statebudget.New(0)
	p.Caches.Indexes = segment.NewIndexCache(0)
	machine := env.MachineMemory()
	wasLimited := false
	p.Follow(func() {
		heap := p.Heap()
		p.recordSetMax.Store(max(p.Limits(c).OneRequest, oneRequestShare.Of(heap)))
		p.State.SetHeap(cmp.Or(heap, machine))
		segment.ResizeIndexCache(p.Caches.Indexes, IndexPagesShare.Of(heap))
		segment.SetRecentMemory(p.Caches.Files, recentBytesShare.Of(heap))
		p.CoordinatorLoads.SetSize(CoordinatorLoadShare.Of(heap))
		p.TierUploads.SetSize(TierUploadsShare.Of(heap))
		if !c.IsSet("replica.fetch.response.max.bytes") {
			p.ReplicaFetches.limit.Store(replicaFetchShare.Of(heap))
		}
		if heap > 0 || wasLimited { // the budget belongs to the process, whose other brokers may have a limit
			record.SetDecompressionMemory(decompressionShare.Of(heap))
		}
		wasLimited = heap > 0
	})
}

// Limits returns the limits for requests and responses.
func (p *Pools) Limits(c *config.Broker) Limits { return newMemoryLimits(c, p.Heap()) }

// Journals returns the limit for the buffers of the log directories' journals.
func (p *Pools) Journals() int64 { return journalsShare.Of(p.Heap()) }

// Registry returns the limits of the schema registry.
func (p *Pools) Registry(c *config.Broker) host.Memory {
	return host.Memory{
		Stored: storedSchemasShare.Of(p.Heap()), Cache: schemaCacheShare.Of(p.Heap()), Messages: schemaMessagesShare.Of(p.Heap()), Work: p.Limits(c).OneRequest,
	}
}

// NewServer returns a server whose memory follows the heap limit. The controller listeners have their own server, so that
// the clients of a combined node cannot use up the memory that its controller needs.
func (p *Pools) NewServer(c *config.Broker, w wire.Config) *wire.Server {
	w.State = p.State.Account(statebudget.Connections)
	server := wire.NewServer(w)
	p.Follow(func() {
		m := p.Limits(c)
		server.SetMemory(wire.Memory{
			BufferBytes:   m.Requests,
			HeldMax:       heldRequestMax(m.OneRequest, p.Heap()),
			ResponseBytes: m.Responses,
			PendingBytes:  int(UnauthenticatedShare.Of(p.Heap())),

			ConnectionBufferBytes: connectionBuffersShare.Of(p.State.Heap()),
		})
	})
	return server
}

// RecordSetMax returns the size of the largest record set in a spooled request. A low gregor.request.max.memory.bytes does not lower it,
// because that key is about decoding.
func (p *Pools) RecordSetMax() int64 { return p.recordSetMax.Load() }

// CleanerConfig returns the cleaner's settings within the memory limit. It warns once about each configured buffer size
// that does not fit.
func (p *Pools) CleanerConfig(c *config.Broker) cleaner.Config {
	own := cleaner.BrokerConfig(c)
	configured := own.DedupeBytes
	own.DedupeBytes = offsetMapBytes(c, p.Heap())
	previous := p.dedupeConfigured.Swap(configured)
	if configured != previous && configured > own.DedupeBytes && c.IsSet(dedupeBufferKey) {
		p.logger.Warn(dedupeBufferKey+" is reduced to half of the heap limit; lower it, or give the broker more memory",
			"configured", configured, "used", own.DedupeBytes)
	}
	return own
}
