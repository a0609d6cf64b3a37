package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// A Listener is one entry of listeners, together with its advertised address.
type Listener struct {
	Name       string
	Host       string // "" = all interfaces
	Port       int    // 0 = any free port
	Family     string // "4" or "6" if a listener of the other IP version has the same port; otherwise "", for both
	Protocol   security.Protocol
	Controller bool // listed in controller.listener.names, and so not for clients

	// AdvertisedHost is "" if no host is configured. The machine's canonical name is advertised then. AdvertisedPort is
	// 0 if the port is chosen when the listener is bound.
	AdvertisedHost string
	AdvertisedPort int
}

// Addr returns the host:port to listen on.
func (l Listener) Addr() string { return net.JoinHostPort(l.Host, strconv.Itoa(l.Port)) }

// Loopback reports whether the listener is reachable only from this machine.
func (l Listener) Loopback() bool {
	addr, _ := netip.ParseAddr(l.Host)
	return l.Host == "localhost" || addr.IsLoopback()
}

// Listeners reads listeners, advertised.listeners, listener.security.protocol.map and
// controller.listener.names.
func (b *Broker) Listeners() ([]Listener, error) {
	listeners, err := parseEndpoints("listeners", b.List("listeners"))
	if err != nil {
		return nil, err
	}
	clients := 0
	for i := range listeners {
		l := &listeners[i]
		l.Controller = slices.Contains(b.ControllerListeners(), l.Name)
		if l.Protocol, err = b.ProtocolOf(l.Name); err != nil {
			return nil, err
		}
		if !l.Controller {
			clients++
		}
	}
	if clients > 0 && !b.IsBroker() {
		return nil, fmt.Errorf("listeners=%s: process.roles=controller serves no clients: want only listeners that are listed in controller.listener.names", strings.Join(b.List("listeners"), ","))
	}
	if clients == 0 && b.IsBroker() {
		return nil, fmt.Errorf("listeners=%s: want at least one client listener, which is not listed in controller.listener.names", strings.Join(b.List("listeners"), ","))
	}
	return listeners, b.advertise(listeners)
}

// parseEndpoints parses items of the form NAME://host:port. key is the configuration key that they come from.
func parseEndpoints(key string, items []string) ([]Listener, error) {
	var listeners []Listener
	for _, item := range items {
		l, err := parseEndpoint(item)
		if err != nil {
			return nil, fmt.Errorf("%s: %q: %w", key, item, err)
		}
		for i, other := range listeners {
			if other.Name == l.Name {
				return nil, fmt.Errorf("%s: duplicate listener %s: want each name once", key, l.Name)
			}
			if key != "listeners" || l.Port == 0 || other.Port != l.Port {
				continue
			}
			listeners[i].Family, l.Family = familyOf(items[i]), familyOf(item)
			if both := listeners[i].Family + l.Family; both != "46" && both != "64" {
				return nil, fmt.Errorf("%s: listeners %s and %s share port %d: want each port once", key, other.Name, l.Name, l.Port)
			}
		}
		listeners = append(listeners, l)
	}
	return listeners, nil
}

// familyOf returns the IP version of an endpoint, or "" if its host is not an IP address. As in Kafka, an IPv4 and an
// IPv6 listener may share a port.
func familyOf(item string) string {
	_, address, _ := strings.Cut(item, "://")
	if _, _, ok := cutIPv6Port(address); ok && !strings.HasPrefix(address, "[") {
		return "6"
	}
	switch a, err := netip.ParseAddrPort(address); {
	case err != nil:
		return ""
	case a.Addr().Unmap().Is4():
		return "4"
	}
	return "6"
}

func parseEndpoint(item string) (Listener, error) {
	name, address, ok := strings.Cut(item, "://")
	if !ok || name == "" {
		return Listener{}, errors.New("want NAME://host:port")
	}
	host, port, err := parseHostPort(address)
	if err != nil {
		return Listener{}, fmt.Errorf("want NAME://%w", err)
	}
	return Listener{Name: strings.ToUpper(name), Host: host, Port: port}, nil
}

// The errors of parseHostPort describe the expected form, so that callers can put them after "want".
var (
	errHostPort = errors.New("host:port")
	errPort     = errors.New("host:port with a port of at most 65535")
)

// parseHostPort reads host:port; the host is "" for all interfaces.
func parseHostPort(address string) (host string, port int, err error) {
	host, digits, ok := cutIPv6Port(address)
	if !ok {
		u, err := url.Parse("x://" + address)
		if err != nil || u.Host != address || u.Port() == "" {
			return "", 0, errHostPort
		}
		host, digits = u.Hostname(), u.Port()
	}
	port, err = strconv.Atoi(digits)
	if err != nil || port > 65535 {
		return "", 0, errPort
	}
	if isWildcard(host) {
		host = ""
	}
	return host, port, nil
}

// cutIPv6Port splits an IPv6 address from its port. As in Kafka, the address may have a zone, which a URL would have
// to escape, and the brackets are optional.
func cutIPv6Port(address string) (host, port string, ok bool) {
	host, port, ok = strings.CutLast(address, ":")
	if !ok {
		return "", "", false
	}
	if strings.HasPrefix(host, "[") && strings.HasSuffix(host, "]") {
		host = host[1 : len(host)-1]
	}
	addr, _ := netip.ParseAddr(host)
	return host, port, addr.Is6() && !strings.ContainsAny(addr.Zone(), "[]:/% ") && port != "" && strings.Trim(port, "0123456789") == ""
}

// HTTPListener returns the host:port of gregor.http.listener, or "" if it is disabled.
func (b *Broker) HTTPListener() (string, error) {
	address := b.String("gregor.http.listener")
	if address == "" {
		return "", nil
	}
	host, port, err := parseHostPort(address)
	if err != nil {
		return "", &ValueError{Key: "gregor.http.listener", Value: address, Want: err.Error()}
	}
	return net.JoinHostPort(host, strconv.Itoa(port)), nil
}

func isWildcard(host string) bool { return host == "" || host == "0.0.0.0" || host == "::" }

// advertise sets the advertised address of each listener: its entry in advertised.listeners, or else its own address.
func (b *Broker) advertise(listeners []Listener) error {
	for i := range listeners {
		listeners[i].AdvertisedHost, listeners[i].AdvertisedPort = listeners[i].Host, listeners[i].Port
	}
	items := b.List("advertised.listeners")
	if len(items) == 0 {
		return nil
	}
	advertised, err := parseEndpoints("advertised.listeners", items)
	if err != nil {
		return err
	}
	for _, a := range advertised {
		i := slices.IndexFunc(listeners, func(l Listener) bool { return l.Name == a.Name })
		if i < 0 {
			return fmt.Errorf("advertised.listeners: listener %s is not in listeners", a.Name)
		}
		listeners[i].AdvertisedHost, listeners[i].AdvertisedPort = a.Host, a.Port
	}
	for i := range items {
		if strings.Contains(items[i], "://0.0.0.0:") || strings.Contains(items[i], "://[::]:") || strings.Contains(items[i], "://:::") {
			return fmt.Errorf("advertised.listeners: %q: clients cannot connect to that address: want a host name or address of this machine", items[i])
		}
	}
	return nil
}
