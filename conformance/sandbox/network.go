//go:build linux

package sandbox

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
)

// gateway is the address of a network's bridge and DNS server.
const gateway = "10.88.0.1"

// A Network connects containers, as a network of Docker Compose does. It is a bridge in a network namespace of its
// own, with a DNS server that knows the names of the running containers.
type Network struct {
	namespace namespace
	dns       net.PacketConn

	mu      sync.Mutex
	count   int                   // of the containers that were ever connected
	members map[*Container]string // the bridge's interface for each running container
}

// NewNetwork creates a network. Closing the image closes it.
func (im *Image) NewNetwork() (_ *Network, err error) {
	n := &Network{members: map[*Container]string{}}
	if n.namespace, err = newNamespace(); err != nil {
		return nil, err
	}
	// Without a fixed address, the bridge's address would change with its ports.
	err = n.namespace.ip("link set lo up", "link add br0 address "+macAddress(netip.MustParseAddr(gateway))+" type bridge", "address add "+gateway+"/16 dev br0", "link set br0 up")
	if err == nil {
		err = n.namespace.enter(func() (err error) {
			n.dns, err = net.ListenPacket("udp4", gateway+":53")
			return err
		})
	}
	if err != nil {
		n.namespace.close()
		return nil, err
	}
	go n.serveDNS()
	im.mu.Lock()
	defer im.mu.Unlock()
	im.networks = append(im.networks, n)
	return n, nil
}

// Close releases the network. Its containers must be closed separately.
func (n *Network) Close() {
	n.dns.Close()
	n.namespace.close()
}

// macAddress derives a hardware address from an IP address, so that ARP caches stay valid when an address is reused.
func macAddress(ip netip.Addr) string {
	return net.HardwareAddr(append([]byte{2, 0}, ip.AsSlice()...)).String()
}

// connect gives a container its namespace and address.
func (n *Network) connect(c *Container) (err error) {
	n.mu.Lock()
	n.count++
	number := n.count
	n.mu.Unlock()
	c.IP = fmt.Sprintf("10.88.%d.%d", number/250, number%250+2)
	ip := netip.MustParseAddr(c.IP)
	if c.namespace, err = newNamespace(); err != nil {
		return err
	}
	port := fmt.Sprintf("veth%d", number)
	err = n.namespace.ip(
		fmt.Sprintf("link add %s type veth peer name eth0 address %s netns %s", port, macAddress(ip), c.namespace.path()),
		"link set "+port+" master br0 up")
	if err != nil {
		return err
	}
	err = c.namespace.ip("link set lo up", "address add "+c.IP+"/16 dev eth0", "link set eth0 up", "route add default via "+gateway)
	n.mu.Lock()
	defer n.mu.Unlock()
	n.members[c] = port
	return err
}

// disconnect makes the names and the address of a container unreachable.
func (n *Network) disconnect(c *Container) {
	n.mu.Lock()
	port, ok := n.members[c]
	delete(n.members, c)
	n.mu.Unlock()
	if ok {
		_ = n.namespace.ip("link set " + port + " down") // fails if the network is closed
	}
}

// Lookup returns the addresses of the running containers that have a name, in ascending order.
func (n *Network) Lookup(name string) (addresses []netip.Addr) {
	name = strings.TrimSuffix(name, ".")
	n.mu.Lock()
	defer n.mu.Unlock()
	for c := range n.members {
		if slices.ContainsFunc(append([]string{c.spec.Name, c.Hostname}, c.spec.Aliases...), func(s string) bool { return s != "" && strings.EqualFold(s, name) }) {
			addresses = append(addresses, netip.MustParseAddr(c.IP))
		}
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	return addresses
}

// Dial connects from the bridge to a container, by name or IP address, as Docker's proxy does for a published port.
func (n *Network) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return n.dial(ctx, n.namespace, network, address)
}

// Enter calls f on a thread in the bridge's network namespace. The sockets that f opens and the processes that it
// starts stay in that namespace, where containers reach them at 10.88.0.1.
func (n *Network) Enter(f func() error) error { return n.namespace.enter(f) }

func (n *Network) dial(ctx context.Context, from namespace, network, address string) (conn net.Conn, _ error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	found := n.Lookup(host)
	if host == "localhost" || host == "" {
		host = "127.0.0.1"
	} else if found != nil {
		host = found[0].String()
	} else if _, err := netip.ParseAddr(host); err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}}
	}
	err = from.enter(func() (err error) { // for a single address, the dialer opens the socket on the calling goroutine
		conn, err = new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(host, port))
		return err
	})
	return conn, err
}
