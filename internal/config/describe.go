package config

import (
	"maps"
	"slices"
)

// An Entry is one key as DescribeConfigs shows it.
type Entry struct {
	Name      string
	Value     *string // nil if the key has no value or is sensitive
	Source    Source
	Type      Type
	ReadOnly  bool
	Sensitive bool
	Doc       string
	Synonyms  []Synonym // every source that sets the key, highest precedence first
}

// A Synonym is the value of a key from one source.
type Synonym struct {
	Name   string
	Value  *string
	Source Source
}

// Describe lists every broker key. The current keys come first, sorted by name. They are followed by the removed,
// listener-prefixed and unknown keys that are set. Unknown keys are marked as sensitive, because they might hold
// secrets.
func (b *Broker) Describe() []Entry {
	var entries []Entry
	for _, k := range Keys(ScopeBroker) {
		if !k.Internal || b.IsSet(k.Name) {
			entries = append(entries, b.describeKey(k.Name, k))
		}
	}
	others := make(map[string]bool)
	for _, values := range []map[string]string{b.static, b.cluster, b.node} {
		for name := range values {
			k, ok := Lookup(ScopeBroker, name)
			others[name] = !ok || k.Old() || k.Name != name
		}
	}
	for _, name := range slices.Sorted(maps.Keys(others)) {
		if others[name] {
			k, _ := Lookup(ScopeBroker, name)
			entries = append(entries, b.describeKey(name, k))
		}
	}
	return entries
}

// DescribeDefaults lists the keys that are set for all brokers.
func (b *Broker) DescribeDefaults() []Entry {
	var entries []Entry
	for _, name := range slices.Sorted(maps.Keys(b.cluster)) {
		k, _ := Lookup(ScopeBroker, name)
		e := b.describeKey(name, k)
		e.Value = shown(name, b.cluster[name])
		e.Sensitive = e.Value == nil
		e.Synonyms = slices.DeleteFunc(e.Synonyms, func(s Synonym) bool { return s.Source != SourceDynamicDefaultBroker })
		e.Source = SourceDynamicDefaultBroker
		entries = append(entries, e)
	}
	return entries
}

// describeKey describes one broker key. k is nil for an unknown key.
func (b *Broker) describeKey(name string, k *Key) Entry {
	value, ok := b.Get(name)
	e := Entry{Name: name, ReadOnly: true, Sensitive: MayBeSecret(ScopeBroker, name, value), Source: SourceDefault}
	if k != nil {
		e.Type, e.Doc = k.Type, k.Description()
		e.ReadOnly = k.Dynamic == ReadOnly
	}
	if ok {
		e.Value = shown(name, value)
	}
	e.Synonyms = b.synonymsOf(name)
	if len(e.Synonyms) > 0 {
		e.Source = e.Synonyms[0].Source
	}
	return e
}

// synonymsOf lists the sources that set a broker key or another member of its family, in order of precedence. The list
// starts at the first source that sets the key itself.
func (b *Broker) synonymsOf(name string) []Synonym {
	var list []Synonym
	names := synonyms(name)
	add := func(values map[string]string, source Source) {
		for _, n := range names {
			if value, ok := values[n]; ok {
				list = append(list, Synonym{n, shown(name, value), source})
			}
		}
	}
	add(b.node, SourceDynamicBroker)
	add(b.cluster, SourceDynamicDefaultBroker)
	add(b.restored, SourceDynamicDefaultBroker)
	add(b.static, SourceStaticBroker)
	for _, n := range names {
		if k, ok := Lookup(ScopeBroker, n); ok && k.HasDefault && k.Name == n {
			list = append(list, Synonym{n, shown(name, b.defaultOf(k)), SourceDefault})
		}
	}
	i := slices.IndexFunc(list, func(s Synonym) bool { return s.Name == name })
	if i < 0 {
		return nil
	}
	return list[i:]
}

// shown returns the value of a broker key, or nil if it may be a secret.
func shown(name, value string) *string {
	if MayBeSecret(ScopeBroker, name, value) {
		return nil
	}
	return &value
}

// Describe lists every key of a topic by name.
func (t Topic) Describe() []Entry {
	var entries []Entry
	for _, k := range Keys(ScopeTopic) {
		if !k.Internal || t.IsSet(k.Name) {
			entries = append(entries, t.describeKey(k))
		}
	}
	for _, name := range OldTopicKeys(t.overrides) {
		k, _ := Lookup(ScopeTopic, name)
		entries = append(entries, t.describeKey(k))
	}
	return entries
}

func (t Topic) describeKey(k *Key) Entry {
	e := Entry{Name: k.Name, Type: k.Type, Doc: k.Description(), Source: SourceDefault}
	if value, ok := t.Get(k.Name); ok {
		e.Value = &value
	}
	if value, ok := t.overrides[k.Name]; ok {
		e.Synonyms = append(e.Synonyms, Synonym{k.Name, &value, SourceDynamicTopic})
	}
	if value, ok := t.enforced[k.Name]; ok {
		e.Synonyms = append(e.Synonyms, Synonym{k.Name, &value, SourceDefault})
	} else if k.BrokerKey != "" {
		e.Synonyms = append(e.Synonyms, t.broker.synonymsOf(k.BrokerKey)...)
	}
	if len(e.Synonyms) > 0 {
		e.Source = e.Synonyms[0].Source
	}
	return e
}

// DescribeGroup lists every group key. A key that the group does not override shows the broker's value or the default.
func (b *Broker) DescribeGroup(overrides map[string]string) []Entry {
	return b.describeSimple(ScopeGroup, overrides, SourceDynamicGroup)
}

// DescribeClientMetrics lists the keys of a client metrics subscription.
func (b *Broker) DescribeClientMetrics(overrides map[string]string) []Entry {
	return b.describeSimple(ScopeClientMetrics, overrides, SourceDynamicClientMetrics)
}

func (b *Broker) describeSimple(scope Scope, overrides map[string]string, source Source) []Entry {
	var entries []Entry
	for _, k := range Keys(scope) {
		e := Entry{Name: k.Name, Type: k.Type, Doc: k.Description(), Source: SourceDefault}
		if value, ok := overrides[k.Name]; ok {
			e.Source = source
			e.Synonyms = append(e.Synonyms, Synonym{k.Name, &value, source})
		} else if k.Internal {
			continue
		}
		if scope == ScopeGroup {
			e.Synonyms = append(e.Synonyms, b.synonymsOfGroupKey(k)...)
		}
		switch {
		case len(e.Synonyms) > 0:
			e.Value, e.Source = e.Synonyms[0].Value, e.Synonyms[0].Source
		case k.HasDefault:
			e.Value = &k.Default
		}
		if scope == ScopeGroup && k.Name == assignorKey && e.Source != source {
			e.Value = new(stickyAssignor) // the broker's key is a list, which may name the class
		}
		entries = append(entries, e)
	}
	return entries
}

// brokerKeyOfGroupKey returns the broker key that has the default of a group key, if there is one.
func brokerKeyOfGroupKey(k *Key) (name string, ok bool) {
	if k.Name == assignorKey {
		return "group.streams.assignors", true
	}
	_, ok = Lookup(ScopeBroker, "group."+k.Name)
	return "group." + k.Name, ok
}

// synonymsOfGroupKey lists the sources of a group key's broker key, or the default if it has none.
func (b *Broker) synonymsOfGroupKey(k *Key) []Synonym {
	if name, ok := brokerKeyOfGroupKey(k); ok {
		return b.synonymsOf(name)
	}
	if k.HasDefault {
		return []Synonym{{k.Name, &k.Default, SourceDefault}}
	}
	return nil
}
