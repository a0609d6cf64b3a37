package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/gregor-kafka/gregor/internal/security"
)

const protocolMapKey = "listener.security.protocol.map"

// ControllerListeners returns controller.listener.names. Controllers are reached by the first.
func (b *Broker) ControllerListeners() []string {
	names, _ := b.Get("controller.listener.names")
	return SplitList(strings.ToUpper(names))
}

// InterBrokerListener returns the name of the listeners by which brokers reach each other.
func (b *Broker) InterBrokerListener() string {
	return strings.ToUpper(cmp.Or(b.String("inter.broker.listener.name"), b.String("security.inter.broker.protocol")))
}

// ProtocolOf returns the protocol of a listener, of this node or of others. That of controllers is PLAINTEXT without a word only
// where nothing else is secured: it would be the way around the rest.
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
		return 0, fmt.Errorf("listeners: no protocol for listener %s: want %[1]s:PLAINTEXT, or SSL, SASL_PLAINTEXT or SASL_SSL, in %s", listener, protocolMapKey)
	}
	return security.Plaintext, nil
}

// parseProtocolMap reads NAME:PROTOCOL,...
func parseProtocolMap(text string) (map[string]security.Protocol, error) {
	protocols := make(map[string]security.Protocol)
	for _, item := range SplitList(text) {
		name, word, _ := strings.Cut(strings.ToUpper(item), ":")
		name = strings.TrimSpace(name)
		protocol, ok := security.ParseProtocol(strings.TrimSpace(word))
		if _, twice := protocols[name]; !ok || name == "" || twice {
			return nil, fmt.Errorf("%s=%s: %q: want NAME:PROTOCOL with each name once, and PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", protocolMapKey, text, item)
		}
		protocols[name] = protocol
	}
	return protocols, nil
}

// HasOthers reports whether the configuration names another node.
func (b *Broker) HasOthers() bool {
	return b.Membership() == Observes || b.Membership() == Votes && b.namedControllers() > 1
}

// checkProtocols holds the rules of listeners that other keys name. (Kafka: KafkaConfig.validateValues.)
func (b *Broker) checkProtocols(listeners []Listener) error {
	names := b.ControllerListeners()
	for _, l := range listeners {
		names = append(names, l.Name)
	}
	for _, name := range names {
		if err := b.checkChannel(name); err != nil {
			return err
		}
	}
	for _, name := range b.List("early.start.listeners") {
		if !slices.Contains(names, strings.ToUpper(name)) {
			return &ValueError{Key: "early.start.listeners", Value: name, Want: "names of listeners or controller.listener.names"}
		}
	}
	const delayKey = "connection.failed.authentication.delay.ms"
	if idle := b.Long("connections.max.idle.ms"); b.IsSet(delayKey) && idle >= 0 && b.Long(delayKey) >= idle {
		return &ValueError{Key: delayKey, Value: b.static[delayKey], Want: fmt.Sprintf("less than connections.max.idle.ms, which is %d", idle)}
	}
	return cmp.Or(b.checkInterBroker(listeners), b.checkControllerLogin())
}

func (b *Broker) checkChannel(listener string) error {
	const key, standard = "principal.builder.class", "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"
	if c := b.Channel(listener); c.String(key) != standard {
		return &ValueError{Key: c.Name(key), Value: c.String(key), Want: standard + "; classes of Java cannot be loaded, see ssl.principal.mapping.rules"}
	}
	_, err := b.ProtocolOf(listener)
	return err
}

// checkInterBroker asks nothing of a node that names no other; Kafka does.
func (b *Broker) checkInterBroker(listeners []Listener) error {
	const nameKey, mechanismKey = "inter.broker.listener.name", "sasl.mechanism.inter.broker.protocol"
	name := b.InterBrokerListener()
	i := slices.IndexFunc(listeners, func(l Listener) bool { return l.Name == name && !l.Controller })
	switch enabled := b.Channel(name).List("sasl.enabled.mechanisms"); {
	case b.String(nameKey) != "" && b.IsSet("security.inter.broker.protocol"):
		return fmt.Errorf("%s and security.inter.broker.protocol are set: want one of them", nameKey)
	case !b.IsBroker() || !b.HasOthers():
	case i < 0:
		return &ValueError{Key: nameKey, Value: name, Want: "one of listeners that is not for controllers"}
	case listeners[i].Protocol.SASL() && !slices.Contains(enabled, b.String(mechanismKey)):
		return &ValueError{Key: mechanismKey, Value: b.String(mechanismKey), Want: fmt.Sprintf("one of sasl.enabled.mechanisms of listener %s: %s", name, strings.Join(enabled, ", "))}
	}
	return nil
}

// checkControllerLogin refuses what could never elect a leader. (KAFKA-15513)
func (b *Broker) checkControllerLogin() error {
	const key = "sasl.mechanism.controller.protocol"
	if b.Membership() != Votes || !b.HasOthers() || !strings.HasPrefix(b.String(key), "SCRAM-") {
		return nil
	}
	if protocol, err := b.ProtocolOf(b.ControllerListeners()[0]); !protocol.SASL() {
		return err
	}
	return &ValueError{Key: key, Value: b.String(key), Want: "PLAIN or OAUTHBEARER, or certificates: the users of SCRAM are in the log that controllers log in to agree on"}
}
