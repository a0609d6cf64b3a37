package hostenv

import (
	"errors"
	"log/slog"
	"net"
	"strconv"
	"sync"

	"github.com/gregor-kafka/gregor/internal/net/wire"
	"github.com/gregor-kafka/gregor/internal/support/neterr"
)

// freePortAttempts limits the search for a port that is free on both loopback addresses.
const freePortAttempts = 16

// listenOnLocalhost binds an address. If that is 127.0.0.1 in the network "tcp", it also binds the port on ::1, because
// localhost has both addresses and some clients try only one. A failure on ::1 is no error, as the machine may lack IPv6.
func listenOnLocalhost(network, address string, listen func(network, address string) (net.Listener, error)) (net.Listener, error) {
	_, port, _ := net.SplitHostPort(address) // listen reports the error
	for attempt := 1; ; attempt++ {
		v4, err := listen(network, address)
		if err != nil {
			return nil, err
		}
		addr, ok := v4.Addr().(*net.TCPAddr)
		if !ok || network != "tcp" || !addr.IP.Equal(ipv4Loopback()) {
			return v4, nil
		}
		v6, err := listen("tcp6", "[::1]:"+strconv.Itoa(addr.Port))
		switch {
		case err == nil:
			return &loopbackListener{sockets: [2]net.Listener{v4, v6}, results: make(chan accepted, 2)}, nil
		case !neterr.InUse(err):
			return v4, nil
		case port != "0" || attempt == freePortAttempts:
			return sharedPort{v4, err}, nil
		}
		defer v4.Close() // stays bound, so that the next attempt gets another port
	}
}

func ipv4Loopback() net.IP { return net.IPv4(127, 0, 0, 1) }

// A sharedPort is a listener on 127.0.0.1 whose port is in use on ::1.
type sharedPort struct {
	net.Listener
	err error
}

// WarnOfSharedPort logs a warning if clients of localhost may reach another program instead of a listener of DefaultNetwork.
func WarnOfSharedPort(logger *slog.Logger, l net.Listener) {
	if shared, ok := l.(sharedPort); ok {
		logger.Warn("clients that connect to localhost may reach another program, which has this port on ::1",
			"address", l.Addr().String(), "err", shared.err, "remedy", "stop that program, or choose another port")
	}
}

// A loopbackListener accepts connections on both loopback addresses, but appears to be on 127.0.0.1 alone. ACLs, quotas
// and connection limits thus treat a client alike, whichever address of localhost it has picked.
type loopbackListener struct {
	sockets [2]net.Listener // on 127.0.0.1 and ::1
	results chan accepted   // has room for one result of each socket

	mu      sync.Mutex // held while Accept waits
	pending [2]bool    // a goroutine has been started for the socket, and its result has not been received
}

type accepted struct {
	socket int
	conn   net.Conn
	err    error
}

// Addr implements net.Listener.
func (l *loopbackListener) Addr() net.Addr { return l.sockets[0].Addr() }

// Accept implements net.Listener. At most one connection is accepted ahead of the caller, whose limits therefore hold.
func (l *loopbackListener) Accept() (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, socket := range l.sockets {
		if !l.pending[i] {
			l.pending[i] = true
			go func() {
				conn, err := socket.Accept()
				l.results <- accepted{i, conn, err}
			}()
		}
	}
	a := l.receiveLocked()
	if tcp, ok := a.conn.(*net.TCPConn); ok && a.socket == 1 {
		return &wire.AliasedConn{TCPConn: tcp, Local: l.Addr(), Remote: onIPv4Loopback(tcp.RemoteAddr())}, nil
	}
	return a.conn, a.err
}

func (l *loopbackListener) receiveLocked() accepted {
	a := <-l.results
	l.pending[a.socket] = false
	return a
}

// Close implements net.Listener. It waits for the goroutines.
func (l *loopbackListener) Close() error {
	err := errors.Join(l.sockets[0].Close(), l.sockets[1].Close())
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.pending[0] || l.pending[1] {
		a := l.receiveLocked()
		if a.err == nil {
			a.conn.Close()
		}
	}
	return err
}

func onIPv4Loopback(addr net.Addr) net.Addr {
	mapped := &net.TCPAddr{IP: ipv4Loopback()}
	if tcp, ok := addr.(*net.TCPAddr); ok {
		mapped.Port = tcp.Port
	}
	return mapped
}
