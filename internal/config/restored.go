package config

import (
	"maps"
	"math"
	"net/url"
	"slices"
	"strconv"
)

// RestoredDefaultsKey holds the Defaults of the cluster from which this one was restored, in the form of a URL query.
const RestoredDefaultsKey = "gregor.restored.defaults"

// Defaults holds values of the broker keys that decide which records and group offsets are deleted.
type Defaults map[string]string

// keepsAsMuch has the keys of Defaults. Each function reports whether the value a keeps all that the value b keeps.
var keepsAsMuch = map[string]func(a, b string) bool{
	"log.retention.ms":                  isAsHigh,
	"log.retention.bytes":               isAsHigh,
	"log.cleaner.delete.retention.ms":   isAsHigh,
	"log.cleaner.min.compaction.lag.ms": isAsHigh,
	"log.cleaner.max.compaction.lag.ms": isAsHigh,
	"offsets.retention.minutes":         isAsHigh,
	"log.cleanup.policy":                isSubset,
	"log.message.timestamp.type":        isSame,
	"gregor.compaction.strategy":        isSame,
	"gregor.compaction.strategy.header": isSame,
}

// isAsHigh compares two valid limits. A negative one is unlimited.
func isAsHigh(a, b string) bool {
	x, _ := parseLong(a)
	y, _ := parseLong(b)
	return x < 0 || y >= 0 && x >= y
}

func isSubset(a, b string) bool {
	x, _ := parseList(a)
	y, _ := parseList(b)
	return !slices.ContainsFunc(x, func(item string) bool { return !slices.Contains(y, item) })
}

func isSame(a, b string) bool { return a == b }

// Defaults returns the values that are in effect on this broker.
func (b *Broker) Defaults() Defaults {
	d := Defaults{}
	for name := range keepsAsMuch {
		d[name], _ = b.effective(name)
	}
	return d
}

// UnlimitedDefaults returns the Defaults under which nothing expires.
func UnlimitedDefaults() Defaults {
	return Defaults{"log.retention.ms": "-1", "log.retention.bytes": "-1", "offsets.retention.minutes": strconv.Itoa(math.MaxInt32)}
}

// Extend takes each of the values that d lacks, or that keeps something which the value in d deletes. It ignores other
// keys and invalid values.
func (d Defaults) Extend(values map[string]string) {
	for name, keeps := range keepsAsMuch {
		text, given := values[name]
		k, _ := Lookup(ScopeBroker, name)
		value, err := k.canonical(text)
		own, known := d[name]
		if given && err == nil && (!known || !keeps(own, value)) {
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
