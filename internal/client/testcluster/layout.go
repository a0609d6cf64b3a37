package testcluster

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/launch"
	"github.com/gregor-kafka/gregor/internal/security/acl"
)

// A Layout has the IDs, addresses and settings of a cluster's nodes. A node is identified by its position in IDs.
type Layout struct {
	IDs []int

	// CAFile is the certificate that clients must trust. ClientCertFile has the key and the certificate of CN=client. Both are
	// in PEM format, and are "" without TLS or if the settings name another keystore.
	CAFile, ClientCertFile string

	// Release frees the ports. Until then, no other test gets those of a stopped node.
	Release func()

	spec            Spec
	clients         []listener
	own, controller listener // own has no name in a cluster with only the default listener
	serverCertFile  string
	password        string // of ownUser
	bindings        []acl.Binding
}

// NewLayout checks a spec, chooses the free ports, and writes any certificates to dir.
func NewLayout(spec Spec, dir string) (_ *Layout, err error) {
	if spec, err = spec.normalized(); err != nil {
		return nil, err
	}
	l := &Layout{IDs: spec.NodeIDs, spec: spec}
	if l.clients, err = spec.clientListeners(); err != nil {
		return nil, err
	}
	l.controller = listener{name: controllerListener, protocol: "PLAINTEXT", host: loopback, ports: make([]int, spec.Nodes)}
	if err := l.prepareSecurity(dir); err != nil {
		return nil, err
	}
	if err := l.choosePorts(); err != nil {
		return nil, err
	}
	return l, nil
}

func (l *Layout) choosePorts() error {
	var free []*int
	taken := map[string]bool{}
	for _, each := range append([]listener{l.own, l.controller}, l.clients...) {
		for node, port := range each.ports {
			if port == 0 {
				free = append(free, &each.ports[node])
				continue
			}
			if taken[each.address(node)] {
				return fmt.Errorf("port %d is given twice", port)
			}
			taken[each.address(node)] = true
		}
	}
	addresses, release, err := ReserveAddresses(len(free))
	if err != nil {
		return fmt.Errorf("cannot find free ports: %w", err)
	}
	l.Release = release
	for i, port := range free {
		*port = int(netip.MustParseAddrPort(addresses[i]).Port())
	}
	return nil
}

func (l *Layout) isCluster() bool { return len(l.IDs) > 1 }

// brokerListeners begins with the listener whose addresses are the bootstrap servers.
func (l *Layout) brokerListeners() []listener {
	if l.own.name == "" {
		return l.clients
	}
	return append(slices.Clip(l.clients), l.own)
}

// advertised returns the address at which clients reach a listener of a node.
func (l *Layout) advertised(each listener, node int) string {
	return cmp.Or(pairs(l.spec.Settings[advertisedKey])[each.name], each.advertised(node))
}

// Bootstrap returns the addresses of all nodes, separated by commas, for each listener that the test has asked for.
func (l *Layout) Bootstrap() map[string]string {
	all := map[string]string{}
	for _, each := range l.clients {
		all[each.name] = strings.Join(l.addresses(each), ",")
	}
	return all
}

// Addresses returns the address of each node's first listener.
func (l *Layout) Addresses() []string { return l.addresses(l.clients[0]) }

func (l *Layout) addresses(each listener) (list []string) {
	for node := range l.IDs {
		list = append(list, l.advertised(each, node))
	}
	return list
}

// Settings returns the server.properties of a node, except for its directory.
func (l *Layout) Settings(node int) map[string]string {
	all := map[string]string{
		"gregor.console.enable":                 "false", // nobody would see its link
		"controller.quorum.election.timeout.ms": "100",   // the first election waits this long
		"node.id":                               strconv.Itoa(l.IDs[node]),
	}
	var listeners, advertised []string
	for _, each := range l.brokerListeners() {
		listeners = append(listeners, each.name+"://"+each.address(node))
		advertised = append(advertised, each.name+"://"+l.advertised(each, node))
	}
	if l.isCluster() {
		var voters []string
		for i, id := range l.IDs {
			voters = append(voters, fmt.Sprintf("%d@%s", id, l.controller.address(i)))
		}
		for _, setting := range launch.QuorumSettings(voters) {
			key, value, _ := strings.Cut(setting, "=")
			all[key] = value
		}
		listeners = append(listeners, controllerListener+"://"+l.controller.address(node))
	}
	all["listeners"] = strings.Join(listeners, ",")
	if l.own.name == "" {
		maps.Copy(all, l.spec.Settings)
		return all
	}
	l.addSecurityDefaults(all)
	maps.Copy(all, l.spec.Settings)

	// These lists need gregor's entries beside those of the test.
	all[advertisedKey] = strings.Join(advertised, ",")
	all[protocolsKey] = l.protocolMap()
	all["super.users"] = strings.TrimSuffix("User:"+ownUser+";"+l.spec.Settings["super.users"], ";")
	return all
}

func (l *Layout) protocolMap() string {
	protocols := pairs(l.spec.Settings[protocolsKey])
	for _, each := range l.brokerListeners() {
		protocols[each.name] = each.protocol
	}
	if l.isCluster() {
		protocols[controllerListener] = l.controller.protocol
	}
	var list []string
	for _, name := range slices.Sorted(maps.Keys(protocols)) {
		list = append(list, name+":"+protocols[name])
	}
	return strings.Join(list, ",")
}
