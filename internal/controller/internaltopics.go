package controller

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/gregor-kafka/gregor/internal/config"
	"github.com/gregor-kafka/gregor/internal/metadata"
	"github.com/gregor-kafka/gregor/internal/metadata/registrystate"
	"github.com/gregor-kafka/gregor/internal/support/topic"
)

// An internal topic that was created in a small cluster has fewer replicas than Kafka's defaults specify. The
// controller raises its replication factor and min.insync.replicas as brokers join, and never lowers them. See
// docs/cluster.md.

// An internalSetting is a broker key that describes an internal topic.
type internalSetting struct {
	topic string
	key   string
	limit int // Kafka's default; the controller raises nothing beyond it
}

// internalTopics includes _schemas, which the rules ignore unless the cluster has used the built-in registry.
var internalTopics = append(slices.Clone(config.InternalTopics), config.SchemasTopic)

var internalFactors, internalMinISRs = internalSettings()

func internalSettings() (factors, minISRs []internalSetting) {
	for _, t := range internalTopics {
		factors = append(factors, internalSetting{t.Name, t.FactorKey, config.DefaultReplicas})
		if t.MinISRKey != "" {
			limit := config.DefaultMinISR(config.DefaultReplicas)
			minISRs = append(minISRs, internalSetting{t.Name, t.MinISRKey, limit})
		}
	}
	return factors, minISRs
}

// manualKey lists the keys of the internal settings that an operator has lowered by hand.
const manualKey = "gregor.internal.topics.manual"

var clusterDefaults = metadata.ConfigResource{Type: metadata.ResourceBroker}

// manualSettings returns the value of manualKey.
func manualSettings(img *metadata.Image, rules *Rules) []string {
	value, set := img.Configs(clusterDefaults)[manualKey]
	if !set {
		value, _ = rules.ListConfig(clusterDefaults, manualKey)
	}
	return splitList(value)
}

// wanted returns the value that the controller raises a setting to: the lowest that any registered broker is configured
// with, or 0 if the operator manages the setting.
func (s internalSetting) wanted(img *metadata.Image, rules *Rules) int {
	if slices.Contains(manualSettings(img, rules), s.key) {
		return 0
	}
	// Without the built-in registry, _schemas belongs to another program.
	if s.topic == topic.Schemas && !registrystate.Exists(img) {
		return 0
	}
	value := s.limit
	for _, b := range img.Brokers() {
		value = min(value, announced(b, s.key))
	}
	return value
}

// growInternalTopics adds replicas on active brokers to the partitions of internal topics that have too few.
//
// A new replica is usually an ordinary follower that has yet to catch up, not part of a reassignment. So growth cannot
// get stuck, and it does not block tools that refuse to run while a reassignment is in progress.
func growInternalTopics(img *metadata.Image, rules *Rules) (records []metadata.Record) {
	g := newGrowth(img, rules)
	for _, s := range internalFactors {
		if t := img.Topic(s.topic); t != nil {
			records = append(records, g.extend(t, s.wanted(img, rules), false)...)
		}
	}
	return records[:min(len(records), recordsMax)]
}

// addMissingOverrides stores the configs that shield internal topics from the defaults. gregor's brokers apply them in
// any case, but those of Apache Kafka and of older releases do not.
func addMissingOverrides(img *metadata.Image, rules *Rules) (records []metadata.Record) {
	if rules.MissingOverrides == nil {
		return nil
	}
	missingOf := rules.MissingOverrides(img)
	for _, t := range internalTopics {
		if img.Topic(t.Name) == nil {
			continue
		}
		missing := missingOf(t.Name)
		for _, key := range slices.Sorted(maps.Keys(missing)) {
			records = append(records, &metadata.ConfigRecord{
				ResourceType: metadata.ResourceTopic,
				ResourceName: t.Name,
				Name:         key,
				Value:        new(missing[key]),
			})
		}
	}
	return records
}

// withMissingOverrides extends config records by the overrides that they make necessary, so that no broker sees a
// harmful default without them.
func withMissingOverrides(img *metadata.Image, configs []metadata.Record, rules *Rules) ([]metadata.Record, error) {
	matters := func(r metadata.Record) bool {
		c := r.(*metadata.ConfigRecord)
		isNamed := func(t *config.InternalTopic) bool { return t.Name == c.ResourceName }
		return c.ResourceType == metadata.ResourceBroker || slices.ContainsFunc(internalTopics, isNamed)
	}
	if !slices.ContainsFunc(configs, matters) {
		return configs, nil
	}
	after, _, err := img.Apply(configs, img.Offset, img.Epoch)
	if err != nil {
		return nil, err
	}
	return append(configs, addMissingOverrides(after, rules)...), nil
}

func raiseInternalMinISRs(img *metadata.Image, rules *Rules) (records []metadata.Record) {
	for _, s := range internalMinISRs {
		records = append(records, s.raiseMinISR(img, rules)...)
	}
	return records
}

// raiseMinISR raises the min.insync.replicas of the setting's topic once every partition has more in-sync replicas than
// the new value, so that its coordinator continues when one broker stops.
func (s internalSetting) raiseMinISR(img *metadata.Image, rules *Rules) []metadata.Record {
	t := img.Topic(s.topic)
	own, _ := img.SplitTopicConfigs(s.topic)
	current, err := strconv.Atoi(own[minISRKey])
	if t == nil || err != nil { // without a value of its own, the topic follows the default of all topics
		return nil
	}
	value := s.wanted(img, rules)
	if current >= value || !hasSpareReplica(t, value) {
		return nil
	}
	return []metadata.Record{&metadata.ConfigRecord{
		ResourceType: metadata.ResourceTopic,
		ResourceName: s.topic,
		Name:         minISRKey,
		Value:        new(strconv.Itoa(value)),
	}}
}

// manualChoices collects the internal settings that one request lowers, so that the controller does not raise them
// again.
type manualChoices []string

// factor records that an operator gave a partition of a topic that many replicas.
func (m *manualChoices) factor(name string, replicas int) {
	for _, s := range internalFactors {
		m.add(s, name, replicas)
	}
}

// minISR records that an operator set the min.insync.replicas of a topic.
func (m *manualChoices) minISR(name, value string) {
	if n, err := strconv.Atoi(strings.TrimSpace(value)); err == nil {
		for _, s := range internalMinISRs {
			m.add(s, name, n)
		}
	}
}

func (m *manualChoices) add(s internalSetting, name string, value int) {
	if name == s.topic && value < s.limit && !slices.Contains(*m, s.key) {
		*m = append(*m, s.key)
	}
}

// records returns the record that adds the collected settings to manualKey, or nil if it has them all.
func (m manualChoices) records(img *metadata.Image, rules *Rules) []metadata.Record {
	if !registrystate.Exists(img) {
		m = slices.DeleteFunc(m, func(key string) bool {
			return key == config.SchemasTopic.FactorKey || key == config.SchemasTopic.MinISRKey
		})
	}
	if len(m) == 0 {
		return nil
	}
	before := manualSettings(img, rules)
	after := slices.Concat(before, slices.DeleteFunc(m, func(key string) bool { return slices.Contains(before, key) }))
	if len(after) == len(before) {
		return nil
	}
	return []metadata.Record{&metadata.ConfigRecord{
		ResourceType: metadata.ResourceBroker,
		Name:         manualKey,
		Value:        new(strings.Join(after, ",")),
	}}
}
