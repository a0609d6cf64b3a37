package budget

import (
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

	heap             int64 // the heap limit, or 0 if there is none
	logger           *slog.Logger
	dedupeConfigured atomic.Int64 // the value of log.cleaner.dedupe.buffer.size that was checked last
}

// New divides the limits of env. It must run before any log is opened.
func New(c *config.Broker, env hostenv.Env, logger *slog.Logger) (*Pools, error) {
	limit, err := env.Descriptors()
	if err != nil {
		return nil, err
	}
	p := &Pools{Descriptors: shareDescriptors(limit, len(c.LogDirs())), Caches: segment.NewCaches(), heap: env.Memory(), logger: logger}
	if c.String(config.RegistryListenerKey) != "" {
		p.Descriptors = p.Descriptors.withRegistry()
	}
	p.divideMemory(c)
	s := &p.Descriptors
	p.Caches.Files.SetMax(s.Segments / segmentsPerSlot)
	log := logger.Debug
	if s.Connections < fewConnections {
		log = logger.Warn
	}
	log("file descriptor budget (ulimit -n)", "limit", s.Limit, "connections", s.Connections, "segments", s.Segments, "reserve", s.Reserve)
	return p, nil
}

func (p *Pools) divideMemory(c *config.Broker) {
	p.State = statebudget.New(p.heap)
	p.Caches.Indexes = segment.NewIndexCache(IndexPagesShare.Of(p.heap))
	p.CoordinatorLoads.SetSize(CoordinatorLoadShare.Of(p.heap))
	p.TierUploads.SetSize(TierUploadsShare.Of(p.heap))
	if !c.IsSet("replica.fetch.response.max.bytes") {
		p.ReplicaFetches.limit = replicaFetchShare.Of(p.heap)
	}
	if p.heap > 0 { // the budget belongs to the process, whose other brokers may have a limit
		record.SetDecompressionMemory(decompressionShare.Of(p.heap))
	}
}

// Limits returns the limits for requests and responses.
func (p *Pools) Limits(c *config.Broker) Limits { return newMemoryLimits(c, p.heap) }

// Journals returns the limit for the buffers of the log directories' journals.
func (p *Pools) Journals() int64 { return journalsShare.Of(p.heap) }

// Registry returns the limits of the schema registry.
func (p *Pools) Registry(c *config.Broker) host.Memory {
	return host.Memory{
		Stored: storedSchemasShare.Of(p.heap), Cache: schemaCacheShare.Of(p.heap), Messages: schemaMessagesShare.Of(p.heap), Work: p.Limits(c).OneRequest,
	}
}

// WithLimits completes the configuration of a server. The controller listeners have their own server, so that
// the clients of a combined node cannot use up the memory that its controller needs.
func (p *Pools) WithLimits(c *config.Broker, w wire.Config) wire.Config {
	m := newMemoryLimits(c, p.heap)
	w.BufferBytes = m.Requests
	w.ResponseBytes = m.Responses
	w.PendingBytes = int(UnauthenticatedShare.Of(p.heap))
	w.HeldMax = heldRequestMax(m.OneRequest, p.heap)
	return w
}

// RecordSetMax returns the size of the largest record set in a spooled request. A low gregor.request.max.memory.bytes does not lower it,
// because that key is about decoding.
func (p *Pools) RecordSetMax(c *config.Broker) int64 {
	return max(p.Limits(c).OneRequest, oneRequestShare.Of(p.heap))
}

// CleanerConfig returns the cleaner's settings within the memory limit. It warns once about each configured buffer size
// that does not fit.
func (p *Pools) CleanerConfig(c *config.Broker) cleaner.Config {
	own := cleaner.BrokerConfig(c)
	configured := own.DedupeBytes
	own.DedupeBytes = offsetMapBytes(c, p.heap)
	previous := p.dedupeConfigured.Swap(configured)
	if configured != previous && configured > own.DedupeBytes && c.IsSet(dedupeBufferKey) {
		p.logger.Warn(dedupeBufferKey+" is reduced to half of the heap limit; lower it, or give the broker more memory",
			"configured", configured, "used", own.DedupeBytes)
	}
	return own
}
