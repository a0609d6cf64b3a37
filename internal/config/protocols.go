package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config/mode"
	"github.com/gregor-kafka/gregor/internal/support/security"
)

const protocolMapKey = "listener.security.protocol.map"

// ControllerListener returns the name of the listener through which this node connects to controllers, which is the first of
// controller.listener.names. It returns "" if there is none.
func (b *Broker) ControllerListener() string {
	names := b.ControllerListeners()
	if len(names) == 0 {
		return ""
	}
	return names[0]
}

// ControllerListeners returns controller.listener.names.
func (b *Broker) ControllerListeners() []string {
	names, _ := b.Get("controller.listener.names")
	return SplitList(strings.ToUpper(names))
}

// InterBrokerListener returns the name of the listener through which brokers connect to each other.
func (b *Broker) InterBrokerListener() string {
	return strings.ToUpper(cmp.Or(b.String("inter.broker.listener.name"), b.String("security.inter.broker.protocol")))
}

// ProtocolOf returns the security protocol of a listener of this or another node. An unmapped controller listener
// defaults to PLAINTEXT only if no listener is secured, because it would otherwise bypass the security of the others.
func (b *Broker) ProtocolOf(listener string) (security.Protocol, error) {
	protocols, err := parseProtocolMap(b.String(protocolMapKey))
	protocol, named := protocols[listener]
	if named || err != nil {
		return protocol, err
	}
	secured := slices.ContainsFunc(append(b.List("listeners"), b.ControllerListeners()...), func(item string) bool {
		name, _, _ := strings.Cut(item, "://")
		return protocols[strings.ToUpper(name)] != security.Plaintext
	})
	if secured || !slices.Contains(b.ControllerListeners(), listener) {
		return 0, fmt.Errorf("listeners: no protocol for listener %s: add %[1]s:PLAINTEXT (or SSL, SASL_PLAINTEXT or SASL_SSL) to %s", listener, protocolMapKey)
	}
	return security.Plaintext, nil
}

// parseProtocolMap reads NAME:PROTOCOL,... and skips empty items. A name may be repeated with the same protocol. Kafka
// also accepts different protocols and uses the last, which could turn off a listener's security unnoticed.
func parseProtocolMap(text string) (map[string]security.Protocol, error) {
	protocols := make(map[string]security.Protocol)
	for _, item := range SplitList(text) {
		if item == "" {
			continue
		}
		name, word, _ := strings.Cut(strings.ToUpper(item), ":")
		name = strings.TrimSpace(name)
		protocol, ok := security.ParseProtocol(strings.TrimSpace(word))
		if first, twice := protocols[name]; !ok || name == "" || twice && first != protocol {
			return nil, fmt.Errorf("%s=%s: %q: want NAME:PROTOCOL with each name once, where PROTOCOL is PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", protocolMapKey, text, item)
		}
		protocols[name] = protocol
	}
	return protocols, nil
}

// HasOthers reports whether the configuration names another node.
func (b *Broker) HasOthers() bool {
	return b.Mode() == mode.Observer || b.Mode().Controller() && b.namedControllers() > 1
}

// protocolErrors checks the security settings of the listeners, and the keys that refer to listeners. (Kafka:
// KafkaConfig.validateValues.)
func (b *Broker) protocolErrors(listeners []Listener) (errs []error) {
	names := b.ControllerListeners()
	for _, l := range listeners {
		names = append(names, l.Name)
	}
	for _, name := range names {
		errs = append(errs, b.checkChannel(name))
	}
	for _, name := range b.List("early.start.listeners") {
		if !slices.Contains(names, strings.ToUpper(name)) {
			errs = append(errs, &ValueError{Key: "early.start.listeners", Value: name, Want: "listener names from listeners or controller.listener.names"})
		}
	}
	const delayKey = "connection.failed.authentication.delay.ms"
	if idle := b.Long("connections.max.idle.ms"); b.IsSet(delayKey) && idle >= 0 && b.Long(delayKey) >= idle {
		errs = append(errs, &ValueError{Key: delayKey, Value: b.static[delayKey], Want: fmt.Sprintf("less than connections.max.idle.ms, which is %d", idle)})
	}
	return append(errs, b.checkInterBroker(listeners), b.checkControllerMechanism())
}

func (b *Broker) checkChannel(listener string) error {
	const key, standard = "principal.builder.class", "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"
	if c := b.Channel(listener); c.String(key) != standard {
		return &ValueError{Key: c.Name(key), Value: c.String(key), Want: standard + "; gregor cannot load Java classes, so map names with ssl.principal.mapping.rules"}
	}
	_, err := b.ProtocolOf(listener)
	return err
}

// checkInterBroker checks the inter-broker listener. Unlike Kafka, it does not require one on a node whose
// configuration names no other node.
func (b *Broker) checkInterBroker(listeners []Listener) error {
	const nameKey, mechanismKey = "inter.broker.listener.name", "sasl.mechanism.inter.broker.protocol"
	name := b.InterBrokerListener()
	i := slices.IndexFunc(listeners, func(l Listener) bool { return l.Name == name && !l.Controller })
	switch enabled := b.Channel(name).List("sasl.enabled.mechanisms"); {
	case b.String(nameKey) != "" && b.IsSet("security.inter.broker.protocol"):
		return fmt.Errorf("%s and security.inter.broker.protocol are both set: remove one of them", nameKey)
	case !b.IsBroker() || !b.HasOthers():
	case i < 0:
		return &ValueError{Key: nameKey, Value: name, Want: "the name of an entry in listeners that is not a controller listener"}
	case listeners[i].Protocol.SASL() && !slices.Contains(enabled, b.String(mechanismKey)):
		return &ValueError{Key: mechanismKey, Value: b.String(mechanismKey), Want: fmt.Sprintf("one of sasl.enabled.mechanisms of listener %s: %s", name, strings.Join(enabled, ", "))}
	}
	return nil
}

// checkControllerMechanism rejects SCRAM between controllers, with which the quorum could never elect a leader
// (KAFKA-15513).
func (b *Broker) checkControllerMechanism() error {
	const key = "sasl.mechanism.controller.protocol"
	if !b.Mode().Controller() || !b.HasOthers() || !strings.HasPrefix(b.String(key), "SCRAM-") {
		return nil
	}
	if protocol, err := b.ProtocolOf(b.ControllerListener()); !protocol.SASL() {
		return err
	}
	return &ValueError{Key: key, Value: b.String(key), Want: "PLAIN, OAUTHBEARER or TLS client certificates: SCRAM credentials are stored in the metadata log, which the controllers can replicate only after they have authenticated"}
}
