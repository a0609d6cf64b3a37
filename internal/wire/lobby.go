package wire

import (
	"container/list"
	"errors"
	"net/netip"
	"sync"
	"time"
)

// Bounds of connections that have not logged in. Each counts as visitBytes and all that it has sent.
const (
	visitBytes        = 8 << 10
	lobbyBytes        = 64 << 20
	lobbyBytesPerAddr = 32 << 20

	// crowdBytes is more than a login needs. Below it, to hold most means no more than to be furthest on.
	crowdBytes = 128 << 10
)

var (
	errLoginTimeout = errors.New("the client has not logged in within 30 s")
	errDisplaced    = errors.New("descriptors are short (ulimit -n), and the client has not logged in")
	errLobbyFull    = errors.New("too many connections have not logged in, and this one is the oldest of its address")
)

// A lobby holds the connections that have not logged in. When it is full the oldest of the address that holds most are sent away, not
// the newest: an honest client is through in milliseconds, so that those who linger cannot keep it out.
type lobby struct {
	mu     sync.Mutex // guards the visits too
	all    line
	byAddr map[netip.Addr]*line // by originOf
	crowds map[*line]bool       // those of byAddr with more than crowdBytes: some hundred at most
}

// originOf takes a network of IPv6 for one address: whoever has one address of it has all.
func originOf(addr netip.Addr) netip.Addr {
	if addr.Is6() {
		return netip.PrefixFrom(addr, 64).Masked().Addr()
	}
	return addr
}

// A line is visits in the order of arrival.
type line struct {
	visits list.List
	bytes  int
}

// A visit is the stay of a connection in the lobby.
type visit struct {
	lobby         *lobby
	conn          *Conn
	origin        netip.Addr
	timer         *time.Timer
	inAll, inAddr *list.Element // nil when it is over
	bytes         int
	sentAway      error
}

func (l *lobby) enter(c *Conn) *visit {
	v := &visit{lobby: l, conn: c, origin: originOf(c.addr)}
	l.mu.Lock()
	if l.byAddr[v.origin] == nil {
		l.byAddr[v.origin] = new(line)
	}
	v.inAll, v.inAddr = l.all.visits.PushBack(v), l.byAddr[v.origin].visits.PushBack(v)
	l.mu.Unlock()
	v.timer = time.AfterFunc(LoginTimeout, func() { v.end(errLoginTimeout) })
	v.add(visitBytes)
	return v
}

// add counts bytes, and makes room for them.
func (v *visit) add(n int) {
	l := v.lobby
	l.mu.Lock()
	defer l.mu.Unlock()
	if v.inAll == nil {
		return
	}
	own := l.byAddr[v.origin]
	v.bytes, own.bytes, l.all.bytes = v.bytes+n, own.bytes+n, l.all.bytes+n
	if own.bytes > crowdBytes {
		l.crowds[own] = true
	}
	for own.bytes > lobbyBytesPerAddr {
		own.oldest().endLocked(errLobbyFull)
	}
	for l.all.bytes > lobbyBytes {
		l.firstToGoLocked().endLocked(errLobbyFull)
	}
}

func (q *line) oldest() *visit { return q.visits.Front().Value.(*visit) }

// firstToGoLocked returns the oldest visit of the largest crowd, or else of all. The lobby is not empty.
func (l *lobby) firstToGoLocked() *visit {
	from, most := &l.all, 0
	for q := range l.crowds {
		if q.bytes > most {
			from, most = q, q.bytes
		}
	}
	return from.oldest()
}

// displace sends the first to go away and returns it, or nil if there are no more visits than spared.
func (l *lobby) displace(spared int) *Conn {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.all.visits.Len() <= spared {
		return nil
	}
	v := l.firstToGoLocked()
	v.endLocked(errDisplaced)
	return v.conn
}

// leave ends a visit, and returns why the connection was sent away before, if it was.
func (v *visit) leave() error {
	v.timer.Stop()
	return v.end(nil)
}

func (v *visit) end(sentAway error) error {
	v.lobby.mu.Lock()
	defer v.lobby.mu.Unlock()
	if v.inAll != nil {
		v.endLocked(sentAway)
	}
	return v.sentAway
}

func (v *visit) endLocked(sentAway error) {
	l := v.lobby
	own := l.byAddr[v.origin]
	own.bytes, l.all.bytes = own.bytes-v.bytes, l.all.bytes-v.bytes
	if own.bytes <= crowdBytes {
		delete(l.crowds, own)
	}
	l.all.visits.Remove(v.inAll)
	if own.visits.Remove(v.inAddr); own.visits.Len() == 0 {
		delete(l.byAddr, v.origin)
	}
	if v.inAll, v.inAddr, v.sentAway = nil, nil, sentAway; sentAway != nil {
		v.conn.cancel()
		v.conn.nc.SetDeadline(time.Unix(1, 0)) // Close would wait for its goroutine
	}
}

// failuresMax bounds the addresses whose failed logins are remembered.
const failuresMax = 4096

// failures keeps failed logins from flooding the log.
type failures struct {
	mu     sync.Mutex
	byAddr map[netip.Addr]unlogged
}

type unlogged struct{ tick, count int64 } // since the last line

// due counts a failure, and returns for how many a line is due now.
func (f *failures) due(addr netip.Addr, tick int64) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	last, known := f.byAddr[addr]
	if last.count++; known && last.tick == tick {
		f.byAddr[addr] = last
		return 0
	}
	if f.byAddr == nil || len(f.byAddr) >= failuresMax {
		f.byAddr = map[netip.Addr]unlogged{}
	}
	f.byAddr[addr] = unlogged{tick: tick}
	return last.count
}
