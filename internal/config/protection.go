package config

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// UnprotectedKey lists the internal topics that requests may delete, widen, truncate or give harmful configs.
const UnprotectedKey = "gregor.internal.topics.unprotected"

// A requirement restricts one config of an internal topic.
type requirement struct {
	key     string
	safe    string                        // replaces a harmful value
	accepts func(value, safe string) bool // of canonical values; nil accepts only safe
	harm    string                        // what another value does

	// stored makes the safe value a config of the topic if the broker's default is harmful, so that it also protects the
	// replicas on Apache Kafka and on older releases.
	stored bool
	// defaultOnly accepts every value that is set on the topic itself.
	defaultOnly bool
}

const (
	deletesState  = "deletes records that are still needed"
	rejectsWrites = "can reject the brokers' own writes"
)

var (
	onlyCompacted  = requirement{key: "cleanup.policy", safe: "compact", accepts: noOtherItem, harm: deletesState, stored: true}
	neverCompacted = requirement{key: "cleanup.policy", safe: "delete", accepts: noOtherItem, harm: deletesState, stored: true}
	noTimeLimit    = requirement{key: "retention.ms", safe: "-1", accepts: noLowerLimit, harm: deletesState, stored: true}
	noSizeLimit    = requirement{key: "retention.bytes", safe: "-1", accepts: noLowerLimit, harm: deletesState, stored: true}
	lastRecordWins = requirement{key: "gregor.compaction.strategy", safe: "offset", harm: deletesState}
	cleanElections = requirement{key: "unclean.leader.election.enable", safe: "false", harm: "can lose committed records", stored: true, defaultOnly: true}
	// syncedAppends applies despite a flush key of the broker. It is not stored, because its harmful value is Kafka's
	// own default.
	syncedAppends = requirement{key: "flush.messages", safe: SyncEachRecord, harm: "can lose committed records in a power loss", defaultOnly: true}

	// commonNeeds apply to all internal topics. The safe values are Kafka's defaults.
	commonNeeds = []requirement{
		{key: tieredKey, safe: "false", harm: "moves records to where the brokers cannot load them"},
		{key: "max.message.bytes", safe: "1048588", accepts: atLeast(1_000_000), harm: rejectsWrites}, // the default of old releases
		{key: "max.decompressed.message.bytes", safe: "2147483639", harm: rejectsWrites},
		{key: compressedValidationKey, safe: "records", harm: "accepts records that the brokers cannot load"},
		{key: keyValidationKey, safe: "false", harm: rejectsWrites},
		{key: valueValidationKey, safe: "false", harm: rejectsWrites},
		{key: "message.timestamp.before.max.ms", safe: "9223372036854775807", harm: rejectsWrites},
		{key: "message.timestamp.after.max.ms", safe: "3600000", accepts: noLowerLimit, harm: rejectsWrites},
		{key: "message.format.version", safe: "3.0-IV1", accepts: sameFormat, harm: rejectsWrites},
	}
)

func noOtherItem(value, safe string) bool {
	return !slices.ContainsFunc(SplitList(value), func(item string) bool { return item != safe })
}

// noLowerLimit compares two limits, of which a negative one is unlimited.
func noLowerLimit(value, safe string) bool {
	limit, _ := strconv.ParseInt(value, 10, 64)
	least, _ := strconv.ParseInt(safe, 10, 64)
	return limit < 0 || least >= 0 && limit >= least
}

func atLeast(least int) func(value, _ string) bool {
	return func(value, _ string) bool { return noLowerLimit(value, strconv.Itoa(least)) }
}

func sameFormat(value, safe string) bool { return MessageFormat(value) == MessageFormat(safe) }

// A Harm is a value that an internal topic must not have.
type Harm struct {
	Key, Value string
	Safe       string // the value to use instead
	Effect     string // completes the sentence "KEY=VALUE ..."
	Own        bool   // the value is set on the topic; otherwise it is the broker's default

	stored bool
}

// Harms returns the harmful values that a topic would get from its overrides and the broker's defaults. It returns nil
// unless the topic is internal.
func (b *Broker) Harms(name string, overrides map[string]string) (list []Harm) {
	internal := b.InternalTopic(name)
	if internal == nil {
		return nil
	}
	t := b.Topic(overrides)
	for _, r := range slices.Concat(internal.needs, commonNeeds) {
		own := t.IsSet(r.key)
		if own && name == topic.RemoteLogMetadata && r.key == noTimeLimit.key { // Kafka has a key for just this purpose
			r.safe = strconv.FormatInt(b.tierMetadata().RetentionMs, 10)
		}
		value, _ := t.Get(r.key)
		harmless := value == r.safe || r.accepts != nil && r.accepts(value, r.safe) || own && r.defaultOnly
		if !harmless {
			list = append(list, Harm{r.key, value, r.safe, r.harm, own, r.stored})
		}
	}
	return list
}

// Protects reports whether a topic is internal and UnprotectedKey does not list it.
func (b *Broker) Protects(name string) bool {
	return b.InternalTopic(name) != nil && !slices.Contains(b.List(UnprotectedKey), name)
}

// TopicNamed resolves the configuration that is in effect for a topic. An internal topic never inherits a harmful
// default, and its harmful overrides apply only while it is unprotected.
func (b *Broker) TopicNamed(name string, overrides map[string]string) Topic {
	t := b.Topic(overrides)
	for _, h := range b.Harms(name, overrides) {
		if h.Own && !b.Protects(name) {
			continue
		}
		if t.enforced == nil {
			t.enforced = map[string]string{}
		}
		t.enforced[h.Key] = h.Safe
	}
	return t
}

// MissingOverrides returns the configs to add to a topic, so that this broker's defaults would lose none of its records
// on Apache Kafka either.
func (b *Broker) MissingOverrides(name string, overrides map[string]string) map[string]string {
	missing := map[string]string{}
	for _, h := range b.Harms(name, overrides) {
		if h.stored && !h.Own {
			missing[h.Key] = h.Safe
		}
	}
	return missing
}

// CheckProtectedChange rejects a change to the overrides of a protected topic that sets a harmful value, or removes one
// that hides a harmful default. A harmful value that the topic already has prevents no other change.
func (b *Broker) CheckProtectedChange(name string, before, after map[string]string) error {
	if !b.Protects(name) {
		return nil
	}
	t, known := b.InternalTopic(name), b.Harms(name, before)
	for _, h := range b.Harms(name, after) {
		wasHarmful := slices.ContainsFunc(known, func(k Harm) bool { return k.Key == h.Key })
		switch {
		case h.Own && !slices.Contains(known, h):
			return t.Rejection(fmt.Sprintf("%s=%s %s (use %s)", h.Key, h.Value, h.Effect, h.Safe))
		case h.stored && !wasHarmful:
			return t.Rejection(fmt.Sprintf("it must keep %s=%s, because the default of %s %s", h.Key, h.Safe, h.Value, h.Effect))
		}
	}
	return nil
}

// Rejection returns the error for a request that would break the topic, with the reason and the remedy.
func (t *InternalTopic) Rejection(why string) error {
	return fmt.Errorf("the internal topic %s holds %s, and %s; to do this anyway, first run `gregor configs set cluster %s=%[1]s`",
		t.Name, t.Holds, why, UnprotectedKey)
}
