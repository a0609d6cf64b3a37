package envconfig

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

const controllerNamesKey = "controller.listener.names"

// An endpoint is an item of listeners or advertised.listeners. Package config reports malformed ones.
type endpoint struct{ name, host, port string }

func (t *translation) endpoints(key string) (list []endpoint) {
	for _, item := range t.list(key) {
		name, address, _ := strings.Cut(item, "://")
		host, port := splitAddress(address)
		list = append(list, endpoint{strings.ToUpper(name), host, port})
	}
	return list
}

func splitAddress(address string) (host, port string) {
	colon := strings.LastIndexByte(address, ':')
	return strings.Trim(address[:max(colon, 0)], "[]"), address[colon+1:]
}

func hasListener(list []endpoint, name string) bool {
	return slices.ContainsFunc(list, func(e endpoint) bool { return e.name == name })
}

func (t *translation) controllerNames() []string {
	names := t.list(controllerNamesKey)
	for i := range names {
		names[i] = strings.ToUpper(names[i])
	}
	return names
}

// listenerNames returns the node's listeners, and those through which it connects to controllers.
func (t *translation) listenerNames() (names []string) {
	for _, e := range t.endpoints(listenersKey) {
		names = append(names, e.name)
	}
	for _, name := range t.controllerNames() {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// protocolOf returns the security protocol of a listener, or PLAINTEXT if it has none.
func (t *translation) protocolOf(listener string) security.Protocol {
	word := listener
	for _, item := range t.list(protocolsKey) {
		if name, protocol, _ := strings.Cut(strings.ToUpper(item), ":"); strings.TrimSpace(name) == listener {
			word = strings.TrimSpace(protocol)
		}
	}
	if protocol, ok := security.ParseProtocol(word); ok {
		return protocol
	}
	return security.Plaintext
}

// httpsListenerNames returns the names under which the HTTP listeners that use TLS read their ssl.* keys.
func (t *translation) httpsListenerNames() (names []string) {
	for _, service := range []string{"http", "registry"} {
		if strings.EqualFold(t.value("gregor."+service+".tls"), "true") {
			names = append(names, "gregor_"+service)
		}
	}
	return names
}

func (t *translation) usesTLS() bool {
	return slices.ContainsFunc(t.listenerNames(), func(name string) bool { return t.protocolOf(name).TLS() })
}

// bindHost returns the host to listen on for an advertised host. In a container that is every interface, because a
// published port does not arrive on the loopback interface.
func (t *translation) bindHost(advertised string) string {
	switch address, _ := netip.ParseAddr(advertised); {
	case t.inImage:
	case advertised == "localhost":
		return "127.0.0.1"
	case address.IsLoopback():
		return advertised
	}
	return ""
}

func (t *translation) listener(name, advertisedHost, port string) string {
	return name + "://" + net.JoinHostPort(t.bindHost(advertisedHost), port)
}

// defaultListeners completes listeners, advertised.listeners and the keys that refer to them.
func (t *translation) defaultListeners() {
	t.defaultLocalListeners()
	t.replaceAdvertisedHost()
	if advertised := t.endpoints(advertisedKey); len(advertised) > 0 && t.value(listenersKey) == "" {
		var items []string
		for _, e := range advertised {
			if e.port != "" { // a malformed item is reported once, as part of advertised.listeners
				items = append(items, t.listener(e.name, e.host, e.port))
			}
		}
		if len(items) > 0 {
			t.setListeners(items, t.settings[advertisedKey].Source)
		}
	}
	if t.value(listenersKey) == "" {
		host := "localhost"
		if t.hasOthers() {
			host = ""
		}
		var items []string
		if !t.onlyController() {
			items = append(items, t.listener("PLAINTEXT", host, "9092"))
			if t.inImage && !t.hasOthers() && !t.bitnami && t.fileName == "" { // otherwise the images advertise the host name
				t.setDefault(advertisedKey, "PLAINTEXT://localhost:9092", "")
			}
		}
		t.setListeners(items, "")
	}
	listeners := t.endpoints(listenersKey)
	if hasListener(listeners, "CONTROLLER") {
		t.setDefault(controllerNamesKey, "CONTROLLER", "")
	}
	if t.bitnami && hasListener(listeners, "INTERNAL") && !hasListener(listeners, "PLAINTEXT") && t.value("security.inter.broker.protocol") == "" {
		t.setDefault("inter.broker.listener.name", "INTERNAL", "")
	}
	t.defaultController()
}

// replaceAdvertisedHost turns the keys that Kafka 3.0 removed in favor of advertised.listeners into that key. Compose
// files for wurstmeister/kafka often have no other address.
func (t *translation) replaceAdvertisedHost() {
	host, port := t.settings["advertised.host.name"], t.settings["advertised.port"]
	if host.Value == "" || t.value(advertisedKey) != "" || t.value(listenersKey) != "" {
		return
	}
	own := cmp.Or(t.value("port"), "9092")
	t.set(listenersKey, t.listener("PLAINTEXT", host.Value, own), t.settings["port"].Source)
	t.set(advertisedKey, "PLAINTEXT://"+net.JoinHostPort(host.Value, cmp.Or(port.Value, own)), strings.Trim(host.Source+", "+port.Source, ", "))
	for _, key := range []string{"advertised.host.name", "advertised.port", "port"} {
		delete(t.settings, key)
	}
}

// setListeners sets listeners, and adds the controller listener that the node's entry among the voters implies.
func (t *translation) setListeners(items []string, source string) {
	name := "CONTROLLER"
	if names := t.controllerNames(); len(names) > 0 {
		name = names[0]
	}
	for _, voter := range t.list(votersKey) {
		id, address, _ := strings.Cut(voter, "@")
		host, port, err := net.SplitHostPort(address)
		if err == nil && id == t.nodeID() && !slices.ContainsFunc(items, func(item string) bool { return strings.HasPrefix(item, name+"://") }) {
			items = append(items, t.listener(name, host, port))
		}
	}
	if len(items) > 0 {
		t.set(listenersKey, strings.Join(items, ","), source)
	}
}

// defaultLocalListeners applies the defaults of confluent-local. Only that image accepts the listener PLAINTEXT_HOST
// without an entry in listener.security.protocol.map.
func (t *translation) defaultLocalListeners() {
	const host = "PLAINTEXT_HOST"
	named := slices.Concat(t.endpoints(listenersKey), t.endpoints(advertisedKey))
	if !hasListener(named, host) || t.value(protocolsKey) != "" {
		return
	}
	t.set(protocolsKey, "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT", "")
	t.setDefault("group.initial.rebalance.delay.ms", "0", "")
	if !t.inImage || !hasListener(named, "PLAINTEXT") {
		return
	}
	t.setDefault(advertisedKey, "PLAINTEXT://localhost:29092,PLAINTEXT_HOST://localhost:9092", "")
	if t.value(listenersKey) == "" {
		t.setListeners([]string{"PLAINTEXT://:29092", "PLAINTEXT_HOST://:9092"}, "")
	}
}

// defaultController completes the keys of a node that is the only controller.
func (t *translation) defaultController() {
	names, listeners := t.controllerNames(), t.endpoints(listenersKey)
	i := slices.IndexFunc(listeners, func(e endpoint) bool { return len(names) > 0 && e.name == names[0] })
	if i < 0 {
		return
	}
	voters := t.list(votersKey)
	if len(voters) == 1 && t.nodeID() == "" && !t.onlyBroker() {
		id, _, _ := strings.Cut(voters[0], "@")
		t.set("node.id", id, t.settings[votersKey].Source)
	}
	if len(t.controllers()) == 0 && t.onlyController() { // the default of Bitnami's image
		t.set(bootstrapKey, net.JoinHostPort(cmp.Or(listeners[i].host, "localhost"), listeners[i].port), "")
	}
}

// defaultQuorum turns Bitnami's list of initial controllers into controller.quorum.bootstrap.servers, whose controllers
// are the initial voters of a new cluster. The directory IDs are not needed, because each node generates its own.
func (t *translation) defaultQuorum(own imageVariables) {
	const name = "KAFKA_INITIAL_CONTROLLERS"
	if own[name] == "" {
		return
	}
	var addresses []string
	listed := false
	for item := range strings.SplitSeq(strings.Trim(own[name], ", \n"), ",") {
		id, rest, _ := strings.Cut(strings.TrimSpace(item), "@")
		address := rest[:max(strings.LastIndexByte(rest, ':'), 0)]
		if _, _, err := net.SplitHostPort(address); err != nil {
			t.fail(t.nameOf(name), "%q: want ID@HOST:PORT:DIRECTORY-ID", item)
			return
		}
		addresses, listed = append(addresses, address), listed || id == t.nodeID()
	}
	switch {
	case len(t.list(votersKey)) > 0:
		t.warn(t.nameOf(name), "no effect, because %s sets %s", t.sourceOf(votersKey), votersKey)
	case listed || len(t.controllers()) == 0:
		t.set(bootstrapKey, strings.Join(addresses, ","), t.nameOf(name))
	}
}
