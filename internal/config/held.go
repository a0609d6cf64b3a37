package config

import "maps"

// A hold keeps the former value of a retention key that is absent from the configuration. That value acts like a
// static one, so that DescribeConfigs, backups and mirrors see what is in effect.

// Held returns the values that WithHeld has added.
func (b *Broker) Held() Defaults { return b.held }

// WithHeld returns a copy of b with other held values, which replace those of the static configuration.
func (b *Broker) WithHeld(values Defaults) *Broker {
	next := *b
	next.held = values
	next.file = b.withoutHeld()
	next.static = map[string]string{}
	maps.Copy(next.static, next.file)
	maps.Copy(next.static, values)
	next.resolveTopics()
	return &next
}

// withoutHeld returns the static configuration as it was given.
func (b *Broker) withoutHeld() map[string]string {
	if len(b.held) == 0 {
		return b.static
	}
	return b.file
}

// GivenRetention returns the keys of the static configuration from which topics inherit their Retention.
func (b *Broker) GivenRetention() Defaults {
	given := Defaults{}
	for k := range retentionKeys {
		for _, name := range synonyms(k.broker) {
			if value, isSet := b.withoutHeld()[name]; isSet {
				given[name] = value
			}
		}
	}
	return given
}

// DynamicRetention returns the keys of a Retention whose default comes from the metadata.
func (b *Broker) DynamicRetention() (topicKeys []string) {
	for k := range retentionKeys {
		if b.IsDynamic(k.broker) {
			topicKeys = append(topicKeys, k.topic)
		}
	}
	return topicKeys
}

// IsDynamic reports whether the value of a key comes from the metadata.
func (b *Broker) IsDynamic(name string) bool {
	_, source, _ := b.lookup(name)
	return source == SourceDynamicBroker || source == SourceDynamicDefaultBroker
}

// AbsentSince compares b with another configuration, of which it takes the topics' defaults and GivenRetention. It
// returns the values that keep more records only because b lacks a key.
func (b *Broker) AbsentSince(other Retention, otherGiven Defaults) Defaults {
	absent := Defaults{}
	given := b.GivenRetention()
	for k := range retentionKeys {
		// Kafka's own file has log.retention.hours, which takes effect when log.retention.ms goes.
		isChosen := b.IsDynamic(k.broker)
		for _, name := range synonyms(k.broker) {
			value, isSet := given[name]
			isChosen = isChosen || isSet && value != otherGiven[name]
		}
		if other.Has(k.topic) && !isChosen && !k.keepsAsMuch(b.topic[k.topic], other[k.topic]) {
			absent[k.broker] = other[k.topic]
		}
	}
	return absent
}
