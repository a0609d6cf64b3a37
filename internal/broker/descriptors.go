package broker

import (
	"context"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/storage/segment"
	"github.com/gregor-kafka/gregor/internal/web"
)

// descriptorShares divides the process's file descriptors (ulimit -n), so that client connections cannot use up those
// that storage needs.
type descriptorShares struct {
	limit       int
	reserve     int // checkpoints, snapshots, metadata log, locks, listeners, the runtime
	segments    int // .log files that are cached, or held by responses
	web         int // HTTP connections, for each of the two transports
	connections int // client connections
}

// Limits of the shares. The minimums apply even if they exceed ulimit -n; storage then waits for a free descriptor.
const (
	connectionsMin  = 4
	reserveOfAll    = 24
	reserveOfOneDir = 2
	reserveMax      = 256
	webMax          = 64
	fewConnections  = 100 // a warning is logged if fewer connections fit
	segmentsPerSlot = 3   // see segment.FileCache
	slotsMax        = 1 << 16
)

// shareDescriptors divides limit descriptors for a broker with dirs log directories.
func shareDescriptors(limit, dirs int) descriptorShares {
	s := descriptorShares{limit: limit}
	s.reserve = max(reserveOfAll+reserveOfOneDir*dirs, min(limit/16, reserveMax))
	s.segments = min(max(limit/4, segmentsPerSlot), segmentsPerSlot*slotsMax)
	s.web = min(max(limit/32, 1), webMax)
	s.connections = max(limit-s.reserve-s.segments-2*s.web, connectionsMin)
	return s
}

// divideDescriptors computes the shares and creates the segment caches.
func (b *Broker) divideDescriptors(_ context.Context, c *config.Broker) error {
	limit, err := b.env.Descriptors()
	if err != nil {
		return err
	}
	b.descriptors = shareDescriptors(limit, len(c.LogDirs()))
	b.caches = segment.NewCaches()
	b.divideMemory(c)
	b.caches.Files.SetMax(b.descriptors.segments / segmentsPerSlot)
	b.fs = b.env.fileSystem(b.caches.Files.CloseUnused)
	s := &b.descriptors
	log := b.logger.Debug
	if s.connections < fewConnections {
		log = b.logger.Warn
	}
	log("file descriptor budget (ulimit -n)", "limit", s.limit, "connections", s.connections, "segments", s.segments, "reserve", s.reserve)
	return nil
}

// descriptorUse returns the shares and their current use.
func (b *Broker) descriptorUse() web.DescriptorUse {
	s := &b.descriptors
	use := web.DescriptorUse{
		Limit: s.limit, Reserve: s.reserve, Web: 2 * s.web,
		Segments: s.segments, SegmentsUsed: b.caches.Files.Open(), Connections: s.connections,
	}
	if server := b.server.Load(); server != nil {
		use.ConnectionsUsed = server.Connections()
	}
	return use
}
