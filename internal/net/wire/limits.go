package wire

import (
	"errors"
	"net/netip"
	"time"

	"github.com/gregor-kafka/gregor/internal/quota"
)

// ConnectionLimits limit the number of open connections and the rate of new ones. (Kafka class ConnectionQuotas.)
type ConnectionLimits struct {
	All   int // max.connections; at the limit, the listener waits instead of accepting
	PerIP int // max.connections.per.ip

	// Descriptors is the file descriptor budget for connections, or 0 for no limit. At the limit, a new connection
	// displaces an unauthenticated one or, if there is none, the one that has been idle longest.
	Descriptors int

	// Of holds the per-address overrides (max.connections.per.ip.overrides).
	Of map[netip.Addr]int

	// OfListener holds the per-listener values of max.connections.
	OfListener map[string]int

	// Rates holds max.connection.creation.rate per listener. The broker-wide rate, if any, has the key AllListeners.
	Rates   map[string]int
	Windows quota.Windows

	// Protected is the inter-broker listener, if the broker has several listeners. It is exempt from the broker-wide
	// limit and rate.
	Protected string

	// Connect, if not nil, is called for each new connection. If it returns a throttle time, the connection is not
	// served and is closed after that time.
	Connect func(netip.Addr) time.Duration
}

// AllListeners is the key of the broker-wide rate in ConnectionLimits.Rates.
const AllListeners = ""

// The reasons for rejecting a connection.
var (
	errClosing          = errors.New("the server is shutting down")
	errConnectionsPerIP = errors.New("too many connections from this address (max.connections.per.ip)")
	errMemory           = errors.New("all memory for connections is in use")
	errDescriptors      = errors.New("all file descriptors for connections are in use and no connection is idle; raise ulimit -n")
)

// Limit sets the limits for new connections. It does not close open ones. There are no limits until it is called.
func (s *Server) Limit(l ConnectionLimits) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mu.limits = l
	s.room.Broadcast()
}

// rejectionLocked returns the reason why c cannot be accepted, or nil.
func (s *Server) rejectionLocked(c *Conn) error {
	limits := &s.mu.limits
	perIP, ok := limits.Of[c.addr]
	if !ok {
		perIP = limits.PerIP
	}
	switch {
	case s.closing.Load():
		return errClosing
	case s.mu.perIP[c.addr] >= perIP:
		return errConnectionsPerIP
	case limits.Descriptors > 0 && len(s.mu.conns)-s.mu.displaced >= limits.Descriptors && !s.displaceLocked():
		return errDescriptors
	case !s.makeRoomForLocked(c):
		return errMemory
	}
	return nil
}

const (
	// idleMin is how many seconds a connection must have been idle before it can be displaced.
	idleMin = 1
	// displaceScanMax limits how many connections are examined to find the one that has been idle longest.
	displaceScanMax = 1000
	// pendingSpared is how many unauthenticated connections are safe from displacement, up to a sixteenth of the
	// descriptors. Without it, clients that connect at the same time would displace each other.
	pendingSpared = 64
)

// displaceLocked closes an unauthenticated connection or, failing that, the one that has been idle longest. It reports
// whether it closed one. The client reconnects when it needs to, as it does after connections.max.idle.ms.
func (s *Server) displaceLocked() bool {
	if !s.closePendingLocked() && !s.closeIdlestLocked((*Conn).isIdle) {
		return false
	}
	s.displacedTotal.Add(1)
	s.warnOfDescriptors("closing idle connections to make room for new ones", nil)
	return true
}

// closePendingLocked closes an unauthenticated connection and reports whether there was one.
func (s *Server) closePendingLocked() bool {
	for {
		c := s.pending.displace(min(pendingSpared, s.mu.limits.Descriptors/16))
		if c == nil {
			return false
		}
		if !c.displaced {
			s.closeForOtherLocked(c)
			return true
		}
	}
}

// closeIdlestLocked closes the least recently used connection that satisfies among, and reports whether there was one.
func (s *Server) closeIdlestLocked(among func(*Conn) bool) bool {
	var idlest *Conn
	looked := 0
	for c := range s.mu.conns { // map order, so this is a random sample
		looked++
		if looked > displaceScanMax {
			break
		}
		if among(c) && (idlest == nil || c.idlerThan(idlest)) {
			idlest = c
		}
	}
	if idlest == nil {
		return false
	}
	s.closeForOtherLocked(idlest)
	return true
}

func (s *Server) closeForOtherLocked(c *Conn) {
	s.chargeLocked(c, -c.cost)
	c.displaced = true
	s.mu.displaced++
	c.cancel()
	if c.served.Load() {
		c.nc.Close()
	} else {
		c.reset()
	}
}

// isIdle reports whether the connection may be displaced, because it has sent no request yet or none recently. The
// caller must hold Server.mu.
func (c *Conn) isIdle() bool {
	if c.displaced || c.busy.Load() || c.queued.Load() > 0 {
		return false
	}
	return !c.hadRequest.Load() || c.server.tick.Load()-c.lastTick.Load() >= idleMin
}

func (c *Conn) idlerThan(other *Conn) bool {
	a, b := c.lastTick.Load(), other.lastTick.Load()
	return a < b || a == b && c.number < other.number
}

// warnInterval is the minimum number of seconds between two warnings about the same shortage.
const warnInterval = 60

// warnOfDescriptors logs a rate-limited warning about a shortage of file descriptors.
func (s *Server) warnOfDescriptors(what string, err error) {
	now, last := s.tick.Load(), s.warned.Load()
	if last > 0 && now+1-last < warnInterval || !s.warned.CompareAndSwap(last, now+1) {
		return
	}
	s.cfg.Logger.Warn("running out of file descriptors (raise ulimit -n): "+what, "displaced", s.displacedTotal.Load(), "err", err)
}

// makeRoom displaces a connection after Accept has failed for lack of file descriptors.
func (s *Server) makeRoom() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.displaceLocked()
}
