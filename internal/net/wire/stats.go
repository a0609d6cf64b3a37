package wire

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/gregor-kafka/gregor/internal/quota"
)

// softwareMax limits how many combinations of client software name and version Stats reports separately.
const softwareMax = 100

// Stats describes the connections of a server.
type Stats struct {
	Listeners []ListenerStats
	Software  []SoftwareStats // connections by client software
	Killed    int64           // connections that were closed because they were idle or stalled
	Displaced int64           // connections closed to free file descriptors or memory

	Requests  PoolStats        // long frames that are being read or handled
	Responses PoolStats        // large responses that are being built or sent
	Exceeded  map[string]int64 // connections that were closed for a LimitError, by limit

	PendingBytes int64 // charged to unauthenticated connections
}

// ListenerStats describes the connections of one listener.
type ListenerStats struct {
	Name        string
	Connections int // open now
	Accepted    int64
	Rejected    int64         // rejected because of a limit
	Blocked     time.Duration // time during which a limit stopped the listener from accepting
}

// SoftwareStats counts the open connections of one kind of client.
type SoftwareStats struct {
	Software
	Listener    string
	Connections int
}

// Connections returns how many connections are open.
func (s *Server) Connections() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.mu.conns)
}

// HasApplications reports whether a connection is open on which Request.MarkApplication was called.
func (s *Server) HasApplications() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.mu.conns {
		if c.application.Load() {
			return true
		}
	}
	return false
}

// Stats returns a snapshot of the connections. Client software beyond softwareMax is counted as "(others)".
func (s *Server) Stats() Stats {
	stats := Stats{
		Requests: s.requests.stats(), Responses: s.responses.stats(), Exceeded: s.exceeded.snapshot(),
		Killed: s.killed.Load(), Displaced: s.displacedTotal.Load(), PendingBytes: s.pending.bytes(),
	}
	kinds := map[SoftwareStats]int{}
	s.mu.Lock()
	for c := range s.mu.conns {
		kind := SoftwareStats{Software: c.Software(), Listener: c.listener}
		if _, seen := kinds[kind]; !seen && len(kinds) >= softwareMax {
			kind.Software = Software{Name: "(others)"}
		}
		kinds[kind]++
	}
	for name, l := range s.mu.byListener {
		stats.Listeners = append(stats.Listeners, ListenerStats{name, l.open, l.accepted, l.rejected, l.blocked})
	}
	s.mu.Unlock()
	for _, kind := range slices.SortedFunc(maps.Keys(kinds), compareSoftware) {
		kind.Connections = kinds[kind]
		stats.Software = append(stats.Software, kind)
	}
	slices.SortFunc(stats.Listeners, func(a, b ListenerStats) int { return cmp.Compare(a.Name, b.Name) })
	return stats
}

func compareSoftware(a, b SoftwareStats) int {
	return cmp.Or(cmp.Compare(a.Listener, b.Listener), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Version, b.Version))
}

// listenerCount counts the connections of a listener; it is guarded by Server.mu.
type listenerCount struct {
	open               int
	accepted, rejected int64
	blocked            time.Duration
	warnAt             int64 // the earliest tick of the next warning that the listener is blocked
	rate               quota.Rate
}
