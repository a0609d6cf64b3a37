package config

import (
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/gregor-kafka/gregor/internal/support/security"
)

// Source says where a value comes from, with the numbers that DescribeConfigs uses.
type Source int8

const (
	SourceUnknown              Source = 0
	SourceDynamicTopic         Source = 1
	SourceDynamicBroker        Source = 2 // set for one broker
	SourceDynamicDefaultBroker Source = 3 // set for all brokers
	SourceStaticBroker         Source = 4 // server.properties and --set
	SourceDefault              Source = 5
	SourceDynamicLogger        Source = 6
	SourceDynamicClientMetrics Source = 7
	SourceDynamicGroup         Source = 8
)

// A Broker is an immutable snapshot of a broker's configuration.
type Broker struct {
	static  map[string]string // from server.properties and --set; canonical, except for unknown keys
	cluster map[string]string // dynamic values for all brokers
	node    map[string]string // dynamic values for this broker

	restored    Defaults          // see Restored
	held        Defaults          // the part of static that WithHeld has added
	file        map[string]string // static without held; see withoutHeld
	ownsSchemas bool              // see WithRegistry

	// topic holds the value of each topic key for topics that do not set it.
	topic map[string]string

	tier    *Tier // see Tier
	tierErr error // see TierError
}

// Format implements fmt.Formatter. It hides the whole configuration, so that passwords never appear in a log or a
// panic. Use Describe to show the values that are not sensitive.
func (Broker) Format(f fmt.State, _ rune) { io.WriteString(f, security.Hidden) }

// Default returns the configuration of a broker with no keys set.
func Default() *Broker {
	b, _, err := Parse(nil, "", nil)
	if err != nil {
		panic("BUG: the default configuration is not valid: " + err.Error())
	}
	return b
}

// With returns a copy of b with new dynamic values for the cluster and for this broker. It drops and reports the entries that
// are invalid or contradict other values, because another release has stored them or server.properties has changed since. All
// other entries apply, because a broker that fell back to the default retention would delete records.
func (b *Broker) With(cluster, node map[string]string) (*Broker, []error) {
	var rejected []error
	next := b.withUnchecked(keepValid(cluster, &rejected), keepValid(node, &rejected))
	if next.checkCombinations() != nil {
		next = next.withoutConflicts(b, &rejected)
	}
	return next.withRestored(cluster[RestoredDefaultsKey]), rejected
}

func (b *Broker) withUnchecked(cluster, node map[string]string) *Broker {
	next := &Broker{static: b.static, held: b.held, file: b.file, tier: b.tier, tierErr: b.tierErr, ownsSchemas: b.ownsSchemas, cluster: cluster, node: node}
	next.resolveTopics()
	return next
}

// withoutConflicts adds the dynamic values of b to its static ones, one at a time, and leaves out those that break a rule. It
// repeats that until nothing is added, because one value can make another valid. A key whose value is left out keeps the one
// that it has in previous, if that still fits.
func (b *Broker) withoutConflicts(previous *Broker, rejected *[]error) *Broker {
	cluster, node := map[string]string{}, map[string]string{}
	add := func(kept, values map[string]string) (conflicts []error) {
		for _, name := range slices.Sorted(maps.Keys(values)) {
			kept[name] = values[name]
			if err := b.withUnchecked(cluster, node).checkCombinations(); err != nil {
				delete(kept, name)
				conflicts = append(conflicts, fmt.Errorf("%s: %w", name, err))
			}
		}
		return conflicts
	}
	for {
		before := len(cluster) + len(node)
		conflicts := slices.Concat(add(node, b.node), add(cluster, b.cluster))
		if len(cluster)+len(node) == before {
			*rejected = append(*rejected, conflicts...)
			add(node, replacedValues(previous.node, b.node, node))
			add(cluster, replacedValues(previous.cluster, b.cluster, cluster))
			return b.withUnchecked(cluster, node)
		}
	}
}

// replacedValues returns the previous values of the keys that are wanted but were not kept.
func replacedValues(previous, wanted, kept map[string]string) map[string]string {
	values := maps.Clone(previous)
	maps.DeleteFunc(values, func(name, _ string) bool {
		_, isWanted := wanted[name]
		_, isKept := kept[name]
		return !isWanted || isKept
	})
	return values
}

// WithOwn is like With, but replaces only this broker's values. ValidateDynamic must have accepted them.
func (b *Broker) WithOwn(node map[string]string) *Broker {
	next, _ := b.With(b.cluster, node)
	return next
}

func keepValid(values map[string]string, rejected *[]error) map[string]string {
	kept := make(map[string]string, len(values))
	for name, value := range values {
		k, ok := Lookup(ScopeBroker, name)
		if !ok || k.Old() {
			kept[name] = value // described, but never read
			continue
		}
		canon, err := k.canonical(value)
		switch {
		case err != nil:
			*rejected = append(*rejected, err)
		case k.Dynamic == ReadOnly:
			*rejected = append(*rejected, &ReadOnlyError{name})
		default:
			kept[name] = canon
		}
	}
	return kept
}

// lookup returns the value of exactly this key, without consulting its family.
func (b *Broker) lookup(name string) (value string, source Source, ok bool) {
	if value, ok = b.node[name]; ok {
		return value, SourceDynamicBroker, true
	}
	if value, ok = b.cluster[name]; ok {
		return value, SourceDynamicDefaultBroker, true
	}
	if value, ok = b.restored[name]; ok {
		return value, SourceDynamicDefaultBroker, true
	}
	if value, ok = b.static[name]; ok {
		return value, SourceStaticBroker, true
	}
	if k, found := Lookup(ScopeBroker, name); found && k.HasDefault {
		return b.defaultOf(k), SourceDefault, true
	}
	return "", SourceDefault, false
}

// Get returns the text of a broker key; ok is false when it has no value.
func (b *Broker) Get(name string) (value string, ok bool) {
	value, _, ok = b.lookup(name)
	return value, ok
}

// IsSet reports whether the key was set explicitly, statically or dynamically.
func (b *Broker) IsSet(name string) bool {
	_, source, ok := b.lookup(name)
	return ok && source != SourceDefault
}

// Bool, Int, Long, Double, String and List return the value of a broker key. A key without a value yields false, 0, ""
// or nil.

func (b *Broker) Bool(name string) bool {
	return read(ScopeBroker, b.Get, name, parseBool, TypeBoolean)
}

func (b *Broker) Int(name string) int {
	return int(read(ScopeBroker, b.Get, name, parseLong, TypeInt, TypeShort))
}

func (b *Broker) Long(name string) int64 {
	return read(ScopeBroker, b.Get, name, parseLong, TypeInt, TypeShort, TypeLong)
}

// Never is the longest duration, 292 years.
const Never = time.Duration(math.MaxInt64)

// Milliseconds returns a key that counts milliseconds as a duration. A value too large for a duration, such as Kafka's
// Long.MAX_VALUE, yields Never.
func (b *Broker) Milliseconds(name string) time.Duration {
	const limit = int64(Never / time.Millisecond)
	ms := b.Long(name)
	if ms > limit {
		return Never
	}
	return time.Duration(max(ms, -limit)) * time.Millisecond
}

func (b *Broker) Double(name string) float64 {
	return read(ScopeBroker, b.Get, name, parseDouble, TypeDouble)
}

func (b *Broker) String(name string) string {
	return read(ScopeBroker, b.Get, name, parseText, TypeString, TypeClass, TypePassword)
}

func (b *Broker) List(name string) []string {
	return read(ScopeBroker, b.Get, name, parseList, TypeList)
}

// read parses the value of a key. It panics unless the key exists and has one of the allowed types.
func read[T any](scope Scope, get func(string) (string, bool), name string, parse func(string) (T, error), allowed ...Type) (value T) {
	k, ok := Lookup(scope, name)
	if !ok {
		panic(fmt.Sprintf("BUG: config: no key %q", name))
	}
	if !slices.Contains(allowed, k.Type) {
		panic(fmt.Sprintf("BUG: config: key %q read in the wrong type", name))
	}
	text, ok := get(name)
	if !ok {
		return value
	}
	value, err := parse(text)
	if err != nil {
		panic(fmt.Sprintf("BUG: config: unchecked value %q of %q", text, name))
	}
	return value
}

func parseBool(s string) (bool, error)      { return s == "true", nil }
func parseLong(s string) (int64, error)     { return strconv.ParseInt(s, 10, 64) }
func parseDouble(s string) (float64, error) { return strconv.ParseFloat(s, 64) }
func parseText(s string) (string, error)    { return s, nil }
func parseList(s string) ([]string, error)  { return SplitList(s), nil }

// A member is one name of a family. A family is a setting that can be given under several names, each with its own
// unit.
type member struct {
	name string
	unit int64 // in milliseconds
}

const (
	minuteMs = 60_000
	hourMs   = 60 * minuteMs
)

// families lists the members of each family in order of precedence. The map key is the first member, which topic keys
// refer to.
var families = map[string][]member{
	"log.retention.ms":      {{"log.retention.ms", 1}, {"log.retention.minutes", minuteMs}, {"log.retention.hours", hourMs}},
	"log.roll.ms":           {{"log.roll.ms", 1}, {"log.roll.hours", hourMs}},
	"log.roll.jitter.ms":    {{"log.roll.jitter.ms", 1}, {"log.roll.jitter.hours", hourMs}},
	"log.flush.interval.ms": {{"log.flush.interval.ms", 1}, {"log.flush.scheduler.interval.ms", 1}},
}

// synonyms returns the keys that can configure the same setting as name, highest precedence first.
func synonyms(name string) []string {
	if base, scoped := listenerBase(name); scoped {
		return []string{name, base}
	}
	for first, members := range families {
		for _, m := range members {
			if m.name != name || first == "log.flush.interval.ms" && name != first {
				continue
			}
			names := make([]string, len(members))
			for i, m := range members {
				names[i] = m.name
			}
			return names
		}
	}
	return []string{name}
}

// effective returns the value that topics inherit from a broker key. For a family, that is the first member with a
// value, converted to milliseconds.
func (b *Broker) effective(name string) (string, bool) {
	members, ok := families[name]
	if !ok {
		return b.Get(name)
	}
	for _, m := range members {
		if text, ok := b.Get(m.name); ok {
			n, _ := strconv.ParseInt(text, 10, 64)
			if n < 0 {
				n = -1 // no limit, in any unit
			} else {
				n *= m.unit
			}
			return strconv.FormatInt(n, 10), true
		}
	}
	return "", false
}

// resolveTopics fills in b.topic. It must be the last step in building a Broker.
func (b *Broker) resolveTopics() {
	b.topic = make(map[string]string)
	for _, k := range Keys(ScopeTopic) {
		value, ok := k.Default, k.HasDefault
		if k.BrokerKey != "" {
			if inherited, set := b.effective(k.BrokerKey); set {
				value, ok = inherited, true
			}
		}
		if ok {
			b.topic[k.Name] = value
		}
	}
}
