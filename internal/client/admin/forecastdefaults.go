package admin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/gregor-kafka/gregor/internal/config"
)

// This file finds the topics that inherit a change of a broker's or the cluster's configs.

// defaultsChange holds the configuration of one broker before and after a change.
type defaultsChange struct{ before, after *config.Broker }

// of returns how the change affects a topic with its own configs.
func (d defaultsChange) of(name string, own map[string]string) (_ config.Shortening, shortened bool) {
	return config.NewShortening(d.before.TopicNamed(name, own).Retention(), d.after.TopicNamed(name, own).Retention())
}

func (f *forecaster) shortenedByDefaults(ctx context.Context, plan *ConfigPlan) (list []shortenedTopic) {
	var only []int32
	if id, isOne := plan.Resource.node(); isOne {
		only = []int32{id}
	}
	layers, err := f.client.retentionLayers(ctx, only)
	if err != nil {
		f.lacks("the configs of brokers cannot be read", err)
	}
	changes := map[int32]defaultsChange{}
	for id, l := range layers {
		d := defaultsChange{l.Resolve(), plan.appliedTo(l).Resolve()}
		if d.deletesMore() {
			changes[id] = d
		}
	}
	if len(changes) == 0 {
		return nil
	}
	ids := slices.Sorted(maps.Keys(changes))
	for _, id := range ids {
		if s, shortened := changes[id].of("", nil); shortened { // for the topics that will be created
			f.Settings = appendMissing(f.Settings, s.InWords(config.ScopeBroker)...)
		}
	}
	names, err := f.client.ListTopics(ctx, true)
	if err := cmp.Or(err, f.client.CheckTopicVisibility(ctx)); err != nil {
		f.lacks("topics may be missing", err)
	}
	topics := f.describeRetention(ctx, names)
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		t := shortenedTopic{name: name, tiered: topics[name].tiered, byBroker: map[int32]config.Shortening{}}
		for _, id := range ids {
			s, shortened := changes[id].of(name, topics[name].own)
			if !shortened {
				continue
			}
			t.byBroker[id] = s
			if only == nil { // an offline partition has no broker that could be asked, and gets the cluster's change too
				t.byBroker[noLeader] = s
			}
			f.Settings = appendMissing(f.Settings, s.InWords(config.ScopeBroker)...)
		}
		if len(t.byBroker) > 0 {
			list = append(list, t)
		}
	}
	return list
}

// noLeader is the leader of an offline partition.
const noLeader = -1

// deletesMore reports whether any default keeps less. A topic's own cleanup.policy decides whether that matters.
func (d defaultsChange) deletesMore() bool {
	before, after := d.before.Topic(nil).Retention(), d.after.Topic(nil).Retention()
	return slices.ContainsFunc(config.RetentionKeys(), func(key string) bool { return config.DeletesMore(key, after[key], before[key]) })
}

// appliedTo returns the configs of a broker after a plan for that broker or for the cluster.
func (p *ConfigPlan) appliedTo(l config.Layers) config.Layers {
	l.Cluster, l.Node = maps.Clone(l.Cluster), maps.Clone(l.Node)
	changed := l.Node
	if p.Resource.Kind == ClusterConfigs {
		changed = l.Cluster
	}
	for i, change := range p.Changes { // in the order of the edits
		switch {
		case !slices.Contains(config.InheritedRetentionKeys(), change.Key):
		case p.edits[i].Op == kmsg.IncrementalAlterConfigOpDelete:
			delete(changed, change.Key)
		case change.New.Value != nil:
			changed[change.Key] = *change.New.Value
		}
	}
	return l
}

// retentionLayers returns the retention configs of the given brokers, or of all that are online if ids is nil. It returns
// those that it could read, together with the failures.
func (c *Client) retentionLayers(ctx context.Context, ids []int32) (_ map[int32]config.Layers, err error) {
	if ids == nil {
		if ids, err = c.onlineBrokers(ctx); err != nil {
			return nil, err
		}
	}
	// A broker reports restored defaults as the cluster's, so only this resource has what is really set there.
	cluster, keys := ConfigResource{Kind: ClusterConfigs}, config.InheritedRetentionKeys()
	described, err := describeConfigs(ctx, c.kafka, []ConfigResource{cluster}, keys)
	if err != nil {
		return nil, err
	}
	ofCluster := valuesFrom(described[cluster], kmsg.ConfigSourceDynamicDefaultBrokerConfig)

	ctx, cancel := c.step(ctx, surveyTimeout)
	defer cancel()
	entries, failures := make([][]describedConfig, len(ids)), make([]error, len(ids))
	c.eachBroker(ids, func(i int, broker kmsg.Requestor) {
		r := ConfigResource{BrokerConfigs, strconv.Itoa(int(ids[i]))}
		described, err := describeConfigs(ctx, broker, []ConfigResource{r}, keys)
		entries[i], failures[i] = described[r], err
	})
	layers := map[int32]config.Layers{}
	for i, id := range ids {
		if failures[i] == nil {
			layers[id] = config.Layers{
				Static:  valuesFrom(entries[i], kmsg.ConfigSourceStaticBrokerConfig),
				Cluster: ofCluster,
				Node:    valuesFrom(entries[i], kmsg.ConfigSourceDynamicBrokerConfig),
			}
		}
	}
	return layers, errors.Join(failures...)
}

// valuesFrom returns the values that one source sets for the described keys, even if another takes precedence.
func valuesFrom(entries []describedConfig, source kmsg.ConfigSource) map[string]string {
	values := map[string]string{}
	for _, entry := range entries {
		for _, s := range slices.Backward(entry.ConfigSynonyms) { // the first one wins
			if s.Name == entry.Name && s.Source == source && s.Value != nil {
				values[s.Name] = *s.Value
			}
		}
	}
	return values
}
