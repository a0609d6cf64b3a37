package budget

// DescriptorShares divides the process's file descriptors (ulimit -n), so that client connections cannot use up those
// that storage needs.
type DescriptorShares struct {
	Limit       int
	Reserve     int // checkpoints, snapshots, metadata log, locks, listeners, the runtime
	Segments    int // .log files that are cached, or held by responses
	Web         int // HTTP connections, for each of the two transports
	Registry    int // connections to the schema registry
	Connections int // client connections
}

// Limits of the shares. The minimums apply even if they exceed ulimit -n; storage then waits for a free descriptor.
const (
	connectionsMin  = 4
	reserveOfAll    = 24
	reserveOfOneDir = 2
	reserveMax      = 256
	webMax          = 64
	registryMax     = 1024
	fewConnections  = 100 // a warning is logged if fewer connections fit
	segmentsPerSlot = 3   // see segment.FileCache
	slotsMax        = 1 << 16
)

// withRegistry gives a part of the client connections to the schema registry, whose clients rarely keep one open.
func (s DescriptorShares) withRegistry() DescriptorShares {
	s.Registry = min(max(s.Connections/4, 1), registryMax)
	s.Connections = max(s.Connections-s.Registry, connectionsMin)
	return s
}

// shareDescriptors divides limit descriptors for a broker with dirs log directories.
func shareDescriptors(limit, dirs int) DescriptorShares {
	s := DescriptorShares{Limit: limit}
	s.Reserve = max(reserveOfAll+reserveOfOneDir*dirs, min(limit/16, reserveMax))
	s.Segments = min(max(limit/4, segmentsPerSlot), segmentsPerSlot*slotsMax)
	s.Web = min(max(limit/32, 1), webMax)
	s.Connections = max(limit-s.Reserve-s.Segments-2*s.Web, connectionsMin)
	return s
}
