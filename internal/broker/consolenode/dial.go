package consolenode

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gregor-kafka/gregor/internal/broker/channels"
	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// This file connects the console to the brokers. A listener's advertised address is meant for outside clients, and often
// does not work from a broker's machine, as with a container's published port. The console then connects to the socket of
// the same listener. It never uses another listener instead, because the user could have another principal there.

const (
	dialTimeout = 10 * time.Second // includes the TLS handshake

	// secondRouteDelay is how long the console waits for an advertised address before it also tries the socket's address.
	secondRouteDelay = 300 * time.Millisecond
)

// dial connects to a listener of this or another broker, given its advertised address. It presents no certificate,
// because that would be the broker's.
func (n *consoleNode) dial(ctx context.Context, l clientListener, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	socket, err := n.connect(ctx, l, address)
	if err != nil || !l.Protocol.TLS() {
		return socket, err
	}
	host, _, _ := net.SplitHostPort(address)
	c := n.opts.Channels.Find(l.Name).TLS.Load().Client(host)
	verify, ownPairs := c.VerifyConnection, c.Certificates
	c.Certificates = nil
	c.VerifyConnection = func(state tls.ConnectionState) error { // the listener's truststore may be only for its clients
		leaf := state.PeerCertificates[0]
		if slices.ContainsFunc(ownPairs, func(pair tls.Certificate) bool { return pair.Leaf.Equal(leaf) }) &&
			(address == l.bound.Advertised() || leaf.VerifyHostname(host) == nil) {
			return nil
		}
		return verify(state)
	}
	stream := tls.Client(socket, c)
	if err := stream.HandshakeContext(ctx); err != nil {
		socket.Close()
		return nil, fmt.Errorf("TLS handshake with listener %s, which is advertised as %s: %w", l.Name, address, err)
	}
	return channels.AbruptTLS{Conn: stream}, nil
}

// A route is one way to open a TCP connection to a listener.
type route func(context.Context) (net.Conn, error)

// connect opens a TCP connection to the listener with an advertised address.
func (n *consoleNode) connect(ctx context.Context, l clientListener, address string) (net.Conn, error) {
	if address == l.bound.Advertised() {
		return n.opts.Network.Dial(ctx, "tcp", l.localAddress())
	}
	advertised := func(ctx context.Context) (net.Conn, error) { return n.opts.Network.Dial(ctx, "tcp", address) }
	b := brokerAt(n.opts.Image(), l.Name, address)
	if b == nil || l.Name == n.config.InterBrokerListener() {
		return advertised(ctx)
	}
	bound := func(ctx context.Context) (net.Conn, error) {
		socket, err := n.socketAddress(ctx, b, l.Name)
		if err != nil {
			return nil, err
		}
		return n.opts.Network.Dial(ctx, "tcp", socket)
	}
	first, second, delay := route(advertised), route(bound), secondRouteDelay
	if host, _, _ := net.SplitHostPort(address); onLoopback(host) { // here, that port may belong to another broker or program
		first, second, delay = bound, advertised, dialTimeout/2
	}
	conn, err := firstConnection(ctx, first, second, delay)
	if err != nil {
		return nil, fmt.Errorf("the console's broker cannot reach listener %s of broker %d, at its advertised address %s or at the address that it is bound to: %w",
			l.Name, b.ID, address, err)
	}
	return conn, nil
}

// brokerAt returns the unfenced broker that advertises an address for a listener, or nil.
func brokerAt(img *metadata.Image, listener, address string) *metadata.Broker {
	for _, b := range img.Brokers() {
		if e := endpointOf(b, listener); e != nil && !b.Fenced && net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))) == address {
			return b
		}
	}
	return nil
}

func endpointOf(b *metadata.Broker, listener string) *metadata.BrokerEndpoint {
	if i := slices.IndexFunc(b.Endpoints, func(e metadata.BrokerEndpoint) bool { return e.Name == listener }); i >= 0 {
		return &b.Endpoints[i]
	}
	return nil
}

// socketAddress requests another broker's key listeners, and returns the address at which this machine reaches one of them.
func (n *consoleNode) socketAddress(ctx context.Context, b *metadata.Broker, listener string) (string, error) {
	internal := endpointOf(b, n.config.InterBrokerListener())
	if internal == nil {
		return "", errors.New("the broker has no inter-broker listener")
	}
	listeners, err := n.opts.ListenersOf(ctx, b.ID)
	if err != nil {
		return "", fmt.Errorf("request for its listeners: %v", err) // not %w: a denial of this broker is not one of the user
	}
	return boundAddress(listeners, listener, internal.Host)
}

// boundAddress returns the address of a listener's socket. listeners is the value of that key, and machine is the host at
// which other brokers reach the broker.
func boundAddress(listeners, listener, machine string) (string, error) {
	for _, item := range config.SplitList(listeners) {
		name, address, _ := strings.Cut(item, "://")
		host, port, hasPort := strings.CutLast(address, ":") // Kafka accepts an IPv6 address without brackets
		if !strings.EqualFold(name, listener) || !hasPort {
			continue
		}
		host = strings.Trim(host, "[]")
		switch addr, _ := netip.ParseAddr(host); {
		case port == "0":
			return "", errors.New("the listener has no fixed port")
		case host == "" || addr.IsUnspecified():
			host = machine
		case onLoopback(host) && !onLoopback(machine):
			return "", errors.New("the listener is bound to a loopback address")
		}
		return net.JoinHostPort(host, port), nil
	}
	return "", errors.New("the broker's configuration does not have the listener")
}

func onLoopback(host string) bool { return config.Listener{Host: host}.Loopback() }

// firstConnection tries a second route if the first has failed or has taken some time, and returns the connection that is
// established first. It returns once both attempts have ended.
func firstConnection(ctx context.Context, first, second route, delay time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var conns [2]net.Conn
	var errs [2]error
	done := make(chan struct{})
	try := func(i int, r route) {
		conns[i], errs[i] = r(ctx)
		if errs[i] == nil {
			cancel()
		}
	}
	go func() {
		defer close(done)
		try(0, first)
	}()
	select {
	case <-done:
	case <-time.After(delay):
	}
	errs[1] = ctx.Err()
	if errs[1] == nil {
		try(1, second)
	}
	<-done
	switch {
	case errs[0] != nil && errs[1] != nil:
		return nil, fmt.Errorf("%w; %w", errs[0], errs[1])
	case errs[0] != nil:
		return conns[1], nil
	case errs[1] == nil:
		conns[1].Close()
	}
	return conns[0], nil
}

// localAddress returns an address at which this machine reaches the listener.
func (l clientListener) localAddress() string {
	address := l.bound.Socket.Addr().String()
	_, port, _ := net.SplitHostPort(address)
	switch {
	case !l.addr().IsUnspecified():
		return address
	case l.Family == "6":
		return net.JoinHostPort("::1", port)
	}
	return net.JoinHostPort("127.0.0.1", port)
}
