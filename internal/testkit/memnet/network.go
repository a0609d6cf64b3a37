package memnet

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"sync"
	"syscall"
	"time"
)

// A Network is a set of hosts that can reach each other. The zero value is an empty network. Networks, hosts, listeners
// and connections are safe for concurrent use.
type Network struct {
	// mu guards the hosts and their listeners. It is held only briefly.
	mu    sync.Mutex
	hosts []*Host          // the address of the first is firstAddress
	names map[string]*Host // see SetName
}

// firstAddress is the address of the first host. Further hosts get the following addresses.
var firstAddress = netip.AddrFrom4([4]byte{10, 0, 0, 1})

// firstPort is the first ephemeral port.
const firstPort = 49152

// connectTimeout is how long Dial keeps trying. It is Linux's default (tcp_syn_retries).
const connectTimeout = 127 * time.Second

// A Host has a name and an IP address, under which other hosts reach its listeners.
type Host struct {
	network  *Network
	name     string
	addr     netip.Addr
	addrText string

	// Guarded by Network.mu.
	listeners map[uint16]*listener
	conns     map[*Conn]struct{} // the connection ends on this host
	next      uint16             // the port to pick next
	links     map[*Host]*Link    // outgoing links, created on first use
	thawed    chan struct{}      // closed by Thaw; nil unless the host is frozen
}

// AddHost adds a host. Its name must be unique.
func (n *Network) AddHost(name string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.findLocked(name) != nil {
		panic("BUG: duplicate host name " + name)
	}
	addr := firstAddress
	if len(n.hosts) > 0 {
		addr = n.hosts[len(n.hosts)-1].addr.Next()
	}
	h := &Host{network: n, name: name, addr: addr, addrText: addr.String(), listeners: map[uint16]*listener{}, conns: map[*Conn]struct{}{}, next: firstPort, links: map[*Host]*Link{}}
	n.hosts = append(n.hosts, h)
	return h
}

// SetName makes a name resolve to a host from now on. Open connections are not affected.
func (n *Network) SetName(name string, to *Host) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.names == nil {
		n.names = map[string]*Host{}
	}
	n.names[name] = to
}

// findLocked returns the host of a name or an address, or nil.
func (n *Network) findLocked(host string) *Host {
	if h := n.names[host]; h != nil {
		return h
	}
	for _, h := range n.hosts {
		if h.name == host || h.addrText == host {
			return h
		}
	}
	return nil
}

// Name returns the host's name, which Dial resolves.
func (h *Host) Name() (string, error) { return h.name, nil }

// LookupNetIP returns the address of a host, like net.Resolver.LookupNetIP.
func (h *Host) LookupNetIP(_ context.Context, _, host string) ([]netip.Addr, error) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	if found := h.network.findLocked(host); found != nil {
		return []netip.Addr{found.addr}, nil
	}
	return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
}

// isOwn reports whether a host name or address refers to this host.
func (h *Host) isOwn(host string) bool {
	switch host {
	case "", "0.0.0.0", "::", "localhost", "127.0.0.1", "::1", h.name, h.addrText:
		return true
	}
	return false
}

// Listen listens on a host:port of this host, like net.ListenConfig.Listen. Port 0 picks a free port.
func (h *Host) Listen(_ context.Context, network, address string) (net.Listener, error) {
	l, err := h.listen(address)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: network, Err: err}
	}
	return l, nil
}

func (h *Host) listen(address string) (*listener, error) {
	host, port, err := splitAddress(address)
	if err != nil {
		return nil, err
	}
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	if !h.isOwn(host) {
		return nil, os.NewSyscallError("bind", syscall.EADDRNOTAVAIL)
	}
	if port == 0 {
		port = h.pickLocked()
	}
	if h.listeners[port] != nil {
		return nil, os.NewSyscallError("bind", syscall.EADDRINUSE)
	}
	l := newListener(h, port)
	h.listeners[port] = l
	return l, nil
}

func splitAddress(address string) (host string, port uint16, err error) {
	host, text, err := net.SplitHostPort(address)
	if err != nil {
		return "", 0, err
	}
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("port %q is not a number", text)
	}
	return host, uint16(n), nil
}

// pickLocked returns an ephemeral port that has no listener.
func (h *Host) pickLocked() uint16 {
	for h.listeners[h.next] != nil {
		h.next = max(h.next+1, firstPort)
	}
	port := h.next
	h.next = max(h.next+1, firstPort)
	return port
}

// Dial connects to host:port, like net.Dialer.DialContext.
func (h *Host) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	c, err := h.dial(ctx, address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	return c, nil
}

func (h *Host) dial(ctx context.Context, address string) (*Conn, error) {
	host, port, err := splitAddress(address)
	if err != nil {
		return nil, err
	}
	peer, err := h.find(host)
	if err != nil {
		return nil, err
	}
	if err := h.awaitThaw(ctx); err != nil {
		return nil, err
	}
	tries, cancel := context.WithTimeoutCause(ctx, connectTimeout, os.NewSyscallError("connect", syscall.ETIMEDOUT))
	defer cancel()
	there, back := h.linksWith(peer)
	if there.cross(tries, port) != nil {
		return nil, context.Cause(tries)
	}
	c, err := h.connect(tries, peer, port, there, back)
	if back.cross(tries, anyPort) != nil { // the reply never arrives, whether the connection was accepted or refused
		if c != nil {
			c.reset()
		}
		return nil, context.Cause(tries)
	}
	return c, err
}

// find resolves a name or an address as seen from this host.
func (h *Host) find(host string) (*Host, error) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	if h.isOwn(host) {
		return h, nil
	}
	if peer := h.network.findLocked(host); peer != nil {
		return peer, nil
	}
	return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
}

// linksWith returns the links to a host and back.
func (h *Host) linksWith(peer *Host) (there, back *Link) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	return h.linkLocked(peer), peer.linkLocked(h)
}

// connect connects to the listener on a port of peer. It blocks while the listener's backlog is full.
func (h *Host) connect(ctx context.Context, peer *Host, port uint16, there, back *Link) (*Conn, error) {
	if there.isRefusing(port) {
		return nil, os.NewSyscallError("connect", syscall.ECONNREFUSED)
	}
	near, far, l := h.pair(peer, port, there, back)
	if l == nil {
		return nil, os.NewSyscallError("connect", syscall.ECONNREFUSED)
	}
	var err error
	select {
	case l.waiting <- far:
		if l.isOpen() { // otherwise the connection might never be accepted
			return near, nil
		}
		err = os.NewSyscallError("connect", syscall.ECONNREFUSED)
	case <-l.closed:
		err = os.NewSyscallError("connect", syscall.ECONNREFUSED)
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	near.reset()
	return nil, err
}

// pair creates both ends of a connection to the listener on a port of peer. If there is no listener, l is nil.
func (h *Host) pair(peer *Host, port uint16, there, back *Link) (near, far *Conn, l *listener) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	if l = peer.listeners[port]; l == nil {
		return nil, nil, nil
	}
	near, far = newPair(h.address(h.pickLocked()), peer.address(port), there, back)
	near.host, near.peer, far.host, far.peer = h, peer, peer, h
	near.out.port = port
	h.conns[near], peer.conns[far] = struct{}{}, struct{}{}
	return near, far, l
}

func (h *Host) address(port uint16) net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(h.addr, port))
}

// forget removes a closed connection end from the host.
func (h *Host) forget(c *Conn) {
	h.network.mu.Lock()
	defer h.network.mu.Unlock()
	delete(h.conns, c)
}
