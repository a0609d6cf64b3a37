package hostenv

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"sync"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
)

// A Listener is a bound socket with its advertised endpoint.
type Listener struct {
	Name     string
	Socket   net.Listener
	Endpoint metadata.BrokerEndpoint
}

// Listen binds either the client listeners or the controller listeners. On error no socket stays bound.
func Listen(ctx context.Context, network Network, c *config.Broker, controllers bool) ([]Listener, error) {
	configured, err := c.Listeners()
	if err != nil {
		return nil, err
	}
	var bound []Listener
	name := sync.OnceValues(network.Name)
	for _, l := range configured {
		if l.Controller != controllers {
			continue
		}
		ln, err := network.Listen(ctx, "tcp"+l.Family, l.Addr())
		if err != nil {
			CloseAll(bound)
			return nil, fmt.Errorf("listener %s: %w", l.Name, err)
		}
		endpoint, err := endpointOf(l, ln.Addr(), name)
		bound = append(bound, Listener{l.Name, ln, endpoint})
		if err != nil {
			CloseAll(bound)
			return nil, err
		}
	}
	return bound, nil
}

// CloseAll closes the sockets, which may be closed already.
func CloseAll(listeners []Listener) {
	for _, l := range listeners {
		l.Socket.Close()
	}
}

// endpointOf returns the advertised endpoint of a listener that is bound to addr. name supplies the machine's host
// name.
func endpointOf(l config.Listener, addr net.Addr, name func() (string, error)) (metadata.BrokerEndpoint, error) {
	host, port := l.AdvertisedHost, l.AdvertisedPort
	if host == "" {
		var err error
		if host, err = name(); err != nil {
			return metadata.BrokerEndpoint{}, errors.New("listener " + l.Name + ": cannot determine this machine's host name; set advertised.listeners")
		}
	}
	if port == 0 {
		bound, err := netip.ParseAddrPort(addr.String())
		if err != nil {
			return metadata.BrokerEndpoint{}, fmt.Errorf("listener %s: %w", l.Name, err)
		}
		port = int(bound.Port())
	}
	e := metadata.BrokerEndpoint{Name: l.Name, Host: host, Port: uint16(port), SecurityProtocol: int16(l.Protocol)}
	return e, nil
}

// Advertised returns the advertised host:port.
func (l *Listener) Advertised() string {
	return net.JoinHostPort(l.Endpoint.Host, strconv.Itoa(int(l.Endpoint.Port)))
}
