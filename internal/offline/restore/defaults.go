package restore

import (
	"maps"
	"slices"

	"github.com/gregor-kafka/gregor/internal/backup/archive"
	"github.com/gregor-kafka/gregor/internal/config"
)

// inheritDefaults moves the configs that the archived topics had from their brokers back to the cluster, so that a later change
// of a default applies to them. The values that delete records also go into config.RestoredDefaultsKey, because the static
// configuration of the new brokers is unknown.
func (p *plan) inheritDefaults(topics []*archive.Topic) {
	byKey := map[string]map[*plannedTopic]string{}
	for _, t := range topics {
		planned := p.topics[t.Name]
		for key, value := range t.Inherited(planned.configs) {
			if byKey[key] == nil {
				byKey[key] = map[*plannedTopic]string{}
			}
			byKey[key][planned] = value
		}
	}
	p.defaults = config.Defaults{}
	p.clusterConfigs = map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		p.inheritDefault(key, byKey[key])
	}
	p.report.Defaults = maps.Clone(p.defaults)
	maps.Copy(p.report.Defaults, p.clusterConfigs)
}

// inheritDefault takes the value that each topic had inherited for one key.
func (p *plan) inheritDefault(key string, values map[*plannedTopic]string) {
	k, _ := config.Lookup(config.ScopeTopic, key)
	common := mostCommon(slices.Sorted(maps.Values(values)))
	if k == nil || k.Old() || k.BrokerKey == "" || config.ValidateEachDynamic(map[string]string{k.BrokerKey: common}, false) != nil {
		return // it has no cluster-wide default
	}
	if builtIn, _ := config.Default().Topic(nil).Get(key); common != builtIn {
		p.clusterConfigs[k.BrokerKey] = common
	}
	if slices.Contains(config.RetentionKeys(), key) {
		p.defaults[k.BrokerKey] = common
	}
	for _, t := range p.sortedTopics() {
		switch value, inherited := values[t]; {
		case !inherited:
		case value == common:
			delete(t.configs, key)
		default:
			t.configs[key] = value
			p.warnf("%s=%s is set on topic %s, because it had another default than most topics", key, value, t.name)
		}
	}
}

// mostCommon returns the first of the values that occur most often in a sorted list.
func mostCommon(sorted []string) (common string) {
	counts := map[string]int{}
	for _, value := range sorted {
		counts[value]++
		if counts[value] > counts[common] {
			common = value
		}
	}
	return common
}
