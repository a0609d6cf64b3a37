package config

import (
	"maps"
	"math"
	"net/url"
	"strconv"
)

// RestoredDefaultsKey holds the Defaults of the cluster from which this one was restored, in the form of a URL query.
const RestoredDefaultsKey = "gregor.restored.defaults"

const offsetsRetentionKey = "offsets.retention.minutes"

// Defaults holds values of the broker keys that decide which records and group offsets are deleted.
type Defaults map[string]string

// Defaults returns the values that are in effect on this broker.
func (b *Broker) Defaults() Defaults {
	d := Defaults{}
	for _, k := range deletingKeys {
		d[k.broker], _ = b.effective(k.broker)
	}
	if !b.IsSet(offsetsRetentionKey) { // groups then keep their offsets for longer than with any ordinary value
		d[offsetsRetentionKey] = UnlimitedDefaults()[offsetsRetentionKey]
	}
	return d
}

// UnlimitedDefaults returns the Defaults under which nothing expires.
func UnlimitedDefaults() Defaults {
	return Defaults{"log.retention.ms": "-1", "log.retention.bytes": "-1", offsetsRetentionKey: strconv.Itoa(math.MaxInt32)}
}

// Extend takes each of the values that d lacks, or that keeps something which the value in d deletes. It ignores other
// keys and invalid values.
func (d Defaults) Extend(values map[string]string) {
	for _, key := range deletingKeys {
		name := key.broker
		text, given := values[name]
		k, _ := Lookup(ScopeBroker, name)
		value, err := k.canonical(text)
		own, known := d[name]
		if given && err == nil && (!known || DeletesMore(name, own, value)) {
			d[name] = value
		}
	}
}

// String returns the value of RestoredDefaultsKey.
func (d Defaults) String() string {
	query := url.Values{}
	for name, value := range d {
		query.Set(name, value)
	}
	return query.Encode()
}

// Restored returns the values of RestoredDefaultsKey that replace this broker's static or built-in ones.
func (b *Broker) Restored() Defaults { return b.restored }

// withRestored applies a value of RestoredDefaultsKey. It leaves the keys alone that have a dynamic value, and those
// whose static or built-in value deletes no more.
func (b *Broker) withRestored(text string) *Broker {
	if text == "" && b.restored == nil {
		return b
	}
	next := *b
	next.restored = nil
	query, _ := url.ParseQuery(text) // returns the valid pairs
	source := map[string]string{}
	for name := range query {
		source[name] = query.Get(name)
	}
	own, extended := next.Defaults(), next.Defaults()
	extended.Extend(source)
	maps.DeleteFunc(extended, func(name, value string) bool {
		_, from, _ := next.lookup(name)
		return value == own[name] || from == SourceDynamicBroker || from == SourceDynamicDefaultBroker
	})
	next.restored = extended
	next.resolveTopics()
	return &next
}
