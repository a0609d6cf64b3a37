package wire

import (
	"container/list"
	"errors"
	"net/netip"
	"sync"
	"time"
)

// Limits for unauthenticated connections. Each one is charged pendingConnBytes plus all the bytes that it has sent.
const (
	pendingConnBytes = 8 << 10

	// heavyBytes is more than an authentication needs. Below it, the address that holds the most bytes is merely the
	// one whose authentication has progressed furthest, so it is not evicted first.
	heavyBytes = 128 << 10
)

var (
	errAuthTimeout    = errors.New("the client did not complete TLS and SASL authentication within 30 s")
	errDisplaced      = errors.New("unauthenticated connection closed to free a file descriptor; raise ulimit -n")
	errTooManyPending = errors.New("too many unauthenticated connections; closed the oldest one from this address")
)

// A pendingAuth tracks the unauthenticated connections. When it is full, it evicts the oldest connections of the
// address that holds the most bytes. It does not reject the newest connection, because a legitimate client
// authenticates within milliseconds, and lingering connections must not lock it out.
type pendingAuth struct {
	// Invariant: each connection in all is also in the queue of its origin, and the bytes of a queue are the sum over
	// its connections. Whenever mu is free, byAddr has no empty queue. The limits of bytesMax hold after each add.
	mu       sync.Mutex // also guards the pendingConns
	bytesMax int        // one address may hold half
	all      pendingQueue
	byAddr   map[netip.Addr]*pendingQueue // keyed by originOf
	heavy    map[*pendingQueue]bool       // the queues in byAddr that exceed heavyBytes; a few hundred at most
}

func (l *pendingAuth) setMax(bytes int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.bytesMax = bytes
}

func (l *pendingAuth) bytes() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return int64(l.all.bytes)
}

// originOf returns the address under which a client is accounted. For IPv6 that is the /64 network, because one host
// usually controls all of it.
func originOf(addr netip.Addr) netip.Addr {
	if addr.Is6() {
		return netip.PrefixFrom(addr, 64).Masked().Addr()
	}
	return addr
}

// A pendingQueue lists unauthenticated connections in order of arrival.
type pendingQueue struct {
	conns list.List
	bytes int
}

// A pendingConn is the entry of one connection in a pendingAuth.
type pendingConn struct {
	owner         *pendingAuth
	conn          *Conn
	origin        netip.Addr
	timer         *time.Timer
	inAll, inAddr *list.Element // nil after removal
	bytes         int
	evicted       error
}

func (l *pendingAuth) enter(c *Conn) *pendingConn {
	v := &pendingConn{owner: l, conn: c, origin: originOf(c.addr)}
	l.mu.Lock()
	if l.byAddr[v.origin] == nil {
		l.byAddr[v.origin] = new(pendingQueue)
	}
	v.inAll, v.inAddr = l.all.conns.PushBack(v), l.byAddr[v.origin].conns.PushBack(v)
	l.mu.Unlock()
	v.timer = time.AfterFunc(AuthTimeout, func() { v.end(errAuthTimeout) })
	v.add(pendingConnBytes)
	return v
}

// add charges n bytes to the connection, and evicts connections until the limits hold.
func (v *pendingConn) add(n int) {
	l := v.owner
	l.mu.Lock()
	defer l.mu.Unlock()
	if v.inAll == nil {
		return
	}
	own := l.byAddr[v.origin]
	v.bytes, own.bytes, l.all.bytes = v.bytes+n, own.bytes+n, l.all.bytes+n
	if own.bytes > heavyBytes {
		l.heavy[own] = true
	}
	for own.bytes > l.bytesMax/2 {
		own.oldest().endLocked(errTooManyPending)
	}
	for l.all.bytes > l.bytesMax {
		l.nextVictimLocked().endLocked(errTooManyPending)
	}
}

func (q *pendingQueue) oldest() *pendingConn { return q.conns.Front().Value.(*pendingConn) }

// nextVictimLocked returns the oldest connection of the heaviest address or, if no address is heavy, the oldest
// overall. There must be at least one connection.
func (l *pendingAuth) nextVictimLocked() *pendingConn {
	from, most := &l.all, 0
	for q := range l.heavy {
		if q.bytes > most {
			from, most = q, q.bytes
		}
	}
	return from.oldest()
}

// displace evicts the next victim and returns it. It returns nil if at most spared connections are pending.
func (l *pendingAuth) displace(spared int) *Conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.all.conns.Len() <= spared {
		return nil
	}
	v := l.nextVictimLocked()
	v.endLocked(errDisplaced)
	return v.conn
}

// leave removes the connection. If it had already been evicted, leave returns the reason.
func (v *pendingConn) leave() error {
	v.timer.Stop()
	return v.end(nil)
}

func (v *pendingConn) end(evicted error) error {
	v.owner.mu.Lock()
	defer v.owner.mu.Unlock()
	if v.inAll != nil {
		v.endLocked(evicted)
	}
	return v.evicted
}

func (v *pendingConn) endLocked(evicted error) {
	l := v.owner
	own := l.byAddr[v.origin]
	own.bytes, l.all.bytes = own.bytes-v.bytes, l.all.bytes-v.bytes
	if own.bytes <= heavyBytes {
		delete(l.heavy, own)
	}
	l.all.conns.Remove(v.inAll)
	own.conns.Remove(v.inAddr)
	if own.conns.Len() == 0 {
		delete(l.byAddr, v.origin)
	}
	v.inAll, v.inAddr, v.evicted = nil, nil, evicted
	if evicted != nil {
		v.conn.cancel()
		v.conn.nc.SetDeadline(time.Unix(1, 0)) // Close would block until the connection's goroutine stops reading
	}
}

// failuresMax limits the number of addresses whose authentication failures are tracked.
const failuresMax = 4096

// failures rate-limits the log lines about failed authentications.
type failures struct {
	mu     sync.Mutex
	byAddr map[netip.Addr]unlogged
}

type unlogged struct{ tick, count int64 } // tick of the last line; failures since

// due counts a failure. It returns how many failures the next log line covers, or 0 if no line is due yet.
func (f *failures) due(addr netip.Addr, tick int64) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	last, known := f.byAddr[addr]
	last.count++
	if known && last.tick == tick {
		f.byAddr[addr] = last
		return 0
	}
	if f.byAddr == nil || len(f.byAddr) >= failuresMax {
		f.byAddr = map[netip.Addr]unlogged{}
	}
	f.byAddr[addr] = unlogged{tick: tick}
	return last.count
}
