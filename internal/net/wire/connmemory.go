package wire

import (
	"cmp"
	"fmt"
	"runtime"
	"slices"

	"github.com/gregor-kafka/gregor/internal/support/human"
	"github.com/gregor-kafka/gregor/internal/support/statebudget"
)

// This file keeps the connections of a server within the limit of Config.State. A connection has a fixed cost, and holds
// buffers while it has a request or a response.
//
//	when                                              the server
//	----                                              ----------
//	the account has an excess                         closes idle connections of admin or unknown clients, longest idle first
//	producers and consumers have 7/8 of the limit     rejects a new one of them
//	all connections have the limit                    closes the least recently used one of an admin or unknown client
//	the buffers exceed Memory.ConnectionBufferBytes   closes the connections that have held theirs the longest
//
// So other nodes and the administrator can always connect. The connections of other nodes are never closed for memory. Nor
// are those of idle producers and consumers, which could not come back while others have taken their place.

// The fixed cost of a connection. TestConnectionMemory in package broker compares them with the heap.
const (
	connBytes        = 10 << 10 // the Conn and the stack of its goroutine
	tlsBytes         = 14 << 10 // more with TLS
	applicationBytes = 14 << 10 // more for a producer or a consumer: deeper stacks, the responder and a small request
	tlsBulkBytes     = 32 << 10 // more once crypto/tls has grown its buffer for full records, which it keeps
)

const (
	// reserveDivisor is the part of the limit that producers and consumers cannot take.
	reserveDivisor = 8

	// After so many ticks without a request, a connection may give way. One tick can be less than a millisecond.
	idleTicks = 2

	// bufferStep is the granularity in which buffers are counted, so that small requests change no shared counter.
	bufferStep = 16 << 10
)

// fixedCost is the fixed memory of the connections that are not displaced.
type fixedCost struct{ all, applications int64 }

// chargeLocked changes the fixed cost of a connection that is not displaced.
func (s *Server) chargeLocked(c *Conn, bytes int64) {
	if c.displaced {
		return
	}
	c.cost += bytes
	s.mu.cost.all += bytes
	if c.application.Load() {
		s.mu.cost.applications += bytes
	}
	s.cfg.State.Add(bytes)
}

// charge is chargeLocked. It must not be called during a system call on a socket, because Close waits for that under Server.mu.
func (c *Conn) charge(bytes int64) {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	c.server.chargeLocked(c, bytes)
}

func (c *Conn) initialCost() int64 {
	if c.security != nil && c.security.Protocol.TLS() {
		return connBytes + tlsBytes
	}
	return connBytes
}

// makeRoomForLocked closes another connection if a new one exceeds the limit, and reports whether the new one may stay. Its
// client is not known yet, so it may be another node or the administrator.
func (s *Server) makeRoomForLocked(c *Conn) bool {
	limit := s.cfg.State.Limit()
	if s.mu.cost.all+c.initialCost() <= limit {
		return true
	}
	isOther := func(c *Conn) bool { return !c.displaced && !c.node.Load() && !c.application.Load() }
	// The limit can fall below what producers and consumers already have. The reserve exists even then.
	hasReserve := s.mu.cost.all-s.mu.cost.applications+c.initialCost() <= limit/reserveDivisor
	return s.giveWayLocked((*Conn).isLongIdle) || hasReserve || s.giveWayLocked(isOther)
}

// giveWayLocked is closeIdlestLocked for a lack of memory.
func (s *Server) giveWayLocked(among func(*Conn) bool) bool {
	closed := s.closeIdlestLocked(among)
	if closed {
		s.displacedTotal.Add(1)
	}
	return closed
}

// isLongIdle reports whether a connection may give way for memory. Its client reconnects when it needs to, as after
// connections.max.idle.ms. The caller must hold Server.mu.
func (c *Conn) isLongIdle() bool {
	if c.displaced || c.node.Load() || c.application.Load() || c.busy.Load() || c.queued.Load() > 0 {
		return false
	}
	return c.server.tick.Load()-c.lastTick.Load() >= idleTicks
}

// identify records what a request with a new client ID shows of the connection's client.
func (c *Conn) identify(r *Request) {
	if isNode := c.server.cfg.IsNode; isNode != nil {
		c.node.Store(isNode(r))
	}
	if !c.node.Load() {
		c.server.cfg.State.Note(c.initialCost(), statebudget.Creator{Principal: r.Caller.Principal, ClientID: r.ClientID})
	}
}

// admitApplication counts a connection as that of a producer or a consumer, or returns an error if they have their limit.
func (s *Server) admitApplication(c *Conn, by statebudget.Creator) error {
	s.cfg.State.Note(applicationBytes, by)
	s.mu.Lock()
	defer s.mu.Unlock()
	limit := s.cfg.State.Limit()
	if !c.node.Load() && s.mu.cost.applications+c.cost+applicationBytes > limit-limit/reserveDivisor {
		s.countLocked(c.listener).rejected++
		return s.cfg.State.Full()
	}
	cost := c.cost
	s.chargeLocked(c, -cost)
	c.application.Store(true)
	s.chargeLocked(c, cost+applicationBytes)
	return nil
}

// countBuffers records the buffers that no pool counts. Only the reading goroutine calls it, before it may block. hasInput
// says whether the read buffer is in use.
func (c *Conn) countBuffers(hasInput bool) {
	var bytes int64
	if hasInput && c.in.buf != nil {
		bytes += int64(len(c.in.buf.b))
	}
	if !c.out.share.holds() {
		bytes += int64(cap(c.out.Buf))
	}
	c.setBuffers(bytes - bytes%bufferStep)
}

func (c *Conn) setBuffers(bytes int64) {
	before := c.buffers.Load()
	if bytes == before {
		return
	}
	s := c.server
	if before == 0 {
		c.buffersSince.Store(s.tick.Load())
	}
	c.buffers.Store(bytes)
	total := s.buffers.Add(bytes - before)
	if most := s.buffersMax.Load(); bytes > before && most > 0 && total > most {
		select {
		case s.buffersShort <- struct{}{}:
		default:
		}
		runtime.Gosched() // lets the reaper run before the next connection takes a buffer
	}
}

// allBuffers adds the small responses that are queued to the buffers that the connection has counted.
func (c *Conn) allBuffers() int64 {
	return c.buffers.Load() + queuedUnchargedMax*int64(c.queued.Load())
}

// connectionUse is what the reaper adds up for Config.State.
type connectionUse struct{ buffers, idle int64 }

func (u *connectionUse) add(c *Conn) {
	if c.displaced {
		return
	}
	u.buffers += c.allBuffers()
	if c.isLongIdle() {
		u.idle += c.cost + c.allBuffers()
	}
}

// accountLocked brings Config.State up to date. The account may be shared with another server.
func (s *Server) accountLocked(use connectionUse) {
	s.cfg.State.Add(use.buffers - s.mu.accounted.buffers)
	s.cfg.State.AddIdle(use.idle - s.mu.accounted.idle)
	s.mu.accounted = use
}

// closeIdleLocked closes the longest idle connections that make up the account's excess, and takes them out of use.
func (s *Server) closeIdleLocked(use *connectionUse) {
	excess := s.cfg.State.Excess()
	if excess == 0 || use.idle == 0 {
		return
	}
	for _, c := range s.sortedLocked((*Conn).isLongIdle, func(c *Conn) int64 { return c.lastTick.Load() }) {
		if excess <= 0 {
			return
		}
		excess -= c.cost + c.allBuffers()
		use.idle = max(use.idle-c.cost-c.allBuffers(), 0)
		use.buffers = max(use.buffers-c.allBuffers(), 0)
		s.closeForOtherLocked(c)
		s.displacedTotal.Add(1)
	}
}

// closeHoldersLocked closes connections while their buffers exceed the limit, first those that have held them the longest.
// A client that is served holds them only for moments.
func (s *Server) closeHoldersLocked() (closed int) {
	var total int64
	for c := range s.mu.conns {
		if !c.displaced {
			total += c.allBuffers()
		}
	}
	most := s.buffersMax.Load()
	if most == 0 || total <= most {
		return 0
	}
	holds := func(c *Conn) bool { return !c.displaced && !c.node.Load() && c.allBuffers() >= bufferStep }
	since := func(c *Conn) int64 {
		if c.buffers.Load() == 0 {
			return c.lastTick.Load()
		}
		return c.buffersSince.Load()
	}
	for _, c := range s.sortedLocked(holds, since) {
		if total <= most-most/8 { // the margin keeps this from running for each new buffer
			break
		}
		total -= c.allBuffers()
		s.closeForOtherLocked(c)
		s.displacedTotal.Add(1)
		closed++
	}
	return closed
}

// limitBuffers is closeHoldersLocked, with a warning.
func (s *Server) limitBuffers() {
	s.mu.Lock()
	closed := s.closeHoldersLocked()
	s.mu.Unlock()
	if closed > 0 {
		err := fmt.Errorf("%w: the buffers of connections have reached their limit of %s, so those that have waited the longest are closed; raise the broker's memory limit",
			statebudget.ErrFull, human.Bytes(s.buffersMax.Load()))
		s.cfg.State.Warn(s.cfg.Logger, err, statebudget.Creator{})
	}
}

// sortedLocked returns some connections by ascending tick. Within a tick the newest come first, because the others have
// shown that they are no flood.
func (s *Server) sortedLocked(among func(*Conn) bool, tick func(*Conn) int64) (list []*Conn) {
	ticks := map[*Conn]int64{} // they change during the sort
	for c := range s.mu.conns {
		if among(c) {
			list, ticks[c] = append(list, c), tick(c)
		}
	}
	slices.SortFunc(list, func(a, b *Conn) int { return cmp.Or(cmp.Compare(ticks[a], ticks[b]), cmp.Compare(b.number, a.number)) })
	return list
}
