package testcluster

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
)

const (
	advertisedKey = "advertised.listeners"
	protocolsKey  = "listener.security.protocol.map"

	loopback = "127.0.0.1"

	controllerListener = "CONTROLLER"

	// ownListener connects the brokers to each other and to Layout.Admin, whatever a test does to the other listeners.
	ownListener = "GREGOR"
)

// A listener exists on every node.
type listener struct {
	name, protocol, host string
	ports                []int // by node; 0 stands for a free one until the layout has chosen it
}

func (l listener) usesTLS() bool  { return strings.HasSuffix(l.protocol, "SSL") }
func (l listener) usesSASL() bool { return strings.HasPrefix(l.protocol, "SASL") }

func (l listener) address(node int) string {
	return net.JoinHostPort(l.host, strconv.Itoa(l.ports[node]))
}

// advertised returns the address for clients, which cannot connect to a wildcard.
func (l listener) advertised(node int) string {
	if l.host == "" || net.ParseIP(l.host).IsUnspecified() {
		l.host = loopback
	}
	return l.address(node)
}

// pairs parses a list of NAME:VALUE or NAME://VALUE. The names are in upper case.
func pairs(list string) map[string]string {
	values := map[string]string{}
	for pair := range strings.SplitSeq(list, ",") {
		if name, value, ok := strings.Cut(strings.TrimSpace(pair), ":"); ok {
			values[strings.ToUpper(name)] = strings.TrimPrefix(value, "//")
		}
	}
	return values
}

// clientListeners returns the listeners that the test has asked for.
func (s Spec) clientListeners() (list []listener, _ error) {
	mapped := pairs(s.Settings[protocolsKey])
	if len(s.Listeners) == 0 {
		name := s.defaultProtocol()
		l := listener{name: name, protocol: cmp.Or(mapped[name], name), host: loopback, ports: slices.Clone(s.Ports)}
		err := l.checkPorts(s.Nodes)
		return []listener{l}, err
	}
	if len(s.Ports) > 0 {
		return nil, errors.New("ports and listeners cannot be combined; write the ports into the listeners, as in PLAINTEXT://localhost:9092")
	}
	for _, text := range s.Listeners {
		l, err := parseListener(text, mapped)
		if err == nil {
			err = l.checkPorts(s.Nodes)
		}
		if err != nil {
			return nil, fmt.Errorf("listener %q: %w", text, err)
		}
		list = append(list, l)
	}
	return list, nil
}

func (s Spec) defaultProtocol() string {
	switch hasUsers := len(s.Users) > 0; {
	case hasUsers && s.TLS:
		return "SASL_SSL"
	case hasUsers:
		return "SASL_PLAINTEXT"
	case s.TLS:
		return "SSL"
	}
	return "PLAINTEXT"
}

func parseListener(text string, mapped map[string]string) (listener, error) {
	name, address, hasAddress := strings.Cut(text, "://")
	name = strings.ToUpper(name)
	l := listener{name: name, protocol: strings.ToUpper(cmp.Or(mapped[name], name)), host: loopback}
	if name == controllerListener || name == ownListener {
		return l, errors.New("gregor adds that listener itself, so leave it out")
	}
	if !slices.Contains([]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}, l.protocol) {
		return l, fmt.Errorf("want PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL or a name from the setting %s, optionally followed by ://HOST:PORT", protocolsKey)
	}
	if !hasAddress {
		return l, nil
	}
	host, ports, err := net.SplitHostPort(address)
	if err != nil {
		return l, err
	}
	l.host = host
	for text := range strings.SplitSeq(ports, ",") {
		port, err := strconv.Atoi(text)
		if err != nil {
			return l, fmt.Errorf("%q is not a port", text)
		}
		l.ports = append(l.ports, port)
	}
	return l, nil
}

// checkPorts requires a port for each node. Without any, all nodes get free ones.
func (l *listener) checkPorts(nodes int) error {
	if len(l.ports) == 0 {
		l.ports = make([]int, nodes)
	}
	outOfRange := slices.Min(l.ports) < 0 || slices.Max(l.ports) > 65535
	if len(l.ports) != nodes || outOfRange {
		return fmt.Errorf("the ports are %v: want %d, one for each node, from 1 to 65535 or 0 for a free one", l.ports, nodes)
	}
	return nil
}
