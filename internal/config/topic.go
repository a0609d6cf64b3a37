package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
)

// An UnknownKeyError names a key that the scope does not have.
type UnknownKeyError struct {
	Key     string
	Nearest string // a key that may have been meant, or ""
}

func (e *UnknownKeyError) Error() string {
	if e.Nearest == "" {
		return fmt.Sprintf("unknown configuration key %s", e.Key)
	}
	return fmt.Sprintf("unknown configuration key %s (did you mean %s?)", e.Key, e.Nearest)
}

// A Topic is an immutable snapshot of a topic's configuration: its overrides on top of a broker's values.
type Topic struct {
	broker    *Broker
	overrides map[string]string // canonical
	enforced  map[string]string // replaces the harmful values of an internal topic; see also WithDefaults, and defaults that depend on overrides
}

// Topic resolves the configuration of a topic that is not internal; see TopicNamed. It ignores invalid overrides, which
// another release may have stored.
func (b *Broker) Topic(overrides map[string]string) Topic {
	t := Topic{broker: b}
	if len(overrides) == 0 {
		return t
	}
	t.overrides = make(map[string]string, len(overrides))
	for name, value := range overrides {
		k, ok := Lookup(ScopeTopic, name)
		if !ok || k.Old() {
			t.overrides[name] = value // described, but never read
		} else if canon, err := k.canonical(value); err == nil {
			t.overrides[name] = canon
		}
	}
	t.replaceDurableDefault()
	return t
}

// TopicInt is b.Topic(overrides).Int(name) without the cost of resolving the other overrides.
func (b *Broker) TopicInt(overrides map[string]string, name string) int {
	if value, ok := overrides[name]; ok {
		return b.Topic(map[string]string{name: value}).Int(name)
	}
	return b.Topic(nil).Int(name)
}

// ValidateTopic checks the overrides of one topic on a broker with default settings.
func ValidateTopic(overrides map[string]string) error { return Default().ValidateTopic(overrides) }

// ValidateTopic checks the overrides of one topic. It returns an *UnknownKeyError, a *ValueError, or an error about
// keys that contradict each other. It accepts keys that Kafka has removed.
func (b *Broker) ValidateTopic(overrides map[string]string) error {
	if err := validate(ScopeTopic, overrides); err != nil {
		return err
	}
	return b.Topic(overrides).checkCombinations()
}

func validate(scope Scope, overrides map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(overrides)) {
		k, ok := Lookup(scope, name)
		if !ok {
			near, _ := Nearest(scope, name)
			return &UnknownKeyError{name, near}
		}
		if k.Old() {
			continue
		}
		if err := k.checkNew(overrides[name]); err != nil {
			return err
		}
	}
	return nil
}

// OldTopicKeys returns the overridden keys that only older Kafka releases support. They are stored and described, but
// have no effect.
func OldTopicKeys(overrides map[string]string) []string {
	var old []string
	for name := range overrides {
		if k, ok := Lookup(ScopeTopic, name); ok && k.Old() {
			old = append(old, name)
		}
	}
	slices.Sort(old)
	return old
}

// A lagConflictError has a min.compaction.lag.ms that exceeds max.compaction.lag.ms.
type lagConflictError struct{ low, high int64 }

func (e *lagConflictError) Error() string {
	return fmt.Sprintf("min.compaction.lag.ms=%d: want at most max.compaction.lag.ms, which is %d", e.low, e.high)
}

// checkCombinations enforces the rules that involve several keys.
func (t Topic) checkCombinations() error {
	if low, high := t.Long("min.compaction.lag.ms"), t.Long("max.compaction.lag.ms"); low > high {
		return &lagConflictError{low, high}
	}
	if t.String("gregor.compaction.strategy") == "header" && t.String("gregor.compaction.strategy.header") == "" {
		return errors.New("gregor.compaction.strategy=header: want the name of the header in gregor.compaction.strategy.header")
	}
	if reader := t.readsRecords(); reader != "" && t.String(compressedValidationKey) == "header" {
		return fmt.Errorf("%s=header: not possible with %s, which makes the broker read the records", compressedValidationKey, reader)
	}
	return cmp.Or(t.checkSchemaValidation(), t.checkTiering())
}

const compressedValidationKey = "gregor.compressed.validation"

// TrustsCompressed reports whether the leader checks only the header and the checksum of compressed batches. It is false
// despite the topic's override if a broker default has since changed so that the records must be read.
func (t Topic) TrustsCompressed() bool {
	return t.String(compressedValidationKey) == "header" && t.readsRecords() == ""
}

// readsRecords returns a setting with which the leader must decompress batches, or "" if there is none.
func (t Topic) readsRecords() string {
	var key string
	switch {
	case slices.Contains(t.List("cleanup.policy"), "compact"):
		key = "cleanup.policy"
	case t.String("compression.type") != "producer":
		key = "compression.type"
	case t.Int("max.decompressed.message.bytes") < math.MaxInt32-8:
		key = "max.decompressed.message.bytes"
	case MessageFormat(t.String("message.format.version")) < 2:
		key = "message.format.version"
	case SchemaValidationKey(t.overrides) != "":
		key = SchemaValidationKey(t.overrides)
	default:
		return ""
	}
	value, _ := t.Get(key)
	return key + "=" + value
}

// Get returns the text of a topic key; ok is false when it has no value.
func (t Topic) Get(name string) (value string, ok bool) {
	if value, ok = t.enforced[name]; ok {
		return value, true
	}
	if value, ok = t.overrides[name]; ok {
		return value, true
	}
	value, ok = t.broker.topic[name]
	return value, ok
}

// IsSet reports whether the topic itself has a value for the key.
func (t Topic) IsSet(name string) bool {
	_, ok := t.overrides[name]
	return ok
}

// Bool, Int, Long, Double, String and List return the value of a topic key. A key without a value yields false, 0, ""
// or nil.

func (t Topic) Bool(name string) bool { return read(ScopeTopic, t.Get, name, parseBool, TypeBoolean) }

func (t Topic) Int(name string) int {
	return int(read(ScopeTopic, t.Get, name, parseLong, TypeInt, TypeShort))
}

func (t Topic) Long(name string) int64 {
	return read(ScopeTopic, t.Get, name, parseLong, TypeInt, TypeShort, TypeLong)
}

func (t Topic) Double(name string) float64 {
	return read(ScopeTopic, t.Get, name, parseDouble, TypeDouble)
}

func (t Topic) String(name string) string {
	return read(ScopeTopic, t.Get, name, parseText, TypeString, TypeClass)
}

func (t Topic) List(name string) []string {
	return read(ScopeTopic, t.Get, name, parseList, TypeList)
}
