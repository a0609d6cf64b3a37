package config

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// RegistryListenerKey turns on the schema registry.
const RegistryListenerKey = "gregor.registry.listener"

// RegistryLevelKey sets the default compatibility level of the schema registry.
const RegistryLevelKey = "gregor.registry.compatibility.level"

// RegistryLevel returns the value of RegistryLevelKey in upper case, or "".
func (b *Broker) RegistryLevel() string { return strings.ToUpper(b.String(RegistryLevelKey)) }

// RegistryListener returns the host:port of the schema registry, or "" if this node serves none.
func (b *Broker) RegistryListener() (string, error) {
	address := b.String(RegistryListenerKey)
	if address == "" {
		return "", nil
	}
	host, port, err := parseHostPort(address)
	if err != nil {
		return "", &ValueError{Key: RegistryListenerKey, Value: address, Want: err.Error()}
	}
	return net.JoinHostPort(host, strconv.Itoa(port)), nil
}

// SchemasTopic describes _schemas. It is not in InternalTopics, because another registry may own it; see WithRegistry.
var SchemasTopic = &InternalTopic{
	Name: topic.Schemas, Holds: "the schemas of the registry",
	FactorKey: "gregor.registry.topic.replication.factor", MinISRKey: "gregor.registry.topic.min.isr",
	created: map[string]string{"cleanup.policy": "compact", "compression.type": "producer", "flush.messages": "1", "unclean.leader.election.enable": "false"},
	needs:   []requirement{onlyCompacted, lastRecordWins, cleanElections, syncedAppends},
}

// WithRegistry returns the configuration of a cluster that has or has not used the built-in registry. If it has, _schemas is an
// internal topic.
func (b *Broker) WithRegistry(used bool) *Broker {
	next := *b
	next.ownsSchemas = used
	return &next
}

// InternalTopic is InternalTopicNamed for this cluster, in which _schemas may be internal too.
func (b *Broker) InternalTopic(name string) *InternalTopic {
	if name == topic.Schemas && b.ownsSchemas {
		return SchemasTopic
	}
	return InternalTopicNamed(name)
}

// The topic configs that turn on schema validation.
const (
	keyValidationKey     = "confluent.key.schema.validation"
	valueValidationKey   = "confluent.value.schema.validation"
	payloadValidationKey = "gregor.schema.validation"
)

// SchemaValidationKey returns a key with which a topic's overrides turn on schema validation, or "".
func SchemaValidationKey(overrides map[string]string) string {
	for _, key := range []string{valueValidationKey, keyValidationKey} {
		if strings.EqualFold(strings.TrimSpace(overrides[key]), "true") {
			return key
		}
	}
	return ""
}

// SubjectStrategies returns the short class names of the strategies for keys and values, or "" for a part that is not validated.
func (t Topic) SubjectStrategies() (key, value string) {
	strategy := func(enabled bool, class string) string {
		if !enabled {
			return ""
		}
		return class[strings.LastIndexByte(class, '.')+1:]
	}
	return strategy(t.Bool(keyValidationKey), t.String("confluent.key.subject.name.strategy")),
		strategy(t.Bool(valueValidationKey), t.String("confluent.value.subject.name.strategy"))
}

// ValidatesPayloads reports whether validation decodes each key or value with its schema.
func (t Topic) ValidatesPayloads() bool { return t.String(payloadValidationKey) == "payload" }

func (t Topic) checkSchemaValidation() error {
	if t.ValidatesPayloads() && SchemaValidationKey(t.overrides) == "" {
		return fmt.Errorf("%s=payload: want %s=true or %s=true too", payloadValidationKey, valueValidationKey, keyValidationKey)
	}
	return nil
}
