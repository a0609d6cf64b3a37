package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// A ReadOnlyError names a broker key that cannot be changed while the broker runs.
type ReadOnlyError struct{ Key string }

func (e *ReadOnlyError) Error() string {
	return fmt.Sprintf("%s cannot be changed dynamically: set it in server.properties and restart the node", e.Key)
}

// A PerBrokerError names a broker key that cannot be set for all brokers at once, or that needs a listener prefix.
type PerBrokerError struct {
	Key string
	Why string // matches the text of Kafka's DynamicBrokerConfig
}

func (e *PerBrokerError) Error() string { return fmt.Sprintf("%s: [%s]", e.Why, e.Key) }

// ValidateDynamic checks the dynamic values of one broker if node is set, or else those of the cluster. It returns a
// *ValueError, *ReadOnlyError or *PerBrokerError. Unknown keys are accepted, as in Kafka, where plugins may read them.
func (b *Broker) ValidateDynamic(values map[string]string, node bool) error {
	if err := ValidateEachDynamic(values, node); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if err := b.checkPool(name, values[name]); err != nil {
			return err
		}
	}
	if !node {
		return b.withUnchecked(values, b.node).checkCombinations()
	}
	next := b.withUnchecked(b.cluster, values)
	return cmp.Or(next.checkCombinations(), next.checkCordoned(b.List(cordonedKey)))
}

// ValidateEachDynamic is the part of ValidateDynamic that does not depend on server.properties. It is all that a node
// can check for another broker.
func ValidateEachDynamic(values map[string]string, node bool) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		k, ok := Lookup(ScopeBroker, name)
		if !ok || k.Old() {
			continue
		}
		if err := validateDynamicKey(k, name, node); err != nil {
			return err
		}
		if err := k.checkNewDynamic(values[name]); err != nil {
			return err
		}
	}
	return nil
}

// pools lists the keys that set the size of a thread pool.
var pools = []string{"num.io.threads", "num.network.threads", "num.replica.fetchers", "num.recovery.threads.per.data.dir", "background.threads", "log.cleaner.threads"}

// checkPool rejects changing the size of a thread pool by more than a factor of two.
func (b *Broker) checkPool(name, value string) error {
	if !slices.Contains(pools, name) {
		return nil
	}
	n, _ := parseInteger(value, 32)
	size := int(n)
	if now := b.Int(name); size != now && (size < max(now/2, 1) || size > 2*now) {
		return &ValueError{Key: name, Value: value, Want: fmt.Sprintf("%d to %d, between half and twice the current value %d", max(now/2, 1), 2*now, now)}
	}
	return nil
}

// clusterListenerKeys are the listener keys that may be set for all brokers.
var clusterListenerKeys = []string{"max.connections", "max.connection.creation.rate", "num.network.threads"}

func validateDynamicKey(k *Key, name string, node bool) error {
	_, scoped := listenerBase(name)
	switch {
	case k.Dynamic == ReadOnly && !scoped:
		return &ReadOnlyError{name}
	case !scoped && strings.HasPrefix(name, "ssl."):
		return &PerBrokerError{name, "These security configs can be dynamically updated only per-listener using the listener prefix"}
	case node:
		return nil
	case k.Dynamic == PerBroker, scoped && !slices.Contains(clusterListenerKeys, k.Name):
		return &PerBrokerError{name, "Cannot update these configs at default cluster level, broker id must be specified"}
	}
	return nil
}

// ListDefault returns the value that an append or subtract operation starts from if the resource does not set the list
// key. ok is false if the scope has no such list key.
func (b *Broker) ListDefault(scope Scope, name string) (value string, ok bool) {
	k, found := Lookup(scope, name)
	if !found || k.Type != TypeList {
		return "", false
	}
	switch scope {
	case ScopeTopic:
		value, _ = b.Topic(nil).Get(name)
	case ScopeBroker:
		value = b.static[name]
		if _, set := b.static[name]; !set && k.HasDefault {
			value = k.Default
		}
	default:
		value = k.Default
	}
	return value, true
}
