package config

import "slices"

// InheritedRetentionKeys returns the broker keys from which the Retention of a topic without configs is resolved.
func InheritedRetentionKeys() (names []string) {
	for k := range retentionKeys {
		names = append(names, synonyms(k.broker)...)
	}
	return append(names, RestoredDefaultsKey)
}

// Layers holds the values that a broker describes for InheritedRetentionKeys, by where they are set.
type Layers struct{ Static, Cluster, Node map[string]string }

// Resolve returns a configuration that has only these values, so that a client can tell what topics inherit from them.
func (l Layers) Resolve() *Broker {
	static := &Broker{static: map[string]string{}}
	for name, value := range l.Static {
		k, known := Lookup(ScopeBroker, name)
		if !known || !slices.Contains(InheritedRetentionKeys(), name) {
			continue
		}
		if canon, err := k.canonical(value); err == nil {
			static.static[name] = canon
		}
	}
	b, _ := static.With(l.Cluster, l.Node) // the broker leaves out the same invalid values
	return b
}
