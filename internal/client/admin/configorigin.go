package admin

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
)

// withoutBrokerValue returns a broker's config as it would be without the dynamic configs of that one broker.
func withoutBrokerValue(entry describedConfig) describedConfig {
	entry.ConfigSynonyms = slices.DeleteFunc(entry.ConfigSynonyms, func(s kmsg.DescribeConfigsResponseResourceConfigConfigSynonym) bool {
		return s.Source == kmsg.ConfigSourceDynamicBrokerConfig
	})
	if entry.Source == kmsg.ConfigSourceDynamicBrokerConfig {
		entry.Value, entry.Source = nil, kmsg.ConfigSourceDefaultConfig
		if len(entry.ConfigSynonyms) > 0 {
			s := entry.ConfigSynonyms[0]
			entry.Value, entry.Source = inUnitOf(entry.Name, s.Name, s.Value), s.Source
		}
	}
	return entry
}

// withoutSecrets removes the secrets that Apache Kafka and earlier releases return, such as a URL with a password.
func withoutSecrets(kind ConfigKind, entry describedConfig) describedConfig {
	if kind != BrokerConfigs && kind != ClusterConfigs {
		return entry
	}
	if entry.Value != nil && config.IsSecret(entry.Name, *entry.Value) {
		entry.Value, entry.IsSensitive = nil, true
	}
	entry.ConfigSynonyms = slices.Clone(entry.ConfigSynonyms)
	for i, s := range entry.ConfigSynonyms {
		if s.Value != nil && config.IsSecret(s.Name, *s.Value) {
			entry.ConfigSynonyms[i].Value = nil
		}
	}
	return entry
}

// configOf converts a described config. Its synonyms list every place that sets the key, highest precedence first.
func configOf(kind ConfigKind, entry describedConfig) Config {
	entry = withoutSecrets(kind, entry)
	result := Config{
		Key: entry.Name, Value: entry.Value, Origin: originOf(entry.Source),
		ReadOnly: entry.ReadOnly, Sensitive: entry.IsSensitive, inherited: ConfigValue{Origin: DefaultOrigin}, ignored: ignoredValue(entry),
	}
	_, own := kind.protocol()
	hasInherited := false
	for i, s := range slices.Backward(entry.ConfigSynonyms) {
		v := ConfigValue{Value: inUnitOf(entry.Name, s.Name, s.Value), Origin: originOf(s.Source)}
		if v.Origin == DefaultOrigin {
			result.Default = v.Value
		} else if s.Name != entry.Name {
			v.From = s.Name
		}
		if s.Source != own || s.Name != entry.Name {
			result.inherited, hasInherited = v, true
		}
		if i == 0 {
			result.From = v.From
		}
	}
	if result.Origin == DefaultOrigin {
		result.Default, result.inherited.Value = entry.Value, entry.Value
	} else if scope, ok := kind.Scope(); ok && result.Default == nil && !entry.IsSensitive {
		// Brokers list no default for some keys, such as log.retention.ms and those without a broker key.
		if key, ok := config.Lookup(scope, entry.Name); ok && key.HasDefault {
			result.Default = new(key.Default)
		}
		if !hasInherited {
			result.inherited.Value = result.Default
		}
	}
	return result
}

// inUnitOf converts the value of a synonym in hours or minutes, such as log.retention.hours, for a key in milliseconds.
func inUnitOf(key, synonym string, value *string) *string {
	if value == nil || !strings.HasSuffix(key, ".ms") {
		return value
	}
	n, err := strconv.ParseInt(*value, 10, 32)
	switch {
	case err != nil || n < 0:
		return value
	case strings.HasSuffix(synonym, ".hours"):
		n *= 3_600_000
	case strings.HasSuffix(synonym, ".minutes"):
		n *= 60_000
	}
	return new(strconv.FormatInt(n, 10))
}

// addTimeSynonyms completes the synonyms of topic configs that can inherit a value in hours or minutes. Brokers leave those
// synonyms out unless the key in milliseconds is set too, and report a value from log.retention.hours as a default. It changes
// nothing if the user may not describe broker configs.
func (c *Client) addTimeSynonyms(ctx context.Context, topics map[ConfigResource][]describedConfig) {
	inherits := map[string][]string{ // highest precedence first
		"retention.ms":      {"log.retention.minutes", "log.retention.hours"},
		"segment.ms":        {"log.roll.hours"},
		"segment.jitter.ms": {"log.roll.jitter.hours"},
	}
	var incomplete []*describedConfig
	for _, entries := range topics {
		for i := range entries {
			synonyms := entries[i].ConfigSynonyms
			if inherits[entries[i].Name] != nil && (len(synonyms) == 0 || synonyms[len(synonyms)-1].Source == kmsg.ConfigSourceDynamicTopicConfig) {
				incomplete = append(incomplete, &entries[i])
			}
		}
	}
	if len(incomplete) == 0 {
		return
	}
	online, _ := c.onlineBrokers(ctx)
	if len(online) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, propagationTimeout)
	defer cancel()
	broker := ConfigResource{BrokerConfigs, strconv.Itoa(int(online[0]))}
	described, _ := describeConfigs(ctx, c.kafka, []ConfigResource{broker}, slices.Concat(slices.Collect(maps.Values(inherits))...))
	for _, entry := range incomplete {
		for _, key := range inherits[entry.Name] {
			if i := slices.IndexFunc(described[broker], func(d describedConfig) bool { return d.Name == key && len(d.ConfigSynonyms) > 0 }); i >= 0 {
				entry.ConfigSynonyms = append(entry.ConfigSynonyms, described[broker][i].ConfigSynonyms...)
				entry.Source = entry.ConfigSynonyms[0].Source
				break
			}
		}
	}
}
