package launch

import (
	"context"
	"net"
	"strconv"
	"sync"

	"github.com/gregor-kafka/gregor/internal/broker/hostenv"
)

// ReservedPorts is the host's network with free ports that are already bound. The nodes of a cluster must know each
// other's ports before they start, and a port that was released in between could go to another process.
type ReservedPorts struct {
	hostenv.Network
	listeners sync.Map // by port, as text
}

// NewReservedPorts returns a network that has no reserved port yet.
func NewReservedPorts() *ReservedPorts { return &ReservedPorts{Network: hostenv.DefaultNetwork()} }

// Reserve binds count free ports of host. They stay bound until the process exits or a node that uses them stops.
func (r *ReservedPorts) Reserve(host string, count int) (ports []int, _ error) {
	for len(ports) < count {
		l, err := r.Network.Listen(context.Background(), "tcp", net.JoinHostPort(host, "0"))
		if err != nil {
			return nil, err
		}
		port := l.Addr().(*net.TCPAddr).Port
		if _, taken := r.listeners.LoadOrStore(strconv.Itoa(port), l); taken { // on another host address
			defer l.Close()
			continue
		}
		ports = append(ports, port)
	}
	return ports, nil
}

// Listen returns the listener of a reserved port, and binds any other address.
func (r *ReservedPorts) Listen(ctx context.Context, network, address string) (net.Listener, error) {
	if _, port, err := net.SplitHostPort(address); err == nil {
		if l, ok := r.listeners.LoadAndDelete(port); ok {
			return l.(net.Listener), nil
		}
	}
	return r.Network.Listen(ctx, network, address)
}
