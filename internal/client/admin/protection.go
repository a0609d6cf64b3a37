package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
)

// protectionWarnings reports internal topics that are unprotected, have harmful configs or have been widened. It omits
// what the user may not describe.
func (c *Client) protectionWarnings(ctx context.Context, s *clusterState) (list []string) {
	counts := map[string]int{}
	for _, p := range s.partitions {
		if config.InternalTopicNamed(p.Topic) != nil {
			counts[p.Topic]++
		}
	}
	if len(counts) == 0 || len(s.brokers) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, controllerTimeout)
	defer cancel()
	names := slices.Sorted(maps.Keys(counts))
	topics, _ := describeConfigs(ctx, c.kafka, topicResources(names), nil)
	settings := c.internalTopicSettings(ctx, slices.Min(slices.Collect(maps.Keys(s.brokers))))
	if unprotected := settings[config.UnprotectedKey]; unprotected != "" {
		list = append(list, fmt.Sprintf("%s=%s lets requests break internal topics: run `gregor configs set cluster %[1]s=` when the change is done",
			config.UnprotectedKey, unprotected))
	}
	for _, name := range names {
		list = append(list, harmWarnings(name, topics[ConfigResource{TopicConfigs, name}])...)
		key := config.InternalTopicNamed(name).PartitionsKey
		configured, err := strconv.Atoi(settings[key])
		if err == nil && counts[name] > configured {
			list = append(list, fmt.Sprintf("%s has %d partitions, but %s is %d. If partitions were added, most of its earlier records are no longer found: "+
				"see docs/cluster.md#internal-topics, and set the key to %[2]d on all brokers", name, counts[name], key, configured))
		}
	}
	return list
}

// internalTopicSettings returns one broker's values of config.UnprotectedKey and of the keys for partition counts.
func (c *Client) internalTopicSettings(ctx context.Context, id int32) map[string]string {
	keys := []string{config.UnprotectedKey}
	for _, t := range config.InternalTopics {
		keys = append(keys, t.PartitionsKey)
	}
	broker := ConfigResource{BrokerConfigs, strconv.Itoa(int(id))}
	described, _ := describeConfigs(ctx, c.kafka, []ConfigResource{broker}, keys)
	values := map[string]string{}
	for _, entry := range described[broker] {
		if entry.Value != nil {
			values[entry.Name] = *entry.Value
		}
	}
	return values
}

// harmWarnings checks the described configs of an internal topic, including values that the broker ignores.
func harmWarnings(name string, entries []describedConfig) (list []string) {
	values, ignored := map[string]string{}, map[string]bool{}
	for _, entry := range entries {
		if stored := ignoredValue(entry); stored != nil {
			values[entry.Name], ignored[entry.Name] = *stored, true
		} else if entry.Value != nil {
			values[entry.Name] = *entry.Value
		}
	}
	for _, h := range config.Default().Harms(name, values) {
		effect := h.Effect
		if ignored[h.Key] {
			effect += " on Apache Kafka and older releases of gregor, and is ignored otherwise"
		}
		if h.Own { // otherwise the key was not described
			list = append(list, fmt.Sprintf("%s has %s=%s, which %s: run `gregor configs set topic:%[1]s %[2]s=%[5]s`", name, h.Key, h.Value, effect, h.Safe))
		}
	}
	return list
}

// ignoredValue returns the value that is set on a topic if gregor has replaced it by a safe one, and otherwise nil. The
// replacement is the second synonym, and has the same name.
func ignoredValue(entry describedConfig) *string {
	if entry.Source != kmsg.ConfigSourceDynamicTopicConfig || len(entry.ConfigSynonyms) != 2 || entry.ConfigSynonyms[1].Name != entry.Name {
		return nil
	}
	stored := entry.ConfigSynonyms[0].Value
	if stored == nil || entry.Value == nil || *stored == *entry.Value {
		return nil
	}
	return stored
}

// stored returns the value that a change replaces, even if the broker ignores it.
func (c Config) stored() ConfigValue {
	c.Value = cmp.Or(c.ignored, c.Value)
	return c.ConfigValue
}
